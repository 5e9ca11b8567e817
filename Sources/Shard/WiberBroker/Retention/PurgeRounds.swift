import WiberBase

/// Lets the purges by subject of all topics take turns, within a budget for each sweep.
///
/// Each purge takes one step in a round. A round lasts until a sweep has turned no purge away.
struct PurgeRounds {
    /// The steps of one sweep, in lookups.
    private static let sweepSteps = 1 << 18

    private var round: UInt64 = 0
    private var sweepTime = Instant.zero
    private var steps = 0
    private var hasRefused = false

    /// Returns whether a purge may take a step in the sweep that runs at `now`.
    mutating func admit(_ task: inout PurgeTask, at now: Instant) -> Bool {
        if now != sweepTime {
            if !hasRefused { round += 1 }
            (sweepTime, steps, hasRefused) = (now, 0, false)
        }
        guard task.round != round else { return false }
        guard steps < Self.sweepSteps else {
            hasRefused = true
            return false
        }
        task.round = round
        return true
    }

    mutating func charge(steps: Int) { self.steps += steps }
}
