import WiberBase
import WiberConsumer
import WiberNode

/// The clients of the scenario `consumers`, and the checks at the end of its runs.
final class ConsumerWorkload {
    /// The longest time without progress in a healthy cluster, in nanoseconds.
    private static let stallMax = 5_000_000_000 + PlannedConsumer.waitMax
    /// The time without a state entry after which the logs count as quiet, in nanoseconds.
    private static let quietSpan: UInt64 = 3_000_000_000

    private var random: RandomSource
    private var workers: [ConsumerWorker] = []
    private var readers: [OrderedReader] = []
    private var planCount = 0

    /// Starts the clients.
    init(in world: World) {
        random = RandomSource(seed: world.random.next())
        let policy = world.settings.keysPolicy
        if policy != .limits { world.history.topic(RemovalChecker.topic).released = [] }
        for number in 1...5 {
            workers.append(ConsumerWorker(name: "w\(number)", nextPlan(world), seed: random.next()))
        }
        for number in 1...2 {
            readers.append(OrderedReader(name: "r\(number)", policy, seed: random.next()))
        }
        for worker in workers { worker.live(world) }
        for reader in readers { reader.live(world) }
        DeadLetterOperator(seed: random.next()).live(world)
        watch(world)
    }

    /// Chooses a new consumer, or one to share with another worker.
    private func nextPlan(_ world: World) -> PlannedConsumer {
        if random.chance(perMille: 200), let other = random.pick(workers) { return other.plan }
        planCount += 1
        let plan = PlannedConsumer(name: "d\(planCount)", &random, world)
        world.checker.consumers.add(plan)
        return plan
    }

    /// Compares the replicas ten times a second, and sometimes gives a worker another consumer.
    private func watch(_ world: World) {
        world.checker.consumers.checkReplicas(world)
        world.checker.consumers.checkDeadlines(world)
        if !world.areFaultsOver, random.chance(perMille: 30) {
            random.pick(workers)?.adopt(nextPlan(world), world)
        }
        world.after(100_000_000) { [self] in watch($0) }
    }

    // MARK: The end of a run

    /// Lets the logs come to rest, so that the replicas can be compared.
    func pause(_ world: World) {
        for worker in workers {
            worker.mode = .paused
            if worker.plan.configuration.isPush { worker.session.disconnect(world) }
        }
    }

    /// Checks a cluster that has converged.
    func finish(_ world: World) {
        guard world.checker.violation == nil else { return }
        RemovalChecker.checkSweeps(world)
        checkProgress(world)
        if random.chance(perMille: 300) { checkPriorities(world) }
        checkIdleness(world)
        RemovalChecker.checkSweeps(world)
        world.checker.consumers.checkReplicas(world)
        checkDeletions(world)
    }

    /// Checks that an interest topic removes the messages that only deleted consumers needed.
    ///
    /// Every new leader sweeps, so this shows only in a cluster without faults.
    private func checkDeletions(_ world: World) {
        guard world.settings.keysPolicy == .interest, world.checker.violation == nil else { return }
        let client = SimClient(name: "last", seed: random.next())
        client.reconnect(world)
        for _ in 0..<2 * Settings.subjects where client.link != nil {
            client.publish(client.newPublish(RemovalChecker.topic, world), world)
        }
        _ = world.run(within: Self.stallMax) { client.pending.isEmpty }
        let session = NATSSession(name: "deleter", seed: random.next())
        session.connect(world)
        for plan in world.checker.consumers.removalChecker(world).plans {
            plan.mayBeDeleted = true
            session.request(plan.subject("DELETE"), [], world) { _, _ in }
        }
        _ = world.run(within: Self.stallMax) {
            world.checker.consumers.removalChecker(world).planned.isEmpty
        }
        session.disconnect(world)
        RemovalChecker.checkSweeps(world)
        // The checks of the archive need a settled cluster.
        _ = world.run(within: Simulation.recoveryTimeout) { world.isSettled }
    }

    /// Checks that every client gets its remaining messages without a stall
    /// (docs/design/consumers.md#consumer-liveness).
    ///
    /// A slow consumer need not finish.
    private func checkProgress(_ world: World) {
        for worker in workers { worker.mode = .draining }
        let clients =
            workers.map { "\($0.session.name) of \($0.plan.name)" } + readers.map(\.session.name)
        var states = clients.map { _ in (sample: ProgressSample(remaining: 0), since: world.now) }
        for _ in 0..<Simulation.recoveryTimeout / 250_000_000 {
            let counts =
                workers.map { world.checker.consumers.remaining(of: $0.plan, world) }
                + readers.map { $0.remaining(world) }
            guard counts.contains(where: { $0 > 0 }) else { return }
            for (index, count) in counts.enumerated() {
                let consumer =
                    index < workers.count
                    ? world.checker.consumers.consumer(workers[index].plan) : nil
                let sample = ProgressSample(remaining: count, of: consumer)
                if sample.showsProgress(since: states[index].sample) {
                    states[index] = (sample, world.now)
                }
                world.checker.require(
                    world.now - states[index].since <= Self.stallMax,
                    "consumer liveness",
                    "\(clients[index]) makes no progress, although \(count) messages remain"
                )
            }
            world.run(until: world.now + 250_000_000)
        }
    }

    /// Lets two consumers drain a backlog of mostly urgent messages, one of them in order by key.
    ///
    /// The other clients seldom build a backlog in which a lower priority could starve.
    private func checkPriorities(_ world: World) {
        guard world.checker.violation == nil else { return }
        let topic = OrderedSubscription.topic
        let start = world.checker.consumers.messages(of: topic).end
        let client = SimClient(name: "urgent", seed: random.next())
        client.speaksNATS = true
        client.reconnect(world)
        guard client.link != nil else { return }
        client.publishInNATS(count: 32, world) {
            let publish = client.newPublish(topic, world)
            publish.priority = random.chance(perMille: 850) ? "high" : "normal"
            return publish
        }
        _ = world.run(within: Self.stallMax) { client.pending.isEmpty }
        client.disconnect(world)
        for key: ByteString? in [nil, "subject"] {
            var settings = ConsumerConfiguration()
            (settings.name, settings.isDurable) = (key == nil ? "ranked" : "ordered", true)
            (settings.deliverPolicy, settings.startSequence) = (.byStartSequence, start)
            (settings.ackPolicy, settings.ackPendingMax) = (.explicit, 1)
            settings.ackWait = PlannedConsumer.waitMax
            settings.metadata[Scheduling.prioritiesKey] = "true"
            settings.metadata[KeySource.metadataKey] = key
            let plan = PlannedConsumer(settings, topic: topic)
            world.checker.consumers.add(plan)
            let worker = ConsumerWorker(name: plan.name, plan, seed: random.next())
            worker.mode = .draining
            worker.live(world)
            workers.append(worker)
        }
        world.run(until: world.now + 2_000_000_000)
        checkProgress(world)
    }

    /// Checks that the logs stop growing and that abandoned consumers end, while one client never
    /// acknowledges its message (docs/design/consumers.md#idle-consumers).
    private func checkIdleness(_ world: World) {
        for worker in workers {
            worker.mode = .paused
            worker.session.disconnect(world)
        }
        for reader in readers { reader.isStopped = true }
        var settings = ConsumerConfiguration()
        (settings.name, settings.isDurable, settings.push.subject) = ("idle", true, "push.idle")
        (settings.ackPolicy, settings.ackWait, settings.ackPendingMax) = (.explicit, 100_000_000, 2)
        let plan = PlannedConsumer(settings, topic: OrderedSubscription.topic)
        let idler = ConsumerWorker(name: "idle", plan, seed: random.next())
        idler.mode = .ignoring
        world.checker.consumers.add(plan)
        idler.live(world)
        let start = world.now
        var problem: String?
        _ = world.run(within: 2 * Simulation.recoveryTimeout) {
            let isQuiet =
                world.now > max(start, world.checker.consumers.lastEntryAt) + Self.quietSpan
            problem = isQuiet ? leftover(world) : "the leaders keep writing state entries"
            return problem == nil
        }
        world.checker.require(problem == nil, "idle consumers", problem ?? "")
    }

    /// Describes a volatile consumer that has not ended, or memory that no consumer accounts for.
    private func leftover(_ world: World) -> String? {
        for machine in world.machines {
            guard let inspector = machine.core?.inspector else { continue }
            var total = 0
            for view in inspector.slots.compactMap(inspector.view) {
                guard let running = inspector.runningConsumerCount(of: view.id) else { continue }
                total += running
                if running != inspector.loggedConsumers(of: view.id)?.count {
                    return "\(machine.name) still runs volatile consumers of \(view.name)"
                }
            }
            if total == 0, inspector.consumerBytes != 0 {
                return
                    "\(machine.name) has no consumers, but counts \(inspector.consumerBytes) bytes"
            }
        }
        return nil
    }
}
