public import WiberBase

/// Reads from the subject summary of a closed segment, instead of the segment itself.
extension ReadPlan {
    var summary: SubjectSummary? { trailer.map { SubjectSummary(segment: path, trailer: $0) } }

    /// The first index of the planned segment if it is closed, and may thus have a summary.
    ///
    /// For an object in the archive, it is an index that tells the object from the others.
    public var closedSegmentStart: LogIndex? { trailer?.baseIndex ?? archived?.range.asOf }

    /// A plan that reads the ``SummaryPage`` for this plan's sequence, and never fails.
    ///
    /// Its result is empty if there is no such page.
    public var forSummary: ReadPlan {
        var plan = self
        plan.readsSummary = true
        return plan
    }

    func summaryPage(on disk: any Disk) -> [Chunk] {
        var sequence = relocated?.first ?? .zero
        if case .sequence(let first) = start { sequence = first }
        return summary?.page(of: sequence, on: disk).map { [$0] } ?? []
    }
}
