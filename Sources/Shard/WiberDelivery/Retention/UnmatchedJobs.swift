import WiberBase
import WiberCluster
import WiberConsumer
import WiberReplica
import WiberShardContext
import WiberTopic

/// Finds the messages of a work queue that no consumer will take.
enum UnmatchedJobs {
    /// The age of the oldest message before which its consumer may still be created, in nanoseconds.
    private static let patience: UInt64 = 30_000_000_000
    /// The number of questions to consumers after which a search gives up.
    private static let stepsMax = 4_096

    /// Returns their number and the first one, or `nil` if a short search finds none.
    static func find(in topic: TopicConsumers) -> (count: UInt64, first: Sequence)? {
        let (context, slot) = (topic.context, topic.slot)
        let groups = context.lower.replicas.groups
        // A schedule is a message that no consumer is meant to take.
        guard topic.reaper?.isIdleWorkQueue == true, !topic.isStandby,
            !groups[slot].configuration.firesTimers
        else { return nil }
        // The time is unknown if the message has left the memory.
        let stored = context.lower.cluster.reports.firstTime(slot)?.rawValue ?? 0
        let (count, end) = groups.withTopic(slot) { ($0.liveMessages, $0.appliedNextSequence) }
        guard count > 0, stored &+ patience < context.shard.clock.estimate.rawValue else {
            return nil
        }
        let consumers = topic.all
        let wanted = consumers.reduce(UInt64(0)) {
            $0 + $1.pendingCount + $1.progress.exhaustedCount + UInt64($1.progress.unackedCount)
        }
        var (next, steps) = (Sequence.zero, consumers.count)
        defer { context.shard.work.charge(steps: steps) }
        while count > wanted, next < end, steps < stepsMax + consumers.count {
            let sequence = groups.withTopic(slot) { $0.firstKept(from: next) }
            guard sequence < end else { break }
            steps += 1 + consumers.count
            next =
                consumers.lazy.map { $0.countedEnd(from: sequence) ?? $0.neededEnd(from: sequence) }
                .max() ?? sequence
            guard next == sequence else { continue }
            // An acknowledged message is not live, although its removal may not be committed.
            if groups.withTopic(slot, { $0.isLive(sequence) }) { return (count - wanted, sequence) }
            next = sequence.next
        }
        return nil
    }
}
