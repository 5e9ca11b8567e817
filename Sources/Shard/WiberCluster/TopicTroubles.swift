package import WiberBase
package import WiberPeerProtocol
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTopic

/// Collects the faults of the topics that this node leads, for their reports and for the doctor.
package final class TopicTroubles {
    private let shard: ShardContext
    private let groups: GroupTable
    private let diskReads: DiskReads

    /// Returns the number of messages of a work queue that no consumer wants, and the first one.
    package var findUnmatched: (GroupSlot) -> (count: UInt64, first: Sequence)? = { _ in nil }

    /// The time for which a refusal counts as recent, in nanoseconds.
    private static let recent: UInt64 = 60_000_000_000

    private struct Refusals {
        var count: UInt64
        var last: TopicTrouble.Refusal
        /// The topic's next sequence and its number of messages at the last refusal.
        var state: (next: Sequence, messages: UInt64)
        var settings: TopicConfiguration
    }

    private var refusals: [GroupSlot: Refusals] = [:]

    init(_ lower: ClusterDependencies) {
        shard = lower.shard
        groups = lower.replicas.groups
        diskReads = lower.storage.diskReads
    }

    /// Counts a refused publish, unless its publisher has set a condition that did not hold.
    package func noteRefusal(_ outcome: PublishOutcome, _ slot: GroupSlot) {
        let settings = groups[slot].configuration
        // A limit of one message for each subject that refuses new ones serves as a lock.
        let isLock = outcome == .quotaOfSubject && settings.retention.maxPerSubject == 1
        guard outcome != .conflict, outcome != .idConflict, !isLock else { return }
        let (old, now) = (refusals[slot], shard.clock.estimate)
        var new = Refusals(
            count: (old?.count ?? 0) + 1,
            last: TopicTrouble.Refusal(outcome, at: now),
            state: state(of: slot),
            settings: settings
        )
        if let last = old?.last, now.rawValue < last.time.rawValue &+ Self.recent {
            // One bad publish must not hide that the topic is full.
            if last.outcome.isForLimit, !outcome.isForLimit { new.last = last }
            new.last.streak = last.streak + 1
        }
        refusals[slot] = new
    }

    /// The publishes that this node has refused as the topic's leader.
    package func refusedCount(_ slot: GroupSlot) -> UInt64 { refusals[slot]?.count ?? 0 }

    /// The reason why this node cannot read an object that the topic still needs, if there is one.
    package func archiveProblem(_ slot: GroupSlot) -> String? {
        guard let (range, text) = diskReads.archiveProblem(of: groups[slot].id) else { return nil }
        let isNeeded = groups.withTopic(slot) { topic in
            let position = topic.archive.position(from: range.sequences.lowerBound)
            return position < topic.archive.endIndex && topic.archive[position].name == range.name
                && topic.firstSequence < range.sequences.upperBound
        }
        return isNeeded ? text : nil
    }

    /// The present faults of a topic that this node leads.
    func trouble(_ slot: GroupSlot) -> TopicTrouble {
        var trouble = TopicTrouble()
        if let known = refusals[slot] {
            (trouble.refused, trouble.refusal) = (known.count, known.last)
            trouble.refusal?.isOngoing =
                known.state == state(of: slot) && known.settings == groups[slot].configuration
        }
        (trouble.unmatched, trouble.firstUnmatched) = findUnmatched(slot) ?? (0, .zero)
        trouble.archiveProblem = archiveProblem(slot) ?? ""
        return trouble
    }

    func reset(_ slot: GroupSlot) { refusals[slot] = nil }

    private func state(of slot: GroupSlot) -> (next: Sequence, messages: UInt64) {
        groups.withTopic(slot) { ($0.admittedNextSequence, $0.admittedUsage.messages) }
    }
}
