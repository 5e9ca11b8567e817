public import WiberBase

/// Erases message bodies from the disk (decision 15).
///
/// An entry that requests an erasure starts a new segment, so that the previous one can be
/// compacted.
///
/// Each segment records the last entry whose erasures it reflects. After a restart, only this
/// record proves an erasure.
///
/// Replaced segments and all current WAL files are overwritten with zeros before they are deleted
/// or reused.
extension LogStore {
    /// Flushes and syncs a group's entries through one that requests an erasure.
    ///
    /// - Returns: `true` once they are in synced segments, or if the replica was removed.
    public mutating func flushForErasure(_ group: GroupID, through entry: LogIndex) -> Bool {
        guard let slot = slots[group], groups[slot].removal == nil else { return true }
        guard !groups[slot].isImpaired else { return false }
        groups[slot].eraseThrough = max(groups[slot].eraseThrough, entry)
        guard groups[slot].synced < entry else { return true }
        flush(group)
        return false
    }

    /// Whether a segment is free of the bodies that the entries through `entry` erase.
    public func isErased(_ segment: SegmentSummary, through entry: LogIndex) -> Bool {
        segment.erasedThrough >= entry || segment.indices.lowerBound >= entry
    }

    /// The closed segments that contain sequences in `start..<end`.
    public func closedSegments(
        _ group: GroupID,
        from start: Sequence,
        to end: Sequence
    ) -> [SegmentSummary] {
        guard let slot = slots[group], !groups[slot].isImpaired, start < end else { return [] }
        let closed = groups[slot].closed
        var segmentIndex = partition(closed) { $0.trailer.nextSequence <= start }
        var found: [SegmentSummary] = []
        while segmentIndex < closed.count, closed[segmentIndex].trailer.baseSequence < end {
            found.append(SegmentSummary(closed[segmentIndex]))
            segmentIndex += 1
        }
        return found
    }

    // MARK: The write-ahead log

    /// Schedules all current write-ahead log files to be zeroed once they are no longer needed.
    public mutating func overwriteLog() { wal.markStale() }

    /// Whether any file that ``overwriteLog()`` scheduled has not been zeroed yet.
    public var isOverwritingLog: Bool { !wal.stale.isEmpty }

    // MARK: Overwriting

    /// Whether a segment file of the group waits to be zeroed.
    public func isOverwriting(_ group: GroupID) -> Bool {
        guard let slot = slots[group] else { return false }
        let directory = groups[slot].slot.directory(0) + "/"
        return overwrites.contains { $0.path.hasPrefix(directory) }
            || overwriting.contains { $0.hasPrefix(directory) }
    }

    /// Whether any file waits to be zeroed.
    public var hasOverwrites: Bool { !overwrites.isEmpty || !wal.stale.isEmpty }

    /// Sets the number of bytes that may be zeroed until the next call.
    public mutating func allowOverwriting(_ bytes: Int) { overwriteAllowance = bytes }

    /// The paths of those `segments` that may still contain erased messages.
    func unerased(_ segments: some Swift.Sequence<ClosedSegment>, of slot: Int) -> [String] {
        let through = groups[slot].eraseThrough
        return segments.filter { segment in
            segment.trailer.baseIndex < through && segment.trailer.erasedThrough < through
        }.map(\.path)
    }

    /// Deletes segment files, and first zeroes those that require it.
    ///
    /// The paths must never be reused, or the delayed overwrite could destroy a new file.
    mutating func remove(_ paths: [String]) {
        for path in paths {
            if overwriting.remove(path) != nil {
                overwrites.append(Overwrite(path: path, size: leaving.size(of: path)))
            } else {
                removals.append(path)
            }
        }
    }

    /// Deletes a group's files without zeroing them, because a new log may reuse their names.
    mutating func forgetOverwrites(_ slot: Int) {
        let directory = groups[slot].slot.directory(0) + "/"
        removals += overwrites.map(\.path).filter { $0.hasPrefix(directory) }
        overwrites.removeAll { $0.path.hasPrefix(directory) }
        overwriting = overwriting.filter { !$0.hasPrefix(directory) }
    }

    /// Takes the next range for the flush thread to zero.
    mutating func takeOverwrite() -> OverwriteStep? {
        if overwrites.allSatisfy({ $0.file == nil }), let file = wal.takeStale() {
            overwrites.append(Overwrite(file))
        }
        guard let next = overwrites.first, overwriteAllowance > 0 else { return nil }
        let count = min(next.range.count, Overwrite.pieceMax, overwriteAllowance)
        overwriteAllowance -= count
        let piece = next.range.lowerBound..<next.range.lowerBound + count
        let isLast = count == next.range.count
        var steps = [DiskStep.overwrite(path: next.path, range: piece)]
        if isLast, next.file != nil { steps.append(.sync(path: next.path)) }
        if isLast, next.file == nil {
            steps += [.syncIfThere(path: next.path), .remove(path: next.path)]
        }
        return OverwriteStep(steps: steps, path: next.path, byteCount: count, isLast: isLast)
    }

    mutating func noteOverwritten(_ step: OverwriteStep?) {
        guard let step else { return }
        counters.overwrittenBytes += UInt64(step.byteCount)
        if step.isLast { leaving.remove([step.path]) }
        guard let index = overwrites.firstIndex(where: { $0.path == step.path }) else { return }
        guard step.isLast else {
            let range = overwrites[index].range
            overwrites[index].range = range.lowerBound + step.byteCount..<range.upperBound
            return
        }
        if let file = overwrites.remove(at: index).file { wal.addClean(file) }
    }
}
