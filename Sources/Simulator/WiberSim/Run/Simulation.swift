import WiberBase
package import WiberRaftReference

/// The options for running a seed.
package struct SimulationOptions: Sendable {
    /// The mix of faults.
    package var scenario: Scenario
    /// The numbers of the planned faults to skip.
    package var without: Set<Int> = []
    /// No fault starts at or after this time, in nanoseconds of true time.
    package var faultsUntil = UInt64.max
    /// A value other than 0 keeps the faults, but changes the other random choices, such as delays
    /// and client actions.
    package var variation: UInt64 = 0
    /// Falsifies the Raft steps that the reference implementation sees, to test that it refuses
    /// them.
    ///
    /// Setting it enables the reference for any seed.
    package var falsified: ObservationMutation?

    /// Creates options that run the seed unchanged.
    package init(_ scenario: Scenario = .swarm) { self.scenario = scenario }
}

/// The result of running a seed.
package struct SimulationReport: Sendable {
    /// The scenario that was run.
    package var scenario: Scenario
    /// The seed that was run.
    package var seed: UInt64
    /// A hash of all events, which is the same for every run of the seed.
    package var traceHash: UInt64
    /// The first failed check, or `nil` if the run passed.
    package var violation: Violation?
    /// Counts of the events in the run.
    package var statistics: Statistics
    /// The length of the run, in nanoseconds of simulated time.
    package var simulated: UInt64
    /// The number of founding nodes.
    package var nodes: Int
    /// The planned faults, without the skipped ones.
    package var faults: [Fault]
}

/// Runs a seed in three phases: fault injection, a liveness check of a healed quorum, and a
/// convergence check of all nodes.
package enum Simulation {
    /// The minimum length of a run, in nanoseconds of simulated time.
    static let length: UInt64 = 60_000_000_000
    /// The time within which a healed quorum must make progress and a healed cluster must converge,
    /// in nanoseconds.
    static let recoveryTimeout: UInt64 = 20_000_000_000
    /// The time for which a healed quorum must keep its leaders, in nanoseconds.
    static let stablePeriod: UInt64 = 4_000_000_000

    /// Returns the faults that a seed plans, without those that `options` skips.
    package static func faults(seed: UInt64, _ options: SimulationOptions) -> [Fault] {
        FaultPlan(drawing: Settings(drawing: seed, options.scenario)).faults.filter {
            !options.without.contains($0.number) && $0.at < options.faultsUntil
        }
    }

    /// Runs a seed to its end, or until the first failed check.
    package static func run(
        seed: UInt64,
        _ options: SimulationOptions = SimulationOptions(),
        trace: TraceRecorder = TraceRecorder()
    ) -> SimulationReport {
        let world: World = makeWorld(seed: seed, options, trace: trace)
        let settings: Settings = world.settings
        let plan = FaultPlan(faults: faults(seed: seed, options))
        world.begin(plan)
        let consumers = settings.scenario.hasConsumers ? ConsumerWorkload(in: world) : nil
        if settings.scenario == .features {
            for number in 1...4 { FeatureClient(name: "f\(number)", in: world).live(world) }
        }
        let apps = settings.scenario.hasApps ? AppWorkload(in: world) : nil
        let failover = settings.scenario == .failover ? FailoverDrill(beside: world, options) : nil
        let users = settings.scenario == .users ? UserWorkload(in: world, options) : nil
        let tenants =
            apps == nil && !settings.scenario.hasTwin
            ? world.sharing.map { TenantWorkload($0, in: world) } : nil
        let fleet = settings.scenario.hasDevices ? Fleet(in: world) : nil
        let edge = settings.region == nil ? nil : EdgeSite(beside: world)
        let index = settings.scenario == .index ? IndexWorkload(in: world) : nil
        let queues = settings.jobQueues.map { JobWorkload($0, in: world) }
        if settings.hasUUIDQueue { UUIDQueueWorkload(in: world).live(world) }
        let scale = settings.scenario == .scale ? ScaleWorkload(in: world) : nil
        let sqs = settings.scenario == .sqs ? SQSWorkload(in: world) : nil
        world.diskSpace.fillInSomeRuns(world)
        let moves = settings.scenario == .redrives ? MoveWorkload(in: world) : nil
        let spread = settings.scenario == .spread ? SpreadWorkload(in: world) : nil
        let workflows = settings.scenario == .workflows ? WorkflowWorkload(in: world) : nil
        world.run(until: FaultPlan.end)
        moves?.pause()
        workflows?.pause()
        scale?.finish(world)
        failover?.finish()
        world.checkLiveness()
        consumers?.pause(world)
        for queue in queues { queue.pause() }
        world.checkConvergence()
        consumers?.finish(world)
        edge?.finish(world)
        tenants?.finish(world)
        fleet?.finish(world)
        apps?.finish(world)
        index?.finish(world)
        users?.finish(world)
        sqs?.finish(world)
        moves?.finish(world)
        workflows?.finish()
        spread?.finish(world)
        for queue in queues { queue.finish(world) }
        finishChecks(of: world)
        world.run(until: length)
        failover?.addSecondCluster()
        users?.addSecondCluster(to: world)
        for core in world.machines.compactMap(\.core) { world.trace.noteFinalState(of: core) }
        completeStatistics(of: world)
        return SimulationReport(
            scenario: options.scenario,
            seed: seed,
            traceHash: world.trace.hash,
            violation: world.checker.violation,
            statistics: world.statistics,
            simulated: world.now,
            nodes: settings.nodes,
            faults: plan.faults
        )
    }

    private static func makeWorld(
        seed: UInt64,
        _ options: SimulationOptions,
        trace: TraceRecorder
    ) -> World {
        var settings = Settings(drawing: seed, options.scenario)
        if options.falsified != nil { settings.usesReference = true }
        let world = World(settings, trace: trace)
        if options.variation > 0 {
            world.random = RandomSource(seed: seed &* 0x2545_f491 &+ options.variation)
        }
        world.references.mutation = options.falsified
        return world
    }

    private static func finishChecks(of world: World) {
        world.checker.copies.finish(world)
        world.checker.features.timers.finish(world)
        world.checker.archive.finish(world)
        world.checker.diskUse.finish(world)
    }

    private static func completeStatistics(of world: World) {
        world.statistics.validatedSteps = world.references.steps
        world.statistics.refusals = world.machines.count { $0.refusal != nil }
        world.statistics.snapshots = world.machines.reduce(0) { $0 + $1.installs }
        world.statistics.acknowledged = world.history.acknowledgedCount
        world.statistics.conditionsMet = world.history.conditionsMet
    }
}
