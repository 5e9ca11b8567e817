public import WiberBase

/// The scrubber's check of a segment's header and footer.
struct SegmentFrame: Sendable {
    /// The expected header.
    var header: SegmentHeader

    /// - Throws: ``LogError/damaged(_:)`` with a repair action for a changed header or footer.
    func check(
        _ reader: inout SegmentReader,
        of group: GroupID,
        _ trailer: SegmentTrailer?,
        sparseInterval: Int
    ) throws(LogError) {
        do throws(LogError) {
            let found = try reader.header()
            guard found == header else {
                throw .damaged([
                    Damage(path: reader.path, offset: 0, what: "the segment header has changed")
                ]
                )
            }
        } catch {
            guard let repairAction = reader.repairAction(of: group, at: 0, with: header.encode())
            else {
                throw error
            }
            throw error.cured(by: repairAction, path: reader.path, offset: 0)
        }
        guard let trailer else { return }
        var isIntact = false
        if let found = try reader.trailer(), found == trailer {
            do throws(LogError) {
                _ = try reader.tables(trailer)
                isIntact = true
            } catch {}  // The rebuild reports the damage.
        }
        if !isIntact {
            throw try FooterRebuild(trailer, header, sparseInterval: sparseInterval).run(&reader)
        }
    }
}

extension LogStore {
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
}
