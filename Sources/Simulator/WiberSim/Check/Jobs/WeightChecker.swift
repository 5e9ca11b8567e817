import WiberBase

/// Checks that two busy keys get turns in proportion to their weights
/// (docs/design/consumers.md#turns-among-keys).
///
/// The weight was set before the faults, so the check also finds one that a failover has lost.
struct WeightChecker {
    /// The tenants of the jobs, of which each has as many as a leader always keeps in memory.
    static let tenants = (0..<8).flatMap { _ in [PlannedQueue.weightedTenant, "light"] }

    /// The jobs, which all wait when the check begins.
    let jobs: [JobRecord]
    /// The term of the leader that has read their keys.
    let term: Term

    /// Compares the turns in a complete state, and returns whether the check is over.
    ///
    /// Only the first state with turns counts. Later ones could be retries, or could follow the end
    /// of a backlog.
    func check(in currentTerm: Term, _ world: World) -> Bool {
        let started = jobs.filter { $0.phase != .waiting }
        guard currentTerm == term, started.allSatisfy(\.phase.isRunning) else { return true }
        let heavy = started.count { $0.tenant == PlannedQueue.weightedTenant }
        let light = started.count - heavy
        world.checker.require(
            abs(heavy - PlannedQueue.weight * light) <= PlannedQueue.weight,
            TurnChecker.turnCheck,
            "keys with the weights \(PlannedQueue.weight) and 1 have had \(heavy) and \(light) turns"
        )
        return !started.isEmpty
    }
}
