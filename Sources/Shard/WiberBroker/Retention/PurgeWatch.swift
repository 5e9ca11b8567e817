import WiberBase
import WiberTopic

/// Notices when a topic's purges make no progress, because their senders wait for an answer.
struct PurgeWatch {
    static let stalledText =
        "The deletion made no progress for 30 seconds, and was stopped. Some of the messages may"
        + " be deleted. Check the disks with `wiber doctor`, and run the command again."

    private static let patience = Instant.Span.seconds(30)

    /// Whether a purge has taken a step since the last check.
    var hasStepped = false
    private var deadline: IndexDeadline
    private var deleted = (first: Sequence.zero, count: UInt64(0))

    init(now: Instant) { deadline = IndexDeadline(now: now, patience: Self.patience, total: nil) }

    /// Returns the time at which the purges count as stalled.
    mutating func check(_ topic: TopicState, now: Instant) -> Instant {
        let current = (first: topic.firstSequence, count: topic.removedCount)
        deadline.update(hasMoved: hasStepped || current != deleted, in: topic, now: now)
        deleted = current
        hasStepped = false
        return deadline.time
    }
}
