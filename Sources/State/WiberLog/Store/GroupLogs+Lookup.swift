public import WiberBase

/// The location of a message in a group's log.
public enum MessageLocation: Sendable {
    /// In memory, in the chunk at this index.
    case memory(LogIndex)
    /// In a segment that this plan reads.
    case segment(ReadPlan)
    /// After the last message.
    case beyondEnd
    /// Before the first message that is still stored.
    case belowStart(first: Sequence)
}

extension GroupLogs {
    /// The entry at `index`, if it is in memory.
    public func chunk(_ group: GroupID, at index: LogIndex) -> Chunk? {
        slots[group].flatMap { groups[$0].entry(at: index)?.chunk }
    }

    /// The last entry's header, or `nil` if the log is empty.
    public func lastHeader(_ group: GroupID) -> ChunkHeader? {
        slots[group].flatMap { groups[$0].lastHeader }
    }

    /// The header at `index`, if the entry is in memory or directly precedes those that are.
    public func header(_ group: GroupID, at index: LogIndex) -> ChunkHeader? {
        slots[group].flatMap { groups[$0].header(at: index) }
    }

    /// The first retained entry's index, or `nil` if the log is empty.
    public func firstIndex(_ group: GroupID) -> LogIndex? {
        guard let slot = slots[group], !groups[slot].isEmpty else { return nil }
        return groups[slot].firstIndex
    }

    /// An index from `index` on that no entry with message deletions precedes.
    ///
    /// The result is exact only in memory. It is `nil` if there are no such entries.
    public func firstRemovals(_ group: GroupID, from index: LogIndex) -> LogIndex? {
        guard let slot = slots[group] else { return nil }
        let closed = groups[slot].closed.first {
            $0.trailer.lastIndex >= index && $0.trailer.removalCount > 0
        }
        if let closed { return max(index, closed.trailer.baseIndex) }
        if let active = groups[slot].active, active.removalCount > 0,
            active.last?.index ?? .zero >= index
        {
            return max(index, active.header.baseIndex)
        }
        let (entries, first) = (groups[slot].entries, groups[slot].firstInMemory)
        var position = index > first ? Int(clamping: index.rawValue - first.rawValue) : 0
        while position < entries.count {
            let header = entries[position].chunk.header
            if header.deletionCount > 0 { return header.index }
            position += 1
        }
        return nil
    }

    /// The first index of the segment that contains `index`, or of the entries after all segments.
    public func segmentStart(_ group: GroupID, containing index: LogIndex) -> LogIndex? {
        guard let slot = slots[group], !groups[slot].isEmpty else { return nil }
        let log = groups[slot]
        guard index <= log.flushed else { return max(log.firstIndex, log.flushed.next) }
        let position = partition(log.closed) { $0.trailer.lastIndex < index }
        let start =
            position < log.closed.count
            ? log.closed[position].trailer.baseIndex : log.active?.header.baseIndex
        return start ?? log.firstIndex
    }

    /// The first index and the eventual size of the segment that takes new entries, if it exists.
    public func openSegment(_ group: GroupID) -> (start: LogIndex, bytes: Int)? {
        guard let slot = slots[group], let active = groups[slot].active else { return nil }
        return (active.header.baseIndex, active.end + groups[slot].unflushedBytes)
    }

    /// The first sequence that a group's newest segment can have; `nil` if it has none.
    public func openSequence(_ group: GroupID) -> Sequence? {
        slots[group].flatMap { groups[$0].active?.header.baseSequence }
    }

    /// The size at which a segment is closed, in bytes.
    public var segmentSize: Int { options.segmentSize }

    /// The last entry of a group that is synced in a segment, and so is replayed at every start.
    public func syncedIndex(_ group: GroupID) -> LogIndex {
        slots[group].map { min(groups[$0].synced, groups[$0].hard.segmentEnd) } ?? .zero
    }

    /// The last entry's index, or `nil` if the log is empty.
    public func lastIndex(_ group: GroupID) -> LogIndex? {
        guard let slot = slots[group], !groups[slot].isEmpty else { return nil }
        return groups[slot].last.index
    }

    /// The first entry of each term in the log, in order.
    public func termRuns(_ group: GroupID) -> [EntryID] {
        slots[group].map { groups[$0].runs } ?? []
    }

    /// The term at `index`, or `nil` unless the entry is in the log or directly precedes it.
    public func term(_ group: GroupID, at index: LogIndex) -> Term? {
        slots[group].flatMap { groups[$0].term(at: index) }
    }

    /// The lowest index from which all entries are in memory.
    public func firstIndexInMemory(_ group: GroupID) -> LogIndex {
        slots[group].map { groups[$0].firstInMemory } ?? LogIndex(1)
    }

    /// Plans a read from `index` on, or returns `nil` if that entry is not in a segment.
    public func plan(_ group: GroupID, from index: LogIndex, byteBudget: Int) -> ReadPlan? {
        guard let slot = slots[group] else { return nil }
        let log = groups[slot]
        if log.recovery != nil {
            return index <= log.base.index ? unlistedPlan(log, from: index, byteBudget) : nil
        }
        guard index > log.base.index, index <= log.flushed else { return nil }
        let segmentIndex = partition(log.closed) { $0.trailer.lastIndex < index }
        return plan(log, segment: segmentIndex, .index(index), byteBudget)
    }

    /// The last index and approximate bytes of the closed segments, if any start from `index` on.
    public func closedSpan(
        _ group: GroupID,
        from index: LogIndex
    ) -> (through: LogIndex, bytes: UInt64)? {
        guard let slot = slots[group], groups[slot].recovery == nil,
            let last = groups[slot].closed.last?.trailer, last.baseIndex >= index
        else { return nil }
        let first = partition(groups[slot].closed) { $0.trailer.lastIndex < index }
        let bytes = groups[slot].closed[first...].reduce(UInt64(0)) {
            $0 &+ UInt64($1.trailer.fileSize)
        }
        return (last.lastIndex, bytes)
    }

    /// Estimates the size of the retained entries after `start` up to `end`, without a disk read.
    ///
    /// The entries of one segment count as equally large, and so do the unflushed ones.
    public func estimatedBytes(
        _ group: GroupID,
        after start: LogIndex,
        through end: LogIndex
    ) -> Int {
        guard start < end, let slot = slots[group] else { return 0 }
        func share(of bytes: Int, from first: LogIndex, through last: LogIndex) -> Int {
            let (low, high) = (max(first, start.next), min(last, end))
            guard low <= high else { return 0 }
            let count = Double(high.rawValue - low.rawValue) + 1
            return Int(Double(bytes) * count / (Double(last.rawValue - first.rawValue) + 1))
        }
        let log = groups[slot]
        var bytes = share(of: log.unflushedBytes, from: log.flushed.next, through: log.last.index)
        if let active = log.active {
            bytes += share(of: active.end, from: active.header.baseIndex, through: log.flushed)
        }
        for segment in log.closed[partition(log.closed) { $0.trailer.lastIndex <= start }...] {
            let trailer = segment.trailer
            guard trailer.baseIndex <= end else { break }
            bytes += share(
                of: trailer.fileSize,
                from: trailer.baseIndex,
                through: trailer.lastIndex
            )
        }
        return bytes
    }

    /// Locates the message with `sequence`, in memory or in a segment.
    public func index(
        _ group: GroupID,
        of sequence: Sequence,
        byteBudget: Int = 1 << 20
    ) -> MessageLocation {
        guard let slot = slots[group] else { return .beyondEnd }
        if let index = groups[slot].indexInMemory(of: sequence) { return .memory(index) }
        guard let last = groups[slot].lastHeader, sequence < last.nextSequence else {
            return .beyondEnd
        }
        let log = groups[slot]
        let base = log.closed.first?.trailer.baseSequence ?? log.active?.header.baseSequence
        guard let base, sequence >= base else {
            let inMemory = log.entries.first?.chunk.header.baseSequence
            return .belowStart(first: base ?? inMemory ?? last.nextSequence)
        }
        let segmentIndex = partition(log.closed) { $0.trailer.nextSequence <= sequence }
        // A restore may have left a gap between the segments and the first entry in memory.
        let isInGap =
            segmentIndex == log.closed.count && log.active?.last?.nextSequence ?? .zero <= sequence
        guard !isInGap, let plan = plan(log, segment: segmentIndex, .sequence(sequence), byteBudget)
        else {
            return log.entries.isEmpty ? .beyondEnd : .memory(log.firstInMemory)
        }
        return .segment(plan)
    }

    /// Locates a chunk at or before the first message whose timestamp is at least `time`.
    public func index(
        _ group: GroupID,
        at time: Timestamp,
        byteBudget: Int = 1 << 20
    ) -> MessageLocation {
        guard let slot = slots[group] else { return .beyondEnd }
        let log = groups[slot]
        guard log.lastHeader != nil else { return .beyondEnd }
        if let first = log.entries.first?.chunk.header,
            time > first.baseTime || log.firstInMemory == log.firstIndex
        {
            let after = log.indexInMemory { $0.header.baseTime < time }
            return .memory(max(log.firstInMemory, after.previous))
        }
        let after = partition(log.closed) { $0.trailer.firstTime < time }
        let last = log.active?.tables.sparse.first.map { $0.time < time } ?? false
        let segmentIndex = last ? log.closed.count : max(0, after - 1)
        guard let plan = plan(log, segment: segmentIndex, .time(time), byteBudget) else {
            return log.entries.isEmpty ? .beyondEnd : .memory(log.firstInMemory)
        }
        return .segment(plan)
    }

    /// An index at or before the first entry that begins at or after `time`, without a disk read.
    ///
    /// The result is at most one segment early. It is `nil` if the log is empty.
    public func firstIndex(_ group: GroupID, since time: Timestamp) -> LogIndex? {
        guard let slot = slots[group], !groups[slot].isEmpty else { return nil }
        let log = groups[slot]
        if let first = log.entries.first?.chunk.header, time > first.baseTime {
            return max(log.firstInMemory, log.indexInMemory { $0.header.baseTime < time }.previous)
        }
        if let rows = log.active?.tables.sparse, let first = rows.first, time > first.time {
            return rows.last { $0.time < time }?.index
        }
        let after = partition(log.closed) { $0.trailer.firstTime < time }
        return after == 0 ? log.firstIndex : log.closed[after - 1].trailer.baseIndex
    }

    private func plan(
        _ log: GroupLog,
        segment segmentIndex: Int,
        _ start: ReadPlan.Start,
        _ byteBudget: Int
    ) -> ReadPlan? {
        if segmentIndex < log.closed.count {
            let segment = log.closed[segmentIndex]
            return ReadPlan(
                path: segment.path,
                group: log.id,
                start: start,
                byteBudget: byteBudget,
                position: nil,
                trailer: segment.trailer,
                end: Int(segment.trailer.chunksEnd),
                sparseInterval: options.sparseInterval,
                header: segment.header
            )
        }
        guard let active = log.active, active.last != nil else { return nil }
        let row = ReadPlan.row(of: start, in: active.tables.sparse)
        var plan = ReadPlan(
            path: active.path,
            group: log.id,
            start: start,
            byteBudget: byteBudget,
            position: row.map { ChunkPosition($0, active.header.spacing) }
                ?? ChunkPosition(active.header),
            trailer: nil,
            end: active.end,
            sparseInterval: options.sparseInterval
        )
        // A read from the start of the file also verifies and repairs the segment header.
        if row == nil { plan.frame = SegmentFrame(header: active.header) }
        return plan
    }

    func partition(
        _ segments: [ClosedSegment],
        before: (ClosedSegment) -> Bool
    ) -> Int {
        var low = 0
        var high = segments.count
        while low < high {
            let middle = (low + high) / 2
            if before(segments[middle]) { low = middle + 1 } else { high = middle }
        }
        return low
    }
}
