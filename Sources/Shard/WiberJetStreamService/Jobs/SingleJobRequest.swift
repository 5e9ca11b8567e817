import WiberBase
import WiberBroker
import WiberCluster
import WiberDelivery
import WiberJetStream
import WiberMeta
import WiberReplica
import WiberShardContext
import WiberTopic

/// Performs a request about the jobs with one ID, as their queue's leader
/// (docs/design/jobs.md#job-requests).
final class SingleJobRequest {
    /// The number of jobs among which the newest is sought, if many have died with one ID.
    private static let jobsMax = 4

    private let id: String
    /// The time at which the only job that is meant was published.
    private let created: Timestamp?
    /// The workflow that a job must have in order to be skipped; empty for any.
    private let workflow: String
    /// Whether the request is a `JOB.INFO`.
    private let onlyReads: Bool
    private let task: QueueTask
    private let actions: JobActions
    /// Receives the job's status after the request, or the reason for a refusal.
    private let completion: (Result<JobStatus, APIError>) -> Void
    /// The jobs that this request has removed.
    private var removed: [JobSearch.Match] = []

    init(
        _ request: JobRequest,
        _ task: QueueTask,
        onlyReads: Bool,
        completion: @escaping (Result<JobStatus, APIError>) -> Void
    ) {
        id = request.id
        created = request.created
        workflow = request.workflow
        self.task = task
        self.onlyReads = onlyReads
        self.completion = completion
        actions = JobActions(task: task)
    }

    /// Reports the job's status, once that is final or the task's wait has ended.
    func describe() { describe(following: nil) }

    private func describe(following followed: StoredJob?) {
        find(following: followed) { [self] found in
            var status = found.status
            task.isSettled = found.isSettled && onlyReads
            guard !status.state.isFinal, let job = found.matches.last?.job else {
                return completion(.success(status))
            }
            if task.isWaiting {
                // Each end and each move of a job removes its message.
                let topic = StoredJobs(task: task)
                return task.park {
                    topic.isRemoved(job.sequence)
                } then: { [self] in
                    describe(following: job)
                }
            }
            if status.state.isRunning { status.progress = task.workers?.report(on: job.sequence) }
            completion(.success(status))
        }
    }

    private func find(
        limit: Int = jobsMax,
        following followed: StoredJob? = nil,
        then next: @escaping (JobSearch.Result) -> Void
    ) {
        JobSearch(
            id: id,
            created: created,
            limit: limit,
            following: followed,
            task,
            completion: next
        )
        .start()
    }

    // MARK: Reading the message

    /// Calls `respond` with the newest job's message, as a worker would get it.
    ///
    /// `respond` returns `false` if the message is too large to send now.
    func get(respond: @escaping (Message) -> Bool) {
        find { [self] found in
            guard let job = found.matches.last?.job else {
                return completion(.failure(.jobNotStored(found.status.state)))
            }
            StoredJobs(task: task).read(job.sequence) { [self] stored -> Bool? in
                let subject = task.reader.subject(of: stored.body) ?? []
                let headers = NATSHeaders.rewritten(
                    stored.body.headers,
                    dropping: { $0.isHeader(.jobSubject) },
                    adding: []
                )
                return (subject + headers).withUnsafeBytes { bytes in
                    var message = stored
                    message.body.subject = UnsafeRawBufferPointer(rebasing: bytes[..<subject.count])
                    message.body.headers = UnsafeRawBufferPointer(rebasing: bytes[subject.count...])
                    guard respond(message) else { return nil }
                    task.end()
                    return true
                }
            } then: { [self] _ in
                task.later { [self] in get(respond: respond) }
            }
        }
    }

    // MARK: Retrying and rescheduling

    /// Makes the newest job due at a time, which is now if it is `nil`.
    func schedule(at time: Timestamp?) {
        find { [self] found in
            guard let (job, status) = found.matches.last else {
                return finish(unchanged: found.status, isRetry: time == nil)
            }
            switch actions.schedule(job, in: status.state, at: time) {
            case .changed: actions.awaitRemoval(of: [job.sequence], then: describe)
            // The request cannot be meant for a job that it would not change.
            case .unchanged
            where found.matches.contains { $0.status.state == .dead } && status.state != .dead,
                .idInUse:
                completion(.failure(.jobIDInUse(isRetry: time == nil)))
            case .unchanged: finish(unchanged: status, isRetry: time == nil)
            case .blocked(let condition):
                task.wait(until: condition) { [self] in schedule(at: time) }
            case .refused(let error): task.fail(error)
            }
        }
    }

    private func finish(unchanged status: JobStatus, isRetry: Bool) {
        let (verb, state) = (isRetry ? "retry" : "reschedule", status.state.rawValue)
        switch status.state {
        case .running, .canceling:
            completion(.failure(.cannot(verb, "it is \(state). Wait for its worker.")))
        case .blocked:
            completion(.failure(.cannot(verb, "it is blocked. \(status.blockedBy)")))
        case .done, .canceled:
            let reason = "it is \(state), and its payload is deleted. Publish it with a new ID."
            completion(.failure(.cannot(verb, reason)))
        case .delayed, .waiting, .retrying, .dead, .unknown: completion(.success(status))
        }
    }

    // MARK: Canceling

    /// Removes the jobs that no worker has, and makes the attempts of the others their last ones.
    func cancel() {
        task.cancels = true
        find(limit: .max) { [self] found in
            guard actions.mayCancel(found.matches.map(\.job), orElse: cancel) else { return }
            var running = found.matches.filter(\.status.state.isRunning)
            for index in running.indices {
                task.workers?.cancel(running: running[index].job.sequence)
                running[index].status.state = .canceling
            }
            remove(found.matches.filter { !$0.status.state.isRunning }, orElse: cancel) { [self] in
                completion(.success(running.last?.status ?? status(after: found)))
            }
        }
    }

    /// Ends the job of a workflow as if it were done, unless a worker has it.
    func skip() {
        task.cancels = true
        find { [self] found in
            guard let (job, status) = found.matches.last else {
                guard found.status.state != .done else { return completion(.success(found.status)) }
                return completion(.failure(.jobNotStored(found.status.state)))
            }
            guard !status.workflow.isEmpty, workflow.isEmpty || workflow == status.workflow else {
                let reason: String =
                    status.workflow.isEmpty
                    ? "it is not part of a workflow. Cancel it instead."
                    : "it is part of workflow '\(status.workflow)'. Check the ID."
                return completion(.failure(.cannot("skip", reason)))
            }
            guard !status.state.isRunning else {
                return completion(.failure(.cannot("skip", "it is running. Wait for its worker.")))
            }
            guard actions.mayRecordEnds(of: [job]) else { return }
            guard actions.remove([job], skips: true) == 1 else { return task.later(skip) }
            actions.awaitRemoval(of: [job.sequence], then: describe)
        }
    }

    private func remove(
        _ matches: [JobSearch.Match],
        orElse retry: @escaping QueueTask.Step,
        then next: @escaping QueueTask.Step
    ) {
        let count = actions.remove(matches.map(\.job))
        removed += matches.prefix(count)
        guard count == matches.count else { return task.later(retry) }
        if Mutant.cancelBeforeCommit.isOn { return next() }
        actions.awaitRemoval(of: removed.map(\.job.sequence), then: next)
    }

    private func status(after found: JobSearch.Result) -> JobStatus {
        guard let newest = removed.last?.status else { return found.status }
        var status = JobStatus()
        status.id = newest.id
        status.key = newest.key
        status.state = .canceled
        status.created = newest.created
        status.releases = newest.releases
        status.workflow = newest.workflow
        status.step = newest.step
        status.lastError = newest.lastError
        status.isErrorDropped = newest.isErrorDropped
        // No attempts must mean that none of the jobs has reached a worker since it was last sent back.
        status.attempts = removed.map {
            max($0.status.attempts ?? 1, $0.status.state.isRunning ? 1 : 0)
        }.max()
        return status
    }

    // MARK: Erasing

    /// Removes the results and even the running jobs, and then erases all deleted messages.
    ///
    /// Nothing leads to a job's earlier forms, or to a job that has already ended.
    func erase() {
        task.cancels = true
        task.extendDeadline()
        find(limit: .max) { [self] found in
            remove(found.matches, orElse: erase) { [self] in
                var status = status(after: found)
                status.lastError = ""
                status.isErrorDropped = false
                status.warning = erasureWarning
                task.workers?.dropUnusedErrors()
                status.dropResult()
                task.commit { [self, status] in findResults(reporting: status) }
            }
        }
    }

    private func findResults(reporting status: JobStatus) {
        let job = JobIdentity(key: task.key.utf8, id: id.utf8)
        task.broker.jobs.store.find(job, task.slot, for: .results) { [self] found in
            task.then { [self] in
                guard let found else { return task.abandon() }
                remove(results: found.sequences[...], reporting: status)
            }
        }
    }

    private func remove(results: ArraySlice<Sequence>, reporting status: JobStatus) {
        guard !results.isEmpty else { return eraseDeleted(reporting: status) }
        let batch = results.prefix(EndedJob.countMax)
        for result in batch {
            task.broker.backups.finishedJobs.willPerform(.remove(result), task.slot)
        }
        // A workflow still needs the ends of its jobs.
        let outcomes: [Sequence] = task.groups.withTopic(task.slot) { topic in
            batch.filter(topic.forms.outcomes.contains)
        }
        guard outcomes.allSatisfy({ task.broker.jobs.workflows.erase(record: $0, task.slot) }),
            task.broker.jobs.store.remove(results: batch, task.slot)
        else {
            return task.later { [self] in remove(results: results, reporting: status) }
        }
        task.extendDeadline()
        actions.awaitRemoval(of: Array(batch)) { [self] in
            remove(results: results.dropFirst(batch.count), reporting: status)
        }
    }

    private func eraseDeleted(reporting status: JobStatus) {
        let (commands, group) = (task.services.lower.cluster.commands, task.groups[task.slot].id)
        let command = TopicCommand.erasureStep(ErasureStep(.deleted, Sequence(1)))
        task.services.throttle.submit(for: task.account) { token in
            commands.beginDeletion(token, command.encoded, group)
        } completion: { [self] outcome in
            task.then { [self] in
                switch outcome {
                case .done: completion(.success(status))
                case .refused(let text):
                    task.fail(.cannot("erase", "\(text) Then repeat the request."))
                case .failed(let error): task.fail(error)
                }
            }
        }
    }

    /// Names the copies outside the job's forms; empty if there can be none.
    private var erasureWarning: String {
        var places: [String] = []
        // The ID of a run is `@<schedule>-<time>`, unless it is a UUID.
        if id.utf8.first == UInt8(ascii: "@") && id.utf8.contains(UInt8(ascii: "-"))
            || removed.contains(where: \.job.isScheduled)
        {
            places.append("the schedule that has added the job, and its other runs")
        }
        let stores = ["msgs", "rmsgs"].map { TopicKind.mqtt.topic($0) }.filter {
            task.groups.slot(named: $0.utf8, in: task.account) != nil
        }
        if !stores.isEmpty, removed.isEmpty || removed.contains(where: \.job.isFromMQTT) {
            let names = stores.map(\.text).joined(separator: " and ")
            places.append("the copies of an MQTT publish in \(names)")
        }
        task.shard.work.charge(steps: 2 * task.groups.count)
        let sources = DeadQueueLinks(task.services.lower.cluster.meta.state).sources(
            of: TopicName(task.name, in: task.account)
        )
        let linked = (task.reader.queue.deadQueue.map { [$0] } ?? []) + sources
        if !linked.isEmpty {
            let names = linked.prefix(10).map(\.text) + (linked.count > 10 ? ["others"] : [])
            places.append(
                "the queues that the job may have moved to or from, where it needs an erasure of its"
                    + " own (\(names.joined(separator: ", ")))"
            )
        }
        let saved = task.groups.first { group in
            group.account == task.account && group.configuration.saved?.name == task.name
        }
        if let name = saved?.configuration.name {
            places.append("the jobs that a failover has saved, as in topic \(name)")
        }
        guard !places.isEmpty else { return "" }
        return
            "The erasure does not reach these possible copies: \(places.joined(separator: "; "))."
    }
}
