public import WiberBase

/// Retention at the head of the topic (docs/design/segments.md#log-trimming).
///
/// The leader decides message by message, from the sizes and timestamps of the oldest messages. A
/// message whose row is not loaded yet is deleted by a later chunk.
extension TopicState {
    /// The sequence whose chunk ``feedHead(_:)`` needs next, or `nil` if enough rows are loaded.
    ///
    /// The message may be uncommitted. Its chunk must then be fed no later than its commit.
    public var headNeeds: Sequence? {
        guard mayTrim, !isFullyPurged, head.unparkedCount < HeadCursor.rowsMax / 2 else {
            return nil
        }
        let next = headEnd
        return next < tail.nextSequence ? next : nil
    }

    /// Whether the leader has deletions in progress, because of a limit, a TTL or a purge.
    public var isBusy: Bool {
        removalQueueCount + markers.queueCount > 0
            || mayTrim && (purgeTarget > tail.firstSequence || headNeeds != nil)
    }

    /// The first retained message whose row is not loaded.
    private var headEnd: Sequence {
        removals.firstKept(from: head.end(from: tail.firstSequence))
    }

    /// Loads the sizes and timestamps from a chunk of this log.
    public mutating func feedHead(_ chunk: Chunk) {
        guard mayTrim, head.unparkedCount < HeadCursor.rowsMax else {
            return
        }
        head.drop(before: tail.firstSequence)
        head.feed(chunk, from: headEnd)
    }

    /// Builds a chunk that deletes messages or lets IDs expire, or returns `nil` if none is needed.
    ///
    /// - Precondition: The open chunk is empty.
    public mutating func trimChunk(
        group: GroupID,
        entry: EntryID,
        wall: Timestamp,
        expiry: Timestamp
    ) -> Chunk? {
        invariant(openChunk.isEmpty, "a trim beside \(openChunk.count) open messages")
        var header = header(group: group, entry: entry)
        let before = header.firstSequence
        expireBehindPermanent(expiry)
        let removals = takeRemovals(&header, most: ChunkHeader.removalsMax)
        trim(&header, next: tail.nextSequence, expiry: expiry)
        let keepsTime = configuration.importsMessages || tail.isFenced
        let time = keepsTime ? tail.lastTime : max(wall, tail.lastTime.next)
        // While retention is paused no ID expires, so each entry would cause another one.
        let areIDsDue = !limitsWait && ids.areDue(at: min(wall, time))
        guard header.firstSequence > before || !removals.isEmpty || areIDsDue else { return nil }
        header.kind = .trim
        header.baseTime = time
        header.removalCount = UInt16(removals.count)
        var bytes: [UInt8] = []
        for removal in removals { removal.encode(into: &bytes) }
        return Chunk.control(header, bytes: bytes)
    }

    /// Advances the header's first sequence as far as the limits and any purge require.
    ///
    /// `next` is the sequence after the chunk's last message.
    mutating func trim(_ header: inout ChunkHeader, next: Sequence, expiry: Timestamp) {
        skipRemoved(&header, next)
        guard mayTrim else { return }
        let hasArchive = !removals.archive.isEmpty
        if hasArchive { skipArchived(&header, next: next, expiry: expiry) }
        head.drop(before: header.firstSequence)
        if isFullyPurged, next == tail.nextSequence {
            // Everything is deleted, so no rows are needed.
            head.drop(before: next)
            header.firstSequence = next
            header.liveMessages = 0
            header.liveBytes = 0
            return
        }
        while header.liveMessages > 0, header.firstSequence < next,
            let row = head.first, row.sequence == header.firstSequence,
            isDue(row, header, expiry)
        {
            head.popFirst()
            header.firstSequence = row.sequence.next
            header.liveMessages -= 1
            header.liveBytes -= min(header.liveBytes, UInt64(row.length))
            guard skipRemoved(&header, next) || hasArchive else { continue }
            skipArchived(&header, next: next, expiry: expiry)
            head.drop(before: header.firstSequence)
        }
    }

    /// Advances the first sequence past removed messages.
    ///
    /// - Returns: Whether the first sequence changed.
    @discardableResult
    private func skipRemoved(_ header: inout ChunkHeader, _ next: Sequence) -> Bool {
        guard removals.isTaken(header.firstSequence) else { return false }
        header.firstSequence = min(next, removals.firstKept(from: header.firstSequence))
        return true
    }

    /// Whether a purge deletes every message in the log.
    private var isFullyPurged: Bool {
        purgeTarget >= tail.nextSequence && tail.firstSequence < tail.nextSequence
            && floor >= tail.nextSequence
    }

    /// Whether the oldest message must be deleted; one that is exactly `max_age` old is kept.
    private func isDue(_ row: HeadCursor.Row, _ header: ChunkHeader, _ expiry: Timestamp) -> Bool {
        guard row.sequence < floor else { return false }
        if row.sequence < purgeTarget { return true }
        guard !limitsWait else { return false }
        let retention = configuration.retention
        if let most = retention.maxMessages, header.liveMessages > most { return true }
        let bytes = configuration.stream.size(
            messages: header.liveMessages,
            bodies: header.liveBytes
        )
        if let most = retention.maxBytes, bytes > most { return true }
        return isAged(row, expiry) && isPermanent(row.sequence) == false
    }

    private func isAged(_ row: HeadCursor.Row, _ expiry: Timestamp) -> Bool {
        row.time < configuration.retention.expiredBefore(at: expiry)
            && (!configuration.writesDeleteMarkers || row.sequence < markers.agedBefore)
    }

    /// Whether a message is exempt from `max_age`; `nil` until its TTL is loaded.
    func isPermanent(_ sequence: Sequence) -> Bool? {
        configuration.allowsTimeToLive ? deadlines.isPermanent(sequence) : false
    }

    /// Queues the removal of the messages beyond `max_age` that follow a permanent one.
    mutating func expireBehindPermanent(_ expiry: Timestamp) {
        let permanentCount = deadlines.permanentCount
        guard permanentCount + head.parkedCount > 0, !limitsWait else { return }
        if HeldRemovals.mustWait(in: self) { return }
        head.drop(before: tail.firstSequence)
        while let row = head.firstUnparked, row.sequence < min(floor, tail.nextSequence),
            isAged(row, expiry), removals.queueCount < Self.removalQueueMax,
            let isPermanent = isPermanent(row.sequence), isPermanent || head.parkedCount > 0
        {
            head.pass(isKept: isPermanent)
            if !isPermanent { remove(row.sequence, length: row.length) }
        }
        guard head.parkedCount > 2 * permanentCount + 1_024 else { return }
        let (gone, first) = (removals.committed, committed.firstSequence)
        head.pruneParked { $0 >= first && !gone.contains($0) }
    }
}
