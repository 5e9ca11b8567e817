import WiberBase
import WiberJetStream

/// Adds the jobs of workflows to the ``WorkflowQueue``, and jobs that replace others.
final class WorkflowPublisher {
    private typealias Publish = (key: String, payload: String, headers: [String])

    /// The time after which the replacing jobs move on to the next ID, in nanoseconds.
    private static let idTime: UInt64 = 1_000_000_000

    private let connection: WorkflowConnection
    private let checker: WorkflowChecker
    private var random: RandomSource
    private var batchCount: Int = 0

    init(_ connection: WorkflowConnection, _ checker: WorkflowChecker, seed: UInt64) {
        self.connection = connection
        self.checker = checker
        random = RandomSource(seed: seed)
    }

    private var world: World { connection.world }

    // MARK: Workflows

    /// Sends a request, and calls `then` if it gets any reply.
    func add(_ batch: WorkflowBatch, then: @escaping () -> Void = {}) {
        let name: String = "the request with \(batch.jobs[0].id)"
        let isRepeated: Bool = batch.jobs[0].wasStored
        batch.openCount += 1
        for workflow in batch.workflows { workflow.note("\(name) is sent", world) }
        send(batch.jobs.map(Self.publish)) { [unowned self] reply in
            let text: String = "\(name) gets \(String(decoding: reply.payload, as: UTF8.self))"
            for workflow in batch.workflows { workflow.note(text, world) }
            if reply.isRefusal { batch.openCount -= 1 } else { batch.isAcknowledged = true }
            check(batch, reply, isRepeated: isRepeated)
            then()
        }
    }

    private static func publish(_ job: PlannedWorkflow.Job) -> Publish {
        var headers: [String] = [
            "Nats-Msg-Id: \(job.id)", "Wiber-Workflow: \(job.workflow.name)",
            "Wiber-Step: \(job.step)",
        ]
        if job.runsAlways { headers.append("Wiber-Always: true") }
        if job.delay > 0 { headers.append("Wiber-Delay: \(job.delay)ms") }
        return (job.workflow.key, job.id, headers)
    }

    private func check(_ batch: WorkflowBatch, _ reply: NATSSession.Message, isRepeated: Bool) {
        if !reply.isRefusal {
            if isRepeated {
                checker.counts.repeatedRequests += 1
            } else {
                checker.counts.requests += 1
            }
        } else if reply.number("err_code") == Int(FeatureError.stepClosed.rawValue) {
            checker.counts.closedSteps += 1
        }
        // Another copy of a refused request may have been stored.
        guard !reply.isRefusal || batch.openCount == 0,
            let job = batch.jobs.first(where: { $0.wasStored == reply.isRefusal })
        else { return }
        let problem: String = reply.isRefusal ? "refused, but" : "acknowledged, but not"
        checker.fail("\(job.id) is \(problem) stored. History: \(job.workflow.history)")
    }

    // MARK: Replacing jobs

    /// Publishes a new version of one or two recent IDs, or seldom cancels one.
    func replace() {
        guard let replacements = checker.replacements else { return }
        let newest: UInt64 = world.now / Self.idTime
        var numbers: [UInt64] = [newest, newest + 1].shuffled(using: &random)
        if random.chance(perMille: 850) { numbers.removeLast() }
        if numbers[0].isMultiple(of: 4), random.chance(perMille: 150) {
            var request = JobRequest()
            request.id = "r\(numbers[0])"
            replacements.willCancel(request.id)
            return connection.call(
                "CANCEL",
                key: WorkflowQueue.replacingKey,
                request,
                JobStatus.table
            )
        }
        let versions: [ReplacementChecker.Version] = numbers.map {
            replacements.newVersion(of: "r\($0)")
        }
        let publishes: [Publish] = versions.map { version in
            var headers: [String] = ["Wiber-Replace-Id: \(version.id)"]
            if random.chance(perMille: 300) {
                headers.append("Wiber-Delay: \(random.draw(20...600))ms")
            }
            return (WorkflowQueue.replacingKey, version.payload, headers)
        }
        send(publishes) { replacements.published(versions, $0) }
    }

    // MARK: Sending

    /// Sends an atomic batch, or a plain publish if there is only one job.
    private func send(_ publishes: [Publish], then: @escaping (NATSSession.Message) -> Void) {
        let isBatch: Bool = publishes.count > 1
        batchCount += 1
        connection.open()
        for (index, publish) in publishes.enumerated() {
            let subject: String = WorkflowQueue.subject(key: publish.key)
            var headers: [String] = publish.headers
            if isBatch {
                headers += ["Nats-Batch-Id: \(batchCount)", "Nats-Batch-Sequence: \(index + 1)"]
            }
            guard index == publishes.count - 1 else {
                connection.session.publish(
                    subject,
                    Array(publish.payload.utf8),
                    headers: headers,
                    world
                )
                continue
            }
            if isBatch { headers.append("Nats-Batch-Commit: 1") }
            connection.request(subject, Array(publish.payload.utf8), headers: headers, then: then)
        }
    }
}
