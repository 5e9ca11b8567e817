/// A bounded, exhaustive check of the storage rules, on three replicas with faulty disks.
///
/// It checks four invariants. No acknowledged entry is lost. No vote is forgotten. No term has two
/// leaders. No replica refuses to start unless its disk is corrupt.
///
/// The model covers disks, recovery and repair in detail, including lost writes, torn writes and
/// bit rot. Elections and replication are a simplified form of Raft.
package enum StorageModel {
    /// Searches breadth first within `bounds`.
    ///
    /// The same bounds always give the same report.
    ///
    /// - Parameters:
    ///   - bounds: The limits of the search.
    ///   - rule: A rule to break, to show which violation it prevents.
    /// - Returns: The size of the search, and the first violation if there is one.
    package static func run(
        _ bounds: StorageBounds,
        breaking rule: StorageRule? = nil
    ) -> ExplorationReport {
        let world = StorageWorld(bounds: bounds, broken: rule)
        var search = StateSearch(from: world, statesMax: bounds.statesMax)
        return search.run()
    }
}
