import WiberBase
import WiberJetStream

/// The clients of the FIFO queues in the scenario `sqs`, and the checks at the end of a run.
final class FIFOWorkload {
    private static let millisecond: UInt64 = 1_000_000
    /// The number of requests in a row after which a queue that deletes nothing counts as stuck.
    private static let fruitlessStepsMax = 40

    private let checker: SQSChecker
    private var applications: [FIFOApplication] = []
    private var random: RandomSource
    /// The client that sets the quotas.
    private let admin: NATSSession
    private var limited: Set<PlannedFIFOQueue> = []

    /// Starts three clients for each queue, which stop when the faults are over.
    init(_ checker: SQSChecker, seed: UInt64, in world: World) {
        self.checker = checker
        random = RandomSource(seed: seed)
        admin = NATSSession(name: "admin", seed: random.next())
        for queue in checker.fifoQueues {
            for number in 1...3 {
                let name = "\(queue.plan.rawValue)\(number)"
                applications.append(
                    FIFOApplication(name: name, queue, checker, seed: random.next())
                )
            }
        }
        for application in applications { keep(application, world) }
        for queue in checker.fifoQueues { setQuota(of: queue.plan, world) }
    }

    var isBusy: Bool { applications.contains(where: \.client.isBusy) }

    private func keep(_ application: FIFOApplication, _ world: World) {
        world.after(random.draw(1...400) * Self.millisecond) { [self] world in
            guard !world.areFaultsOver else { return }
            application.act(world)
            keep(application, world)
        }
    }

    /// Edits a queue until its quota is in force, or the faults are over.
    private func setQuota(of plan: PlannedFIFOQueue, _ world: World) {
        guard let quota = plan.quota, !world.areFaultsOver, !limited.contains(plan) else { return }
        world.after(300 * Self.millisecond) { [self] world in setQuota(of: plan, world) }
        guard admin.isOpen else { return admin.connect(world) }
        let edit = QueueSettingsRequest(editing: plan.topic, ["quota_bytes": "\(quota)"])
        admin.request(Endpoint.apiRoot + edit.subject, edit.payload, world) { [self] reply, _ in
            if !reply.isRefusal { limited.insert(plan) }
        }
    }

    /// Checks that a client of a converged cluster can empty each queue, in order.
    func finish(_ world: World) {
        for queue in checker.fifoQueues where world.checker.violation == nil {
            queue.checkStoredJobs(world)
            let name = "audit-\(queue.plan.rawValue)"
            let auditor = FIFOApplication(name: name, queue, checker, seed: random.next())
            auditor.client.losesResponses = false
            drain(queue, with: auditor, world)
            queue.checkStoredJobs(world)
        }
    }

    private func drain(_ queue: FIFOQueueChecker, with auditor: FIFOApplication, _ world: World) {
        var fruitlessSteps = 0
        while world.checker.violation == nil, case let count = queue.storedCount(world), count > 0 {
            auditor.drain(world)
            world.awaitNone(SQSCheck.liveness.rawValue) {
                auditor.client.isBusy ? "\(auditor.client.name) gets no response" : nil
            }
            fruitlessSteps = queue.storedCount(world) < count ? 0 : fruitlessSteps + 1
            let text = "queue \(queue.plan.name) does not return its last \(count) messages"
            SQSCheck.liveness.require(fruitlessSteps < Self.fruitlessStepsMax, text, world)
        }
    }
}
