import WiberBase
import WiberLog
import WiberShardContext

/// The settings of the seeds in which most of each subject index is only in files.
extension Settings {
    /// Makes `subject_memory` and `ttl_memory` tiny in some seeds of the scenarios with subjects.
    mutating func shrinkIndexInSomeSeeds() {
        let others: [Scenario] = [.swarm, .features, .accounts, .regions, .failover, .jobs]
        guard seed % 53 >= 44,
            scenario.hasKeys || scenario.hasDevices || scenario.hasApps || others.contains(scenario)
        else { return }
        memory.subjects = 4_096 << Int(seed / 3 % 3)
        memory.timesToLive = memory.subjects / 8
    }

    /// Keeps the cluster fast, because its clients must store thousands of messages.
    mutating func drawForIndex(_ random: inout RandomSource) {
        network = Network()
        disk = Storage()
        workload = Workload(clients: 1, pause: 500_000_000...2_000_000_000, burst: 1)
        log.segmentSize = 8 << 10
        limits.compactionPause = .milliseconds(random.draw(200...2_000))
        limits.erasePause = .milliseconds(random.draw(200...500))
        limits.replicaAbsence = .milliseconds(random.draw(100...2_000))
        memory.subjects = 16_384 << Int(seed % 3)
        // The consumers themselves take half of this, so their backlogs must shrink.
        memory.consumers = 24 << 10
    }
}
