import WiberBase
import WiberShardContext

/// The second cluster of the scenario `failover`, and the clients and the operator of both.
final class FailoverDrill {
    /// The route by which each cluster knows the other one.
    static var remote: RemoteRoute {
        var route = RemoteRoute(name: "other")
        route.account = StandbyChecker.account
        return route
    }

    private static let millisecond: UInt64 = 1_000_000

    private unowned let east: World
    private let west: World
    private let link: WideLink
    private let checker: FailoverChecker
    private let clients: [FailoverClient]
    /// The clients that move jobs between queues; none in most seeds.
    private var movers: [MoveClient] = []
    /// The clients that run workflows; none in most seeds.
    private var workflowClients: [WorkflowClient] = []
    private let standbyOperator: StandbyOperator
    private var random: RandomSource
    private var isPublishing = true
    private var isFinished = false

    /// Starts the cluster, the clients and the faults.
    init(beside east: World, _ options: SimulationOptions) {
        self.east = east
        random = RandomSource(seed: east.random.next())
        var settings = Settings(
            seed: east.settings.seed ^ 1 << 40,
            nodes: east.settings.seed % 3 == 0 ? 1 : 3
        )
        settings.scenario = .failover
        west = World(settings)
        west.follow(east, as: "west")
        link = WideLink(east, delays: [500_000, 5_000_000, 40_000_000])
        link.edge = west
        west.wideLink = link
        checker = FailoverChecker(east: east, west: west)
        east.checker.failover = checker
        west.checker.failover = checker
        clients = [
            FailoverClient(of: checker.east, checker, seed: random.next()),
            FailoverClient(of: checker.west, checker, seed: random.next()),
        ]
        standbyOperator = StandbyOperator(checker, link, seed: random.next())
        for index in west.machines.indices { west.start(index) }
        let faults = FaultPlan(drawing: settings).faults.filter { $0.at < options.faultsUntil }
        FaultInjector(world: west).schedule(FaultPlan(faults: faults))
        if east.settings.hasMovesInFailover { startMovers() }
        if east.settings.hasWorkflowsInFailover { startWorkflows() }
        every(30...200) { drill in
            for client in drill.clients { client.act(publishes: drill.isPublishing) }
        }
        every(150...400) { $0.standbyOperator.watch() }
        every(200...900) { drill in
            if drill.isReady, !drill.east.areFaultsOver { drill.standbyOperator.actCarelessly() }
        }
        every(3_000...12_000) { if $0.east.now < options.faultsUntil { $0.disturbLink() } }
    }

    /// Whether the topics exist.
    private var isReady: Bool {
        clients[0].setup.isEmpty && movers.allSatisfy(\.creation.isEmpty)
            && workflowClients.allSatisfy(\.creation.isEmpty)
    }

    private func startMovers() {
        for site in checker.sites {
            let failover = (checker: checker, site: site)
            movers.append(
                MoveClient(in: site.world, checker.moves, failover: failover, seed: random.next())
            )
        }
        movers[0].creation = MoveQueue.creation(seed: east.settings.seed)[...]
        for mover in movers { mover.live() }
    }

    private func startWorkflows() {
        workflowClients = checker.sites.map {
            WorkflowClient(in: $0.world, checker.workflows, seed: random.next())
        }
        workflowClients[0].creation = WorkflowQueue.creation(seed: east.settings.seed)[...]
        for client in workflowClients { client.live() }
    }

    private func every(
        _ milliseconds: ClosedRange<UInt64>,
        _ action: @escaping (FailoverDrill) -> Void
    ) {
        east.after(random.draw(milliseconds) * Self.millisecond) { [self] _ in
            guard !isFinished else { return }
            action(self)
            every(milliseconds, action)
        }
    }

    private func disturbLink() {
        guard !east.areFaultsOver else { return }
        link.rate = random.chance(perMille: 300) ? 100_000 : nil
        link.interrupt(
            random.chance(perMille: 500) ? .cut : .silent,
            for: random.draw(1...1_500) * Self.millisecond
        )
    }

    // MARK: The end of a run

    /// Ends the faults, and checks that a careful operator gets two equal clusters that can switch over.
    func finish() {
        defer { isFinished = true }
        guard east.checker.violation == nil else { return }
        FaultInjector(world: east).healAll()
        FaultInjector(world: west).healAll()
        link.rate = nil
        // Paused and stopped nodes return, and carry out the last careless commands.
        east.run(until: east.now + 3_000 * Self.millisecond)
        wait {
            isReady ? nil : "the topics are not created: \(clients[0].refusal)"
        }
        awaitStandby()
        let switchovers = east.statistics.regions.switchovers
        wait {
            guard east.statistics.regions.switchovers == switchovers else { return nil }
            if let standby = standbyOperator.standby {
                standbyOperator.send(.switchOver, to: standby)
            } else {
                standbyOperator.actCarefully(undoes: false)
            }
            return "a switchover without faults does not end"
        }
        awaitStandby()
        let acknowledged = checker.acknowledgedCount
        wait {
            checker.isMixed || checker.acknowledgedCount > acknowledged
                ? nil : "the primary takes no writes"
        }
        isPublishing = false
        finishMoves()
        finishWorkflows()
        wait {
            guard let standby = standbyOperator.standby else { return "the standby is incomplete" }
            let primary = checker.other(than: standby)
            return primary.role.owesNotice
                ? "the primary still owes its notice" : checker.unfinished(primary: primary)
        }
    }

    /// Checks that the moves between queues end by themselves, whichever cluster began them.
    private func finishMoves() {
        for mover in movers { mover.mode = .waiting }
        // An incomplete standby may lack a queue.
        guard !movers.isEmpty, !checker.isMixed else { return }
        wait {
            guard let standby = standbyOperator.standby else { return "the standby is incomplete" }
            return checker.moves.unfinishedMove(in: checker.other(than: standby).world)
        }
    }

    /// Checks that the workflows go on, whichever cluster began them, and that their records expire.
    private func finishWorkflows() {
        for client in workflowClients { client.mode = .waiting }
        // An incomplete standby may lack the queue, or its consumer.
        guard !workflowClients.isEmpty, !checker.isMixed else { return }
        for mode in [WorkflowClient.Mode.waiting, .draining] {
            for client in workflowClients { client.mode = mode }
            wait {
                guard let standby = standbyOperator.standby else {
                    return "the standby is incomplete"
                }
                let primary: World = checker.other(than: standby).world
                return mode == .waiting
                    ? checker.workflows.stalledJob(in: primary)
                    : checker.workflows.remainingMessage(in: primary)
            }
        }
        for client in workflowClients { client.mode = .waiting }
    }

    private func awaitStandby() {
        wait {
            standbyOperator.actCarefully(undoes: true)
            return standbyOperator.standby == nil
                ? "a careful operator gets no complete standby" : nil
        }
    }

    /// Runs until there is no problem, or reports the one that remains after a minute.
    private func wait(for problem: () -> String?) {
        let end = east.now + 3 * Simulation.recoveryTimeout
        while east.checker.violation == nil, let text = problem() {
            guard east.now < end else {
                return checker.fail("\(text). Last status of \(standbyOperator.lastStatus)")
            }
            east.run(until: east.now + 500 * Self.millisecond)
        }
    }

    /// Adds the second cluster to the run's hash and statistics.
    func addSecondCluster() {
        east.trace.mix(west.trace.hash)
        east.statistics.faults += west.statistics.faults
    }
}
