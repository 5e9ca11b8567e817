import WiberBase
import WiberReplica
import WiberShardContext
import WiberTopic

/// Does the background work that publishes leave in the subject indexes.
package final class SubjectCacheSweeper {
    /// The number of lookups that one sweep spends on a topic's large rollups and limits.
    private static let stepsMax = 32_768

    private let shard: ShardContext
    private let groups: GroupTable
    private let topics: TopicWriter
    /// Rotates the start of a sweep, so that one topic cannot starve the others.
    private var sweepCount = 0
    private var checkPacer = CheckPacer()

    init(_ lower: BrokerDependencies) {
        shard = lower.shard
        groups = lower.replicas.groups
        topics = lower.topics
    }

    /// Continues large rollups and limits, and drops abandoned loads.
    package func sweep() {
        let slots = groups.dueSlots.filter { groups.withTopic($0) { $0.hasSubjectWork } }
        for step in slots.indices {
            let slot = slots[(sweepCount + step) % slots.count]
            let most = step == 0 || !shard.work.isExhausted ? Self.stepsMax : 0
            let now = shard.now
            topics[slot].continueSubjectWork(now: now, most: most)
            shard.work.charge(steps: groups.subjectBudget.takeSteps())
            groups.markActive(slot)
            if groups.withTopic(slot, { $0.hasDeferredRemovals }) {
                shard.requestSweep(by: now + .milliseconds(5))
            }
        }
        sweepCount += 1
        if shard.limits.checksConsistency { checkConsistency() }
    }

    private func checkConsistency() {
        let slots = groups.dueSlots
        let size = slots.reduce(0) { sum, slot in
            sum + groups.withTopic(slot) { $0.subjectCheckSize }
        }
        guard checkPacer.isDue(size: size) else { return }
        for slot in slots { groups.withTopic(slot) { $0.checkSubjects() } }
    }
}
