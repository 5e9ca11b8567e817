public import WiberBase

/// Compacts segments to free the space of erased bodies, to compress them, or to repair a compacted
/// segment.
///
/// One compaction runs at a time. The caller reads the entries from the old file or from another
/// replica, strips the deleted bodies and passes the entries in. The flush thread writes them
/// incrementally.
extension LogStore {
    /// The first closed segment after `index`, if it is synced and the group is in service.
    public func closedSegment(_ group: GroupID, after index: LogIndex) -> SegmentSummary? {
        guard let slot = slots[group], !groups[slot].isImpaired else { return nil }
        let closed = groups[slot].closed
        let position = partition(closed) { $0.trailer.baseIndex <= index }
        guard position < closed.count, closed[position].trailer.lastIndex < groups[slot].synced
        else { return nil }
        return SegmentSummary(closed[position])
    }

    /// The closed segment that contains `index`, if it is synced and the group is in service.
    public func closedSegment(_ group: GroupID, holding index: LogIndex) -> SegmentSummary? {
        guard let slot = slots[group] else { return nil }
        let position = partition(groups[slot].closed) { $0.trailer.lastIndex < index }
        guard position < groups[slot].closed.count else { return nil }
        return closedSegment(group, after: groups[slot].closed[position].trailer.baseIndex.previous)
    }

    /// Whether a compaction is in progress.
    public var isCompacting: Bool { compaction != nil }

    /// Starts to compact a closed segment, and cancels any other compaction.
    ///
    /// - Parameters:
    ///   - group: The group that owns the segment.
    ///   - path: The segment's file.
    ///   - erasedThrough: The last entry whose erasures the caller applies.
    ///   - isCompressed: Whether the new file is compressed.
    /// - Returns: `false` if the group is not in service or has no such synced segment.
    public mutating func beginCompaction(
        _ group: GroupID,
        _ path: String,
        erasedThrough: LogIndex = .zero,
        isCompressed: Bool = false
    ) -> Bool {
        cancelCompaction()
        guard let slot = slots[group], !groups[slot].isImpaired,
            let source = groups[slot].closed.first(where: { $0.path == path }),
            source.trailer.lastIndex < groups[slot].synced, group != .meta
        else { return false }
        let blocks = isCompressed ? BlockWriter(blockLength: options.blockLength) : nil
        compaction = SegmentCompaction(slot, source, blocks, erasedThrough: erasedThrough)
        return true
    }

    /// Plans the compaction's next read, or returns `nil` if it needs no entries now.
    public func compactionPlan(byteBudget: Int) -> ReadPlan? {
        guard let compaction, compaction.closed == nil, compaction.steps.isEmpty,
            isCurrent(compaction),
            var plan = plan(
                groups[compaction.slot].id,
                from: compaction.next,
                byteBudget: byteBudget
            )
        else { return nil }
        plan.isForCompaction = true
        return plan
    }

    /// The index of the next entry that the compaction needs, if any.
    public var compactionNext: LogIndex? {
        compaction.flatMap { $0.closed == nil && isCurrent($0) ? $0.next : nil }
    }

    /// Adds the segment's next entries to the compaction, and skips entries outside its range.
    ///
    /// - Parameter chunks: Verified entries, in the form in which they will be written.
    /// - Returns: The number of entries taken, or 0 if they do not belong to this log.
    public mutating func appendCompacted(_ chunks: [Chunk]) -> Int {
        guard var work = compaction, work.closed == nil, isCurrent(work) else { return 0 }
        let log = groups[work.slot]
        var count = 0
        for chunk in chunks where chunk.header.index == work.next {
            let header = chunk.header
            guard header.group == log.id, header.term == log.term(at: header.index) else { break }
            if work.segment == nil {
                guard header.previousChecksum == work.source.header.previousChecksum,
                    work.begin(directory: log.directory)
                else { break }
            } else if work.segment?.last?.checksum != header.previousChecksum {
                break
            }
            work.add(chunk, sparseInterval: options.sparseInterval)
            count += 1
            guard work.next <= work.source.trailer.lastIndex else {
                work.close(directory: log.directory)
                break
            }
        }
        if let closed = work.closed, !closed.trailer.isCompacted(from: work.source.trailer) {
            cancelCompaction()
            return 0
        }
        compaction = work
        return count
    }

    /// Cancels the compaction and deletes its unfinished file.
    public mutating func cancelCompaction() {
        guard let work = compaction else { return }
        compaction = nil
        guard let path = work.unfinishedPath else { return }
        removals.append(path)
        leaving.add(path, work.byteCount)
    }

    /// Whether the file that a read was planned for is still part of the log.
    public func isCurrent(_ plan: ReadPlan) -> Bool {
        guard let slot = slots[plan.group], groups[slot].recovery == nil else { return true }
        return groups[slot].active?.path == plan.path
            || groups[slot].closed.contains { $0.path == plan.path }
    }

    /// Plans the same read again, after compaction has replaced its file.
    public func renewed(_ plan: ReadPlan) -> ReadPlan? {
        guard let slot = slots[plan.group], !groups[slot].isImpaired else { return nil }
        let log = groups[slot]
        var renewed: ReadPlan?
        switch plan.start {
        case .index(let index):
            renewed = self.plan(plan.group, from: index, byteBudget: plan.byteBudget)
        case .sequence(let sequence):
            let location = index(plan.group, of: sequence, byteBudget: plan.byteBudget)
            if case .segment(let found) = location { renewed = found }
        case .time(let time):
            let location = index(plan.group, at: time, byteBudget: plan.byteBudget)
            if case .segment(let found) = location { renewed = found }
        }
        renewed?.adoptPurpose(of: plan)
        if plan.frame != nil,
            let position = log.closed.firstIndex(where: { $0.path == renewed?.path })
        {
            renewed?.frame = SegmentFrame(header: log.closed[position].header)
        }
        return renewed
    }

    private func isCurrent(_ work: SegmentCompaction) -> Bool {
        !groups[work.slot].isImpaired
            && groups[work.slot].closed.contains { $0.path == work.source.path }
    }

    // MARK: Jobs

    /// Takes the compaction's pending writes for the flush thread.
    mutating func takeCompactionStep() -> (steps: [DiskStep], step: CompactionStep?) {
        guard let work = compaction, !work.steps.isEmpty, let path = work.unfinishedPath else {
            return ([], nil)
        }
        compaction?.steps = []
        let step = CompactionStep(
            slot: work.slot,
            source: work.source,
            closed: work.closed,
            path: work.closed?.path ?? path
        )
        return (work.steps, step)
    }

    /// Records a flush's part of a compaction, and swaps in the new segment after the last part.
    mutating func noteCompacted(_ step: CompactionStep?) {
        guard let step else { return }
        guard compaction?.source.path == step.source.path else {
            if let closed = step.closed { leaving.add([closed]) }
            return removals.append(step.path)  // The compaction was cancelled meanwhile.
        }
        guard let closed = step.closed else { return }
        compaction = nil
        guard !groups[step.slot].isImpaired,
            let index = groups[step.slot].closed.firstIndex(where: { $0.path == step.source.path })
        else {
            leaving.add([closed])
            return removals.append(closed.path)
        }
        groups[step.slot].closed[index] = closed
        leaving.add([step.source])
        dirtyFiles.remove(step.source.path)
        if groups[step.slot].eraseThrough > .zero { overwriting.insert(step.source.path) }
        remove([step.source.path])
        counters.compactions += 1
        let freed = step.source.size - closed.size
        counters.compactedBytes += UInt64(closed.size)
        counters.freedBytes += UInt64(max(0, freed))
    }
}

extension SegmentTrailer {
    /// Whether this segment has the same entries as `old`.
    fileprivate func isCompacted(from old: SegmentTrailer) -> Bool {
        baseIndex == old.baseIndex && last == old.last && lastChecksum == old.lastChecksum
            && baseSequence == old.baseSequence && nextSequence == old.nextSequence
            && removalCount == old.removalCount && firstTime == old.firstTime
            && lastTime == old.lastTime
    }
}
