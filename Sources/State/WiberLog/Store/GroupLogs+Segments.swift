public import WiberBase

/// Describes closed segments, for retention, compaction and snapshots.
extension GroupLogs {
    /// The first closed segment after `index`, if it is synced and the group is in service.
    public func closedSegment(_ group: GroupID, after index: LogIndex) -> SegmentSummary? {
        guard let slot = slots[group], !groups[slot].isImpaired else { return nil }
        let closed = groups[slot].closed
        let position = partition(closed) { $0.trailer.baseIndex <= index }
        guard position < closed.count, closed[position].trailer.lastIndex < groups[slot].synced
        else { return nil }
        return SegmentSummary(closed[position])
    }

    /// Whether a group has a closed segment, even one that is not synced yet.
    public func hasClosedSegment(_ group: GroupID) -> Bool {
        slots[group].map { !groups[$0].closed.isEmpty } ?? false
    }

    /// The closed segment that contains `index`, if it is synced and the group is in service.
    public func closedSegment(_ group: GroupID, holding index: LogIndex) -> SegmentSummary? {
        guard let slot = slots[group] else { return nil }
        let position = partition(groups[slot].closed) { $0.trailer.lastIndex < index }
        guard position < groups[slot].closed.count else { return nil }
        return closedSegment(group, after: groups[slot].closed[position].trailer.baseIndex.previous)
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

    /// The paths of those `segments` that may still contain erased messages.
    func unerased(_ segments: some Swift.Sequence<ClosedSegment>, of slot: LogSlot) -> [String] {
        let through = groups[slot].eraseThrough
        return segments.filter { segment in
            segment.trailer.baseIndex < through && segment.trailer.erasedThrough < through
        }.map(\.path)
    }

    /// Plans a scrub from `index` on, or returns `nil` if that entry is not in a segment.
    ///
    /// At a segment's first entry, the plan also verifies the header and the footer.
    public func scrubPlan(_ group: GroupID, from index: LogIndex, byteBudget: Int) -> ReadPlan? {
        guard let slot = slots[group], groups[slot].recovery == nil,
            var plan = plan(group, from: index, byteBudget: byteBudget)
        else { return nil }
        let log = groups[slot]
        if let active = log.active, active.path == plan.path {
            if index == active.header.baseIndex { plan.frame = SegmentFrame(header: active.header) }
        } else if let segmentIndex = log.closed.firstIndex(where: { $0.path == plan.path }),
            log.closed[segmentIndex].trailer.baseIndex == index
        {
            plan.frame = SegmentFrame(header: log.closed[segmentIndex].header)
        }
        return plan
    }

    /// The first index of the next segment after `index`, or `nil` if there is none.
    public func nextSegment(_ group: GroupID, after index: LogIndex) -> LogIndex? {
        guard let slot = slots[group] else { return nil }
        let bases = groups[slot].closed.map(\.trailer.baseIndex)
        if let next = bases.first(where: { $0 > index }) { return next }
        guard let active = groups[slot].active?.header.baseIndex, active > index else { return nil }
        return active
    }

    /// Plans the read of a snapshot's entry, which is the log's first unless `index` is given.
    ///
    /// - Returns: `nil` if the entry is not in a segment, or if the default is an untrimmed start.
    public func snapshotPlan(_ group: GroupID, from index: LogIndex? = nil) -> ReadPlan? {
        guard let slot = slots[group], !groups[slot].isImpaired,
            groups[slot].base.index > .zero
                || index != nil
        else { return nil }
        return plan(group, from: index ?? groups[slot].firstIndex, byteBudget: 1)
    }

    /// A snapshot for another replica that starts at the entry `first`.
    ///
    /// - Returns: `nil` if the entry is not in a segment, or the configuration before it is
    ///   unknown.
    public func snapshot(_ group: GroupID, from first: Chunk) -> LogSnapshot? {
        guard let slot = slots[group], !groups[slot].isImpaired else { return nil }
        let index = first.header.index
        guard let term = groups[slot].term(at: index.previous),
            groups[slot].term(at: index) == first.header.term, index > LogIndex(1),
            var header = groups[slot].header(holding: index)
        else { return nil }
        header.baseIndex = index
        header.baseSequence = first.header.baseSequence
        header.previousTerm = term
        header.previousChecksum = first.header.previousChecksum
        header.generation = 0
        header.isCompressed = false
        return LogSnapshot(first: first, header)
    }
}
