import WiberBase
import WiberJetStream

/// The publisher, the worker and the operator of the ``WorkflowQueue`` of one cluster.
final class WorkflowClient {
    enum Mode {
        /// Sends random requests.
        case busy
        /// Only asks for the status of the unfinished workflows.
        case waiting
        /// Finishes every job, and retries or skips the failed ones.
        case draining
    }

    private static let millisecond: UInt64 = 1_000_000

    var mode: Mode = .busy
    /// The requests that have yet to succeed before the queue exists.
    var creation: ArraySlice<QueuePlan.Request> = []

    private unowned let world: World
    private let checker: WorkflowChecker
    private let connection: WorkflowConnection
    private let publisher: WorkflowPublisher
    private let worker: WorkflowWorker
    private let workflowOperator: WorkflowOperator
    private var random: RandomSource

    init(in world: World, _ checker: WorkflowChecker, seed: UInt64) {
        self.world = world
        self.checker = checker
        random = RandomSource(seed: seed)
        connection = WorkflowConnection("flows", in: world, seed: random.next())
        publisher = WorkflowPublisher(connection, checker, seed: random.next())
        worker = WorkflowWorker(in: world, checker, publisher, seed: random.next())
        workflowOperator = WorkflowOperator(connection, checker, seed: random.next())
    }

    /// The last refusal of a request.
    var refusal: String { connection.refusal }

    /// Starts to act, about 25 times a second.
    func live() {
        world.after(random.draw(1...80) * Self.millisecond) { [self] _ in
            act()
            live()
        }
    }

    /// Runs until the queue has neither a job nor a record, for as long as it makes progress.
    func drain() {
        mode = .draining
        let log: WorkflowLog = checker.log(in: world)
        var fewest: Int = .max
        while case let count = log.messages.count(where: { !$0.stage.isFinished }),
            (1..<fewest).contains(count)
        {
            fewest = count
            _ = world.run(within: Simulation.recoveryTimeout) {
                log.messages.count { !$0.stage.isFinished } < count
            }
        }
        world.awaitNone(WorkflowChecker.livenessCheck) {
            checker.remainingMessage(in: world).map { "\($0). Last refusal: \(refusal)" }
        }
    }

    private func act() {
        guard creation.isEmpty else { return create() }
        worker.isReliable = mode != .busy
        switch mode {
        case .busy:
            if random.chance(perMille: 600) { worker.pull() }
            actAtRandom()
        case .waiting: workflowOperator.describeNext()
        case .draining:
            worker.pull()
            workflowOperator.rescueNext()
        }
    }

    private func actAtRandom() {
        switch random.draw(0...199) {
        case 0...13: publisher.add(checker.planner.newWorkflows())
        case 14...19: if let batch = checker.planner.addition() { publisher.add(batch) }
        case 20...35: if let batch = checker.planner.repetition() { publisher.add(batch) }
        case 36...75: publisher.replace()
        case 76...105: workflowOperator.ask()
        case 106...125: workflowOperator.intervene()
        case 126: connection.session.disconnect(world)
        default: break
        }
    }

    private func create() {
        guard let request = creation.first else { return }
        let index: Int = creation.startIndex
        connection.request("$JS.API.\(request.subject)", request.payload) { [unowned self] reply in
            if !reply.isRefusal, creation.startIndex == index { creation.removeFirst() }
        }
    }
}
