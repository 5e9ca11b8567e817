/// Decides when to run a consistency check whose cost grows with the checked state.
///
/// A small state is checked at every step. A state of `n` entries is checked once in
/// `n / entriesPerStep` steps, so the average cost of a step is constant. The decision depends only
/// on the calls, so a simulated run fails at the same step each time.
///
/// Ask the pacer only if `NodeLimits.checksConsistency` is set, which it never is in a user's node.
public struct CheckPacer: Sendable {
    /// The number of entries that one step pays for.
    public static let entriesPerStep = 16

    /// The number of steps since the last check.
    private var steps = 0

    /// Creates a pacer that has counted no step.
    public init() {}

    /// Counts one step, and returns whether to run a check that visits `size` entries now.
    public mutating func isDue(size: Int) -> Bool {
        steps += 1
        guard steps * Self.entriesPerStep >= size else { return false }
        steps = 0
        return true
    }
}
