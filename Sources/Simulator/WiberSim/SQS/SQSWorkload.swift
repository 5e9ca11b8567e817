import WiberBase
import WiberNode
import WiberShardContext

/// The clients of the scenario `sqs`, and the checks at the end of a run.
final class SQSWorkload {
    private static let millisecond: UInt64 = 1_000_000

    private let checker = SQSChecker()
    private let applications: [SQSApplication]
    private let neighbor: SQSNeighbor
    private let forger: SQSForger
    private let rotation: SQSKeyRotation
    private let fifo: FIFOWorkload
    private var random: RandomSource
    /// Whether the applications go on although the faults are over.
    private var isResumed = false

    /// Starts the clients, whose first requests race to create the queues.
    init(in world: World) {
        random = RandomSource(seed: world.random.next())
        world.checker.sqs = checker
        applications = (1...5).map { [checker] in
            SQSApplication(name: "app\($0)", checker, seed: world.random.next())
        }
        forger = SQSForger(checker, seed: random.next())
        rotation = SQSKeyRotation(checker, in: world)
        neighbor = SQSNeighbor(name: "worker", checker, seed: random.next())
        fifo = FIFOWorkload(checker, seed: random.next(), in: world)
        for application in applications { keep(application, world) }
        every(1...600, world, neighbor.act)
        every(1...1_000, world, forger.act)
        every(1...500, world, rotation.use)
        every(500...4_000, world, rotation.rotate)
    }

    private func keep(_ application: SQSApplication, _ world: World) {
        let longest: UInt64 = application.hasQueues ? 400 : 20
        world.after(random.draw(1...longest) * Self.millisecond) { [self] world in
            if !world.areFaultsOver || isResumed { application.act(world) }
            keep(application, world)
        }
    }

    /// Repeats an action until the faults are over.
    private func every(
        _ milliseconds: ClosedRange<UInt64>,
        _ world: World,
        _ action: @escaping World.Action
    ) {
        world.after(random.draw(milliseconds) * Self.millisecond) { [self] world in
            guard !world.areFaultsOver else { return }
            action(world)
            every(milliseconds, world, action)
        }
    }

    // MARK: The end of a run

    /// Checks that a converged cluster hides an election, and that its queues match the model.
    func finish(_ world: World) {
        guard world.checker.violation == nil else { return }
        isResumed = true
        world.awaitNone(SQSCheck.liveness.rawValue) {
            applications.first { !$0.hasQueues }.map { "\($0.client.name) cannot create a queue" }
        }
        rest(world)
        for queue in checker.queues { addReplica(to: queue, world) }
        checkElection(world)
        // The leases and the short delays end.
        world.run(until: world.now + 6_000 * Self.millisecond)
        rest(world)
        for queue in checker.queues where world.checker.violation == nil {
            SQSAuditor(queue, checker, seed: random.next()).run(world)
        }
        fifo.finish(world)
    }

    /// Stops the leader of a queue, while the applications use the other nodes.
    private func checkElection(_ world: World) {
        guard let queue = random.pick(checker.queues), let leader = world.leader(of: queue.name)
        else { return }
        let others = world.machines.indices.filter { $0 != leader }
        for client in applications.map(\.client) {
            client.disconnect(world)
            client.machineIndex = random.pick(others)
            client.losesResponses = false
        }
        checker.isHealthy = true
        isResumed = true
        world.run(until: world.now + random.draw(500...1_000) * Self.millisecond)
        let machine = world.machines[leader]
        machine.downFaults = random.index(below: 2)
        if random.chance(perMille: 500) { world.kill(leader) } else { world.cutPower(leader) }
        world.run(until: world.now + 3_000 * Self.millisecond)
        awaitClients(world)
        checker.isHealthy = false
        machine.downFaults = 0
        world.start(leader)
        rest(world)
    }

    /// Gives a third replica to a queue that a move has left with two, which tolerate no failure.
    private func addReplica(to queue: SQSQueueChecker, _ world: World) {
        var hasThree: Bool {
            let group = world.checker.id(named: queue.name).flatMap { world.checker.groups[$0] }
            return group?.replicas.count ?? 0 >= 3
        }
        guard !hasThree else { return }
        let nodes = world.machines.map(\.name).shuffled(using: &random).prefix(3)
        world.ask(0, .moveTopic(name: queue.name, nodes: Array(nodes))) { _, _ in }
        world.awaitNone(SQSCheck.liveness.rawValue) {
            hasThree && world.isSettled ? nil : "queue \(queue.name) gets no third replica"
        }
    }

    private func awaitClients(_ world: World) {
        isResumed = false
        world.awaitNone(SQSCheck.liveness.rawValue) {
            let isBusy = applications.contains(where: \.client.isBusy) || fifo.isBusy
            return isBusy || forger.isBusy || rotation.isBusy ? "a request does not end" : nil
        }
    }

    private func rest(_ world: World) {
        awaitClients(world)
        world.awaitNone(SQSCheck.liveness.rawValue) {
            world.isSettled ? nil : "the logs do not come to rest"
        }
    }
}
