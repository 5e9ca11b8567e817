package import WiberBase
import WiberRaft
import WiberReplica
import WiberShardContext
package import WiberTopic

/// Knows which removed messages a standby may still read, as their topic's leader
/// (docs/design/standby.md#following-a-primary).
///
/// A standby must not lack a finished job before it has what the worker has published. That is the
/// only reason to read a removed message, and it never holds for one that a user has deleted. The log
/// does not say why a message was removed, so only those count that this leader has watched.
package final class FinishedJobs {
    /// The removed messages that count as finished jobs, by their lowest sequence and timestamp.
    struct Window {
        var first = Sequence(.max)
        var since = Timestamp(.max)
        /// The later messages that users have deleted one by one.
        var deleted: Set<Sequence> = []
        /// The first sequence from which on the jobs that have left for other queues count too.
        ///
        /// A job could otherwise pass through a queue unseen, and be in none of the standby's.
        var firstDeparted = Sequence(.max)

        /// The lowest sequence that the window can have.
        var start: Sequence { min(first, firstDeparted) }

        func contains(_ message: Message) -> Bool {
            guard !deleted.contains(message.sequence) else { return false }
            if message.sequence >= firstDeparted, JobDeparture(message.body) != nil { return true }
            // A message with a TTL may have expired instead.
            return message.sequence >= first && message.time >= since
                && (message.body.timeToLive == nil || message.body.timer != nil)
        }
    }

    /// The age up to which a finished job is read, in nanoseconds.
    private static let ageMax: UInt64 = 60_000_000_000
    /// The number of single deletions that are remembered for a topic.
    private static let deletedMax = 256

    /// The time after a standby's request for which the jobs behind its position keep their bodies.
    private static let holdTime = Instant.Span.seconds(30)

    private let shard: ShardContext
    private let groups: GroupTable
    private let policy: ReclaimPolicy
    /// The window of each topic, which is known only within one term.
    private var marks: [GroupSlot: (group: GroupID, term: Term, window: Window)] = [:]

    /// The position of the last request of a standby, for each topic that has a window.
    private var positions: [GroupSlot: (start: Sequence, at: Instant)] = [:]

    init(_ shard: ShardContext, _ groups: GroupTable, _ policy: ReclaimPolicy) {
        self.policy = policy
        self.shard = shard
        self.groups = groups
    }

    /// Returns the window for a standby's request from `start` on.
    ///
    /// It starts with the first request to this leader.
    func window(from start: Sequence, _ slot: GroupSlot) -> Window {
        var window = watched(from: start, slot)
        let hasTasks = groups.withTopic(slot) { $0.forms.tasks.count } > 0
        if hasTasks || groups[slot].configuration.intended.stream.queue?.deadQueue != nil {
            window.firstDeparted = start
        }
        return window
    }

    private func watched(from start: Sequence, _ slot: GroupSlot) -> Window {
        let group = groups[slot]
        let topic = group.configuration
        guard topic.stream.retentionPolicy != .limits, !mayEvict(slot), group.isLeader,
            let term = group.raft?.currentTerm
        else {
            marks[slot] = nil
            positions[slot] = nil
            return Window()
        }
        var mark = (group: group.id, term: term, window: Window(first: end(slot)))
        if let known = marks[slot], known.group == group.id, known.term == term { mark = known }
        let now = shard.clock.estimate.rawValue
        mark.window.since = Timestamp(now - min(now, Self.ageMax, topic.retention.maxAge ?? .max))
        marks[slot] = mark
        positions[slot] = (start, shard.now)
        return mark.window
    }

    /// Returns the first finished job that a standby has yet to read, unless space is short.
    func firstHeld(_ slot: GroupSlot) -> Sequence {
        guard let (start, at) = positions[slot], shard.now.since(at) < Self.holdTime,
            let mark = marks[slot], mark.group == groups[slot].id, !policy.isShortOfSpace(slot)
        else { return Sequence(.max) }
        return max(start, mark.window.first)
    }

    /// Excludes every message that a user's command can delete or erase.
    package func willPerform(_ command: TopicCommand, _ slot: GroupSlot) {
        guard let count = marks[slot]?.window.deleted.count else { return }
        switch command {
        case .remove(let sequence) where count < Self.deletedMax,
            .erase(let sequence) where count < Self.deletedMax:
            marks[slot]?.window.deleted.insert(sequence)
        case .remove, .erase, .eraseCopied, .purge, .keep, .purgeSubject, .importBlock:
            let window = Window(first: end(slot))
            marks[slot]?.window = window
        case .erasureStep: break  // It reports each of its erasures as another command.
        }
    }

    /// Whether a limit may have removed jobs that were not finished, because the topic is near it.
    private func mayEvict(_ slot: GroupSlot) -> Bool {
        let topic = groups[slot].configuration
        let (messages, bytes) = groups.withTopic(slot) { ($0.liveMessages, $0.countedBytes) }
        return topic.allowsRollup
            || topic.retention.maxPerSubject != nil && !topic.stream.discardsNewPerSubject
            || messages >= (topic.retention.maxMessages ?? .max) / 2
            || bytes >= (topic.retention.maxBytes ?? .max) / 2
    }

    private func end(_ slot: GroupSlot) -> Sequence {
        groups.withTopic(slot) { $0.admittedNextSequence }
    }
}
