import WiberAppProtocol
import WiberBase
import WiberFrontend
import WiberJSON
import WiberJetStream
import WiberReplica
import WiberShardContext

/// Adds the jobs of one request as an atomic batch
/// (docs/design/workflows.md#many-jobs-in-one-request).
struct AddJobsCall {
    private let exchange: Exchange
    private let queue: [UInt8]
    private let body: [UInt8]
    private let requestID: [UInt8]?
    private var request: JobSubmission

    init(_ call: Call, _ body: UnsafeRawBufferPointer, _ exchange: Exchange) throws(Problem) {
        self.exchange = exchange
        queue = Array(call.arguments.first)
        try Problem.check(name: queue, of: "queue")
        let shared = try MessageFields.forJobs(of: exchange.head)
        requestID = shared.id
        exchange.context.shard.work.charge(bytes: 8 * body.count)
        do { request = try JobSubmission(json: body) } catch { throw Problem(error) }
        request.defaults.headers = shared.headers
        self.body = Array(body)
        exchange.context.shard.work.charge(steps: 4 * request.jobs.count)
    }

    func start() throws(Problem) {
        guard !request.jobs.isEmpty else {
            throw .malformed("The list `jobs` is empty. Add at least one job.")
        }
        exchange.heldBytes = 2 * body.count + request.jobs.count * MemoryLayout<SubmittedJob>.stride
        exchange.withTopic(queue) { slot throws(Problem) in
            guard let slot else { throw hiding(.noTopic(queue)) }
            try exchange.requireCurrentLevel(for: "Adding many jobs at once needs")
            let group: Group = exchange.context.groups[slot]
            let topic: TopicConfiguration = group.configuration
            guard !topic.isInert else { throw hiding(Problem(.copy, topic.inertText)) }
            guard topic.isJobQueue, let settings = topic.stream.queue else {
                throw hiding(.malformed("Topic \(topic.name) is not a job queue."))
            }
            let subjects: JobSubjects = JobSubjects(
                queue: topic.name,
                patterns: topic.subjects,
                keyToken: Int(settings.keyToken)
            )
            let batch: AdapterBatch = AdapterBatch(of: exchange.client, for: group.id, at: slot)
            try store(try publishes(to: subjects), in: batch, usesUUIDs: settings.usesUUIDs)
        }
    }

    private func publishes(to subjects: JobSubjects) throws(Problem) -> [JobSubmission.Publish] {
        do {
            return try request.publishes(to: subjects, requestID: requestID) {
                body.withUnsafeBytes(exchange.context.shard.digester)
            }
        } catch {
            let job: SubmittedJob = firstJob
            let subject: [UInt8]? = try? subjects.subject(job.subject, key: job.key, kind: job.kind)
            throw hiding(Problem(error), from: subject)
        }
    }

    private func store(
        _ jobs: [JobSubmission.Publish],
        in empty: consuming AdapterBatch,
        usesUUIDs: Bool
    ) throws(Problem) {
        var batch: AdapterBatch = empty
        let payloadMax: Int = exchange.client.payloadMax
        for (index, job) in jobs.enumerated() {
            guard job.headers.count + job.payload.count <= payloadMax else {
                throw Problem.tooLarge(payloadMax).naming(jobAt: index)
            }
            if let failure = add(job, to: &batch) { throw problem(failure, at: index) }
        }
        let ids: [ByteString?] = jobs.map(\.id)
        exchange.heldBytes = ids.reduce(0) { $0 + 48 + ($1?.utf8.count ?? 0) }
        try exchange.awaitStore(batch.store()) { [exchange] result in
            exchange.attempt { () throws(Problem) in
                let stored: Exchange.Stored = try result.get()
                let tally: JobTally = JobTally(stored.value ?? "")
                let added = AddedJobs(
                    tally,
                    last: stored.sequence,
                    given: ids,
                    usesUUIDs: usesUUIDs
                )
                exchange.respond(Response(200, json: added.write))
            }
        }
    }

    private func add(
        _ job: JobSubmission.Publish,
        to batch: inout AdapterBatch
    ) -> AdapterBatch.Failure? {
        job.subject.withUnsafeBytes { subject in
            job.headers.withUnsafeBytes { headers in
                job.payload.withUnsafeBytes { payload -> AdapterBatch.Failure? in
                    let block: UnsafeRawBufferPointer? = headers.isEmpty ? nil : headers
                    do throws(AdapterBatch.Failure) {
                        try batch.add(
                            NATSPublish(subject: subject, headers: block, payload: payload)
                        )
                        return nil
                    } catch {
                        return error
                    }
                }
            }
        }
    }

    // MARK: Failures

    private func problem(_ failure: AdapterBatch.Failure, at index: Int) -> Problem {
        switch failure {
        case .gate(let refusal): Problem(refusal).naming(jobAt: index)
        case .storage(let code, let text): Problem(code, text).naming(jobAt: index)
        case .tooLarge: Problem(.tooLarge)
        case .otherTopic(let subject):
            Problem(
                .badState,
                "Queue \(queue[...].shown) does not capture \(subject[...].shown). Check the"
                    + " account's subject mappings."
            ).naming(jobAt: index)
        }
    }

    private var firstJob: SubmittedJob {
        var job: SubmittedJob = request.jobs.first ?? SubmittedJob()
        job.apply(defaults: request.defaults)
        return job
    }

    /// Keeps a user who may not add the first job from learning anything about the queue.
    ///
    /// Unless the job's `subject` is known, the one that it would have in a usual queue counts.
    private func hiding(_ problem: Problem, from subject: [UInt8]? = nil) -> Problem {
        let job: SubmittedJob = firstJob
        let key: [UInt8]? = job.key.flatMap { JobIdentity.key(named: $0.utf8) }
        let usual: [[UInt8]] = [queue, key, job.kind?.utf8].compactMap(\.self)
        let wanted: [UInt8] =
            subject ?? job.subject?.utf8 ?? Array(usual.joined(separator: ".".utf8))
        guard wanted.withUnsafeBytes({ NATSPublish.isDeliverable($0) }) else {
            return exchange.client.isRestricted ? .needsPermission(toPublishTo: wanted) : problem
        }
        return exchange.mayPublish(wanted) ? problem : .needsPermission(toPublishTo: wanted)
    }
}

extension Problem {
    /// Explains why a request for many jobs is invalid.
    init(_ invalid: JobSubmission.Invalid) {
        switch invalid {
        case .job(let index, let text): self = Problem.malformed(text).naming(jobAt: index)
        case .request(let text): self = .malformed(text)
        case .tooLarge: self.init(.tooLong, JobSubmission.sizeAdvice)
        }
    }

    fileprivate func naming(jobAt index: Int) -> Problem {
        Problem(status, code, "\(detail) \(JobTally.remark(aboutJobAt: index))")
    }
}

extension RequestHead {
    /// Whether the body has many jobs, so that it may exceed `max_payload`.
    var addsJobs: Bool {
        path.starts(withText: "/v1/queues/") && (try? Call(self))?.route == .addJobs
    }
}
