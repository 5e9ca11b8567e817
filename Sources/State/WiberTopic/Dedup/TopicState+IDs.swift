public import WiberBase

/// The message IDs in the deduplication window (decision 57).
///
/// The topic holds the newest IDs. Its owner moves older ones to disk, and passes what it finds
/// there to ``admit(_:digest:earlier:wall:conditions:)``.
extension TopicState {
    /// The number of message IDs in the window, in memory and on disk.
    public var idCount: Int { dedup.count + spilledIDs.count }

    /// The log index of the oldest ID in the window, whose segment a new replica still needs.
    public var oldestIDIndex: LogIndex? { spilledIDs.firstIndex ?? dedup.first?.index }

    /// The first sequence whose message may have an ID in the window.
    public var oldestIDSequence: Sequence? { spilledIDs.firstSequence ?? dedup.first?.sequence }

    /// The time from which on all IDs are in memory.
    public var recentIDsSince: Timestamp { dedup.since }

    /// Whether the topic may add IDs, or must wait until some have moved to disk.
    public var hasSpaceForIDs: Bool { dedup.hasSpace }

    /// Whether a message in `start..<end` may have an ID in the window.
    public func remembersIDs(from start: Sequence, to end: Sequence) -> Bool {
        dedup.remembers(from: start, to: end) || spilledIDs.remembers(from: start, to: end)
    }

    /// Speeds up the admission of a message with this digest, if that follows soon.
    public func prefetch(_ digest: Digest128) { dedup.prefetch(digest) }

    /// The number of IDs in memory whose messages are in the log up to `index`.
    public func recentIDCount(through index: LogIndex) -> Int { dedup.count(through: index) }

    /// The oldest `count` IDs in memory, in log order.
    ///
    /// - Precondition: There are that many.
    public func oldestIDs(_ count: Int) -> [ArraySlice<IDRecord>] { dedup.oldest(count) }

    /// Frees the IDs through the time `last`, for which the owner is responsible from now on.
    ///
    /// - Parameters:
    ///   - last: A time in the committed log.
    ///   - spans: The summaries of all IDs on disk, in log order.
    ///   - isIncomplete: Whether the summaries lack IDs that have yet to be read from the log.
    public mutating func didSpillIDs(through last: Timestamp, _ spans: [IDSpan], isIncomplete: Bool)
    {
        dedup.removeEntries(before: last.next)
        spilledIDs = SpilledIDs(spans, isIncomplete: isIncomplete)
        spilledIDs.expire(before: idsExpiredBefore)
    }

    /// The oldest timestamp that is still inside the deduplication window at `time`.
    func windowStart(_ time: Timestamp) -> Timestamp {
        let window = configuration.dedupWindow
        return time.rawValue > window ? Timestamp(time.rawValue - window) : .zero
    }

    /// Frees the IDs that are outside the window by committed log time.
    mutating func expireIDs() {
        idsExpiredBefore = max(idsExpiredBefore, windowStart(committed.lastTime))
        dedup.removeEntries(before: idsExpiredBefore)
        spilledIDs.expire(before: idsExpiredBefore)
    }

    mutating func rememberIDs(_ chunk: Chunk, _ digester: Digester) {
        // A chunk that this leader finished had its IDs recorded at admission.
        guard dedup.last?.index ?? .zero < chunk.header.index else { return }
        let key = configuration.dedupKey
        // Each record is inserted one step late, when its part of the table is in the cache.
        var waiting: IDRecord?
        key.forEachRecord(in: chunk, since: dedup.since, digester) { record in
            dedup.prefetch(record.digest)
            if let waiting { dedup.insert(waiting) }
            waiting = record
        }
        if let waiting { dedup.insert(waiting) }
    }

    /// Whether an idle topic needs an entry that advances log time, so that its last ID expires.
    func areIDsDue(_ time: Timestamp) -> Bool {
        // While retention is paused no ID expires, so each entry would cause another one.
        guard let last = dedup.last?.time ?? spilledIDs.lastTime, !limitsWait else { return false }
        return last < windowStart(time)
    }
}

extension TopicConfiguration.DedupKey {
    /// A message's deduplication key, or `nil` if it is not deduplicated.
    public func digest(of body: MessageBody, _ digester: Digester) -> Digest128? {
        guard self != .none else { return nil }
        if body.isRemnant, let digest = body.internalID {
            return Digest128(
                high: UInt64(littleEndian: digest.loadUnaligned(as: UInt64.self)),
                low: UInt64(littleEndian: digest.loadUnaligned(fromByteOffset: 8, as: UInt64.self))
            )
        }
        guard let own = body.internalID.map(digester) else {
            return self == .id ? body.id.map(digester) : digester(body.payload)
        }
        // No client can find an ID or a payload whose digest is the complement of another.
        return Digest128(high: ~own.high, low: ~own.low)
    }

    /// Calls `visit` for each deduplicated message of a chunk, from the time `start` on.
    public func forEachRecord(
        in chunk: Chunk,
        since start: Timestamp,
        _ digester: Digester,
        _ visit: (IDRecord) -> Void
    ) {
        guard self == .content || self == .id && chunk.header.hasIDs else { return }
        let index = chunk.header.index
        chunk.forEachMessage(since: start) { message in
            if let digest = digest(of: message.body, digester) {
                let (sequence, time) = (message.sequence, message.time)
                visit(IDRecord(digest: digest, sequence: sequence, time: time, index: index))
            }
            return true
        }
    }
}
