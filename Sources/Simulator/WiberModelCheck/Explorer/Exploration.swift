/// A bounded, exhaustive search of the states of a small cluster that runs the real Raft code.
package enum Exploration {
    /// Searches breadth first within `bounds`.
    ///
    /// The same bounds always give the same report.
    ///
    /// - Parameters:
    ///   - bounds: The limits of the search.
    ///   - misbehaviour: A driver bug to inject, which the search is expected to find.
    /// - Returns: The size of the search, and the first violation if there is one.
    package static func run(
        _ bounds: ExplorationBounds,
        misbehaviour: Misbehaviour? = nil
    ) -> ExplorationReport {
        let world = RaftWorld(bounds: bounds, misbehaviour: misbehaviour)
        var search = StateSearch(from: world, statesMax: bounds.statesMax)
        return search.run()
    }
}
