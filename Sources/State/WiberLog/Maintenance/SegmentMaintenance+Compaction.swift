public import WiberBase

/// Compacts segments to free the space of erased bodies, to compress them, or to repair a compacted
/// segment.
///
/// One compaction runs at a time. The caller reads the entries from the old file or from another
/// replica, strips the deleted bodies and passes the entries in. The flush thread writes them
/// incrementally.
extension SegmentMaintenance {
    /// Whether a compaction is in progress.
    public var isCompacting: Bool { segments.compaction != nil }

    /// Starts to compact a closed segment, and cancels any other compaction.
    ///
    /// - Parameters:
    ///   - group: The group that owns the segment.
    ///   - path: The segment's file.
    ///   - erasedThrough: The last entry whose erasures the caller applies.
    ///   - isCompressed: Whether the new file is compressed.
    /// - Returns: `false` if the group is not in service or has no such synced segment.
    public func beginCompaction(
        _ group: GroupID,
        _ path: String,
        erasedThrough: LogIndex = .zero,
        isCompressed: Bool = false
    ) -> Bool {
        segments.cancelCompaction()
        guard let slot = logs.slots[group], !logs.groups[slot].isImpaired,
            let source = logs.groups[slot].closed.first(where: { $0.path == path }),
            source.trailer.lastIndex < logs.groups[slot].synced, group != .meta
        else { return false }
        let blocks = isCompressed ? BlockWriter(blockLength: logs.options.blockLength) : nil
        segments.compaction = SegmentCompaction(slot, source, blocks, erasedThrough: erasedThrough)
        return true
    }

    /// Plans the compaction's next read, or returns `nil` if it needs no entries now.
    public func compactionPlan(byteBudget: Int) -> ReadPlan? {
        guard let compaction = segments.compaction, compaction.closed == nil,
            compaction.steps.isEmpty, !compaction.hasBacklog,
            isCurrent(compaction),
            var plan = logs.plan(
                logs.groups[compaction.slot].id,
                from: compaction.next,
                byteBudget: byteBudget
            )
        else { return nil }
        plan.isForCompaction = true
        return plan
    }

    /// The index of the next entry that the compaction needs, if any.
    public var compactionNext: LogIndex? {
        segments.compaction.flatMap { !$0.hasAllEntries && isCurrent($0) ? $0.next : nil }
    }

    /// Adds the segment's next entries to the compaction, and skips entries outside its range.
    ///
    /// - Parameter chunks: Verified entries, in the form in which they will be written.
    /// - Returns: The number of entries taken, or 0 if they do not belong to this log.
    public func appendCompacted(_ chunks: [Chunk]) -> Int {
        guard var work = segments.compaction, !work.hasAllEntries, isCurrent(work) else { return 0 }
        let log = logs.groups[work.slot]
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
            work.add(chunk, sparseInterval: logs.options.sparseInterval)
            count += 1
            if work.hasAllEntries { break }
        }
        if work.hasAllEntries, let (_, trailer) = work.segment?.footer(),
            !trailer.isCompacted(from: work.source.trailer)
        {
            segments.cancelCompaction()
            return 0
        }
        work.close(directory: log.directory)
        segments.compaction = work
        return count
    }

    /// Cancels the compaction and deletes its unfinished file.
    public func cancelCompaction() { segments.cancelCompaction() }

    private func isCurrent(_ work: SegmentCompaction) -> Bool {
        !logs.groups[work.slot].isImpaired
            && logs.groups[work.slot].closed.contains { $0.path == work.source.path }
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
