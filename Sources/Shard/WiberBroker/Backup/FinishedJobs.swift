import WiberBase
import WiberRaft
import WiberReplica
import WiberShardContext
import WiberTopic

/// Knows which removed messages a standby may still read, as their topic's leader (decision 94).
///
/// A standby must not lack a finished job before it has what the worker has published. That is the
/// only reason to read a removed message, and it never holds for one that a user has deleted. The log
/// does not say why a message was removed, so only those count that are newer than the last deletion.
final class FinishedJobs {
    /// The removed messages that count as finished jobs, by their lowest sequence and timestamp.
    struct Window {
        var first = Sequence(.max)
        var since = Timestamp(.max)

        func contains(_ message: Message) -> Bool {
            // A message with a TTL may have expired instead.
            message.sequence >= first && message.time >= since
                && (message.body.timeToLive == nil || message.body.timer != nil)
        }
    }

    /// The age up to which a finished job is read, in nanoseconds.
    private static let ageMax: UInt64 = 60_000_000_000

    private let shard: ShardContext
    private let groups: GroupTable
    /// The sequence from which no user has deleted anything, which is known only within one term.
    private var marks: [GroupSlot: (group: GroupID, term: Term, first: Sequence)] = [:]

    init(_ shard: ShardContext, _ groups: GroupTable) {
        self.shard = shard
        self.groups = groups
    }

    /// Returns the window for a standby's request. It starts with the first request to this leader.
    func window(_ slot: GroupSlot) -> Window {
        let group = groups[slot]
        let topic = group.configuration
        guard topic.stream.retentionPolicy != .limits, !topic.allowsRollup, group.isLeader,
            let term = group.raft?.currentTerm
        else { return Window() }
        var mark = (group: group.id, term: term, first: end(slot))
        if let known = marks[slot], known.group == group.id, known.term == term { mark = known }
        marks[slot] = mark
        let now = shard.clock.estimate.rawValue
        let age = min(now, Self.ageMax, topic.retention.maxAge ?? .max)
        return Window(first: mark.first, since: Timestamp(now - age))
    }

    /// Excludes every message that a user's command can delete or erase.
    func willPerform(_ command: TopicCommand, _ slot: GroupSlot) {
        guard let first = marks[slot]?.first else { return }
        var reached = end(slot)
        switch command {
        case .remove(let sequence), .erase(let sequence):
            reached = min(sequence, reached.previous).next
        case .purge, .keep, .purgeSubject, .importBlock: break
        }
        marks[slot]?.first = max(first, reached)
    }

    private func end(_ slot: GroupSlot) -> Sequence {
        groups.withTopic(slot) { $0.admittedNextSequence }
    }
}
