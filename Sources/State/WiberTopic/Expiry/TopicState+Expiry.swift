public import WiberBase

/// Expiry of messages with a TTL, which the leader decides and records in the log as removals.
///
/// The expiry times are rebuilt from the log, together with the subject index or after it.
extension TopicState {
    /// The shortest allowed TTL, in nanoseconds.
    public static let timeToLiveMin: UInt64 = 1_000_000_000

    /// Whether the topic needs to track message TTLs.
    public var wantsDeadlines: Bool { configuration.needsDeadlines }
    /// Whether the TTLs of all messages are tracked, including those in the open chunk.
    public var areDeadlinesComplete: Bool {
        deadlines.next == openChunk.next && !deadlines.lacksTimers
    }
    /// The number of tracked messages with a TTL.
    public var deadlineCount: Int { deadlines.count }

    /// Queues the deletion of messages that expired before log time `time`, on the leader.
    ///
    /// A message whose age equals its TTL is kept. Tracking need not be complete, because a
    /// message's expiry depends on no other message.
    ///
    /// After a clock step, older messages age against an earlier time. `agingTime` returns that
    /// time for a timestamp.
    ///
    /// - Returns: The number of messages queued for deletion.
    public mutating func expireMessages(
        at time: Timestamp,
        agingTime: (Timestamp) -> Timestamp = { _ in Timestamp(.max) }
    ) -> Int {
        guard BacklogExpiry.mayExpire(in: self) else { return 0 }
        let count = BacklogExpiry.queueDue(in: &self, at: time, agingTime: agingTime)
        deadlines.rewind(from: openChunk.next)
        deadlines.noteMemory()
        return count
    }

    /// Forgets the TTLs of messages whose deletion is committed.
    mutating func pruneDeadlines() {
        guard deadlines.next != nil else { return }
        let gone = removals.committed
        let first = committed.firstSequence
        let goneCount = committed.nextSequence.rawValue &- committed.liveMessages
        deadlines.prune(goneCount: goneCount) { $0 < first || gone.contains($0) }
    }
}
