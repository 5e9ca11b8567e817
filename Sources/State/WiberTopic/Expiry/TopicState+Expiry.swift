public import WiberBase
import WiberSubject

/// Expiry of messages with a TTL, which the leader decides and records in the log as removals.
///
/// The expiry times are rebuilt from the log, in the same pass as the subject index.
extension TopicState {
    /// The shortest allowed TTL, in nanoseconds.
    public static let timeToLiveMin: UInt64 = 1_000_000_000

    /// Whether the topic needs to track message TTLs.
    public var wantsDeadlines: Bool {
        !configuration.isRestoring
            && (configuration.allowsTimeToLive || configuration.timeToLiveDefault != nil
                || configuration.firesTimers)
    }
    /// Whether the TTLs of all messages are tracked, including those in the open chunk.
    public var areDeadlinesComplete: Bool { deadlines?.next == openChunk.next }
    /// The number of tracked messages with a TTL.
    public var deadlineCount: Int { deadlines?.count ?? 0 }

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
        guard wantsDeadlines, !limitsWait, deadlines != nil else { return 0 }
        var count = 0
        while removals.queueCount + markers.queueCount < Self.removalQueueMax,
            let entry = deadlines?.popDue(before: time, agingTime: agingTime)
        {
            if isRemoved(entry.sequence) { continue }
            var isHeld = entry.sequence >= floor
            if Mutant.floorIgnored.isOn { isHeld = false }
            if isHeld {
                deadlines?.hold(entry)
                continue
            }
            deadlines?.decide(entry)
            guard isLive(entry.sequence) else { continue }
            let row = MessageIndex.Row(sequence: entry.sequence, length: entry.length)
            if configuration.writesDeleteMarkers { markers.hold(row) } else { removals.add(row) }
            count += 1
        }
        if count > 0 { subjects.index?.goneFromWithin() }
        noteDeadlineMemory()
        return count
    }

    /// Tracks the TTLs in a chunk, if it contains the next untracked message.
    mutating func feedDeadlines(_ chunk: Chunk) {
        guard let next = deadlines?.next, chunk.header.kind == .messages,
            chunk.header.baseSequence <= next, next < chunk.header.nextSequence
        else { return }
        guard chunk.header.hasTimesToLive else {
            deadlines?.skip(to: chunk.header.nextSequence)
            return
        }
        chunk.forEachMessage(from: next) { message in
            deadlines?.feed(message)
            return true
        }
        deadlines?.skip(to: chunk.header.nextSequence)
        pruneDeadlines()
    }

    /// Forgets the TTLs of messages whose deletion is committed.
    mutating func pruneDeadlines() {
        guard deadlines != nil else { return }
        let (gone, first) = (removals.committed, committed.firstSequence)
        deadlines?.prune { $0 < first || gone.contains($0) }
        if deadlines?.timers.isExhausted == true, areDeadlinesComplete { dropDeadlines() }
        noteDeadlineMemory()
    }

    /// Forgets the open chunk's TTLs, and abandons the uncommitted expiries.
    mutating func discardDeadlines() {
        markers = MarkerChecks()
        if deadlines?.hasPoppedTimers == true { dropDeadlines() }
        guard let next = deadlines?.next else { return }
        if next > tail.nextSequence {
            deadlines?.truncate(from: tail.nextSequence)
        } else {
            deadlines?.abandonDeletions()
        }
        noteDeadlineMemory()
    }

    mutating func noteDeadlineMemory() {
        // A delay queue can read its timers again later, and leaves half of the budget to TTLs.
        if configuration.stream.isDelayQueue, deadlineBudget.used > deadlineBudget.limit / 2 {
            deadlines?.timers.shed()
        }
        let bytes = deadlines?.byteCount ?? 0
        deadlineBudget.change(by: bytes - deadlineBytes, in: configuration.account)
        deadlineBytes = bytes
    }

    mutating func dropDeadlines() {
        if deadlines != nil { timerEpoch = (timerEpoch.number + 1, openChunk.time) }
        deadlines = nil
        noteDeadlineMemory()
    }
}
