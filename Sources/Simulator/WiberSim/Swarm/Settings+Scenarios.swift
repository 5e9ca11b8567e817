import WiberBase
import WiberLog
import WiberNode
import WiberShardContext

/// The settings that single scenarios need.
extension Settings {
    mutating func drawForRemovals(_ random: inout RandomSource) {
        keysMax = random.pick([1, 1, 2, 5, nil] as [UInt64?]) ?? nil
        // Small segments close sooner, so that compaction has work to do.
        if random.chance(perMille: 700) { log.segmentSize = 4 << 10 }
        limits.compactionPause = .milliseconds(random.draw(50...2_000))
        limits.replicaAbsence = .milliseconds(random.draw(100...2_000))
        workload.pause = 10_000_000...200_000_000
        let timesToLive = [nil, nil, 1_000_000_000, 3_000_000_000, 8_000_000_000] as [UInt64?]
        keysTimeToLive = random.pick(timesToLive) ?? nil
        keysHold = random.pick([nil, nil, 20, 100] as [UInt64?]) ?? nil
        if let most = keysMax, keysHold == nil,
            random.chance(perMille: 500)
        {
            let others = Self.subjects - 1
            keysQuota = Self.subjects * (most - 1) + random.draw(1...others)
        }
    }

    mutating func drawForRelocations(_ random: inout RandomSource) {
        keysMax = random.pick([1, 2, 3])
        log.segmentSize = 4 << 10
        log.relocationGainMin = 16 << 10
        limits.compactionPause = .milliseconds(random.draw(50...2_000))
        limits.erasePause = .milliseconds(random.draw(50...500))
        limits.replicaAbsence = .milliseconds(random.draw(100...1_000))
        workload.pause = 10_000_000...200_000_000
        workload.burst = min(workload.burst, 4)
        workload.padding = min(workload.padding, 200)
    }

    mutating func drawForOperations(_ random: inout RandomSource) {
        keysMax = random.pick([1, 2, 5, nil] as [UInt64?]) ?? nil
        keysTimeToLive = random.pick([nil, nil, 3_000_000_000] as [UInt64?]) ?? nil
        limits.compactionPause = .milliseconds(random.draw(50...2_000))
        limits.replicaAbsence = .milliseconds(random.draw(100...2_000))
        workload.pause = 10_000_000...200_000_000
    }

    mutating func drawForHandovers(_ random: inout RandomSource) {
        drawForQueues(&random)
        keysPolicy = .workQueue
        // Large messages soon leave the memory, so a new leader must read them from a slow disk.
        workload.padding = 800
        disk.job = 2_000_000...20_000_000
        guard isFocused else { return }
        keysPolicy = .interest
        // With right clocks, true time shows whether a lease ends early.
        drawRightClocks(&random)
    }

    mutating func drawForFeatures(_ random: inout RandomSource) {
        drawForConsumers(&random)
        workload.clients = 2
        // With right clocks, true time shows whether a timer fires early.
        drawRightClocks(&random)
    }

    /// Keeps the cluster fast, because a run must have time for several changes of the roles.
    mutating func drawForFailover(_ random: inout RandomSource) {
        network = Network()
        disk = Storage()
        drawForFeatures(&random)
        workload.clients = 1
    }

    /// Keeps the network fast enough for leases of a second, with spikes that let requests overtake.
    mutating func drawForJobs(_ random: inout RandomSource) {
        network = Network()
        network.spikes = random.pick([0, 20]) ?? 0
        network.spike = 5_000_000...60_000_000
        drawForFeatures(&random)
        workload = Workload(clients: 1, pause: 500_000_000...2_000_000_000, burst: 1)
        // Workflows then begin while some nodes are still to be upgraded.
        if scenario == .workflows, seed % 8 == 6 { levelsVary = true }
    }

    mutating func drawForSQS(_ random: inout RandomSource) {
        drawForJobs(&random)
        clock.drawMinorityWrong(&random)
    }

    /// Keeps the topics nearly idle, because users are only in the meta log.
    mutating func drawForUsers(_ random: inout RandomSource) {
        drawForJobs(&random)
        limits.clients.userLease = UserChecker.lease(forSeed: seed)
        if seed % 4 == 2 { (spares, sparesOnlyJoin) = (2, true) }
    }

    /// Keeps the network and the disks fast, so that only the processors delay the elections.
    mutating func drawForScale(_ random: inout RandomSource) {
        network = Network()
        disk = Storage()
        drawRightClocks(&random)
        workload = Workload(clients: 2, pause: 200_000_000...1_000_000_000, burst: 2)
        nanosecondsPerWork = random.pick([2, 20, 60, 120]) ?? 2
        limits.turnWork = ScaleWorkload.turnWork
        // The checker takes every change of a leader for an election that has not ended.
        limits.leaderSettling = .seconds(3_600)
    }

    /// Lets leaders move between the faults.
    mutating func drawForSpread(_ random: inout RandomSource) {
        drawForJobs(&random)
        limits.leaderSettling = .milliseconds(random.draw(2_500...4_000))
    }

    private mutating func drawRightClocks(_ random: inout RandomSource) {
        clock = ClockPlan(nodes: nodes)
        clock.offsets = clock.offsets.map { _ in random.draw(within: 3_000_000) }
    }
}
