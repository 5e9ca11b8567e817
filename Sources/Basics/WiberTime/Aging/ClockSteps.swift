import WiberBase

/// The recent forward steps of cluster time, which must not make stored messages older.
///
/// Cluster time steps when a single node's clock, or a majority of the clocks, is set. A correction
/// cannot be told from a mistake, so messages keep aging by the time that has really passed.
struct ClockSteps {
    private struct Step {
        /// Cluster time just after the step.
        var end: Timestamp
        /// The size of the step, in nanoseconds.
        var size: UInt64
    }

    private static let countMax = 16

    /// Oldest first.
    private var steps: [Step] = []

    /// Notes that cluster time moved.
    ///
    /// Moves of up to a second are ignored.
    mutating func record(from before: Timestamp, to after: Timestamp) {
        if after > before.adding(ClockLimits.leadMax) {
            steps.append(Step(end: after, size: after.rawValue - before.rawValue))
            if steps.count > Self.countMax {
                let oldest = steps.removeFirst()
                steps[0].size += oldest.size
            }
        } else if before > after.adding(ClockLimits.leadMax) {
            undo(before.rawValue - after.rawValue)
        }
    }

    /// A backward step cancels the latest forward steps.
    private mutating func undo(_ nanoseconds: UInt64) {
        var rest = nanoseconds
        while rest > 0, let last = steps.popLast() {
            if last.size > rest + ClockLimits.leadMax {
                steps.append(Step(end: last.end.subtracting(rest), size: last.size - rest))
            }
            rest -= min(rest, last.size)
        }
    }

    /// Cluster time `now`, less the steps that came after a message with timestamp `stamp`.
    func discount(_ now: Timestamp, for stamp: Timestamp) -> Timestamp {
        var time = now
        for step in steps.reversed() {
            let withoutStep = time.subtracting(step.size)
            // A timestamp inside the step came from a clock that was already correct.
            guard stamp < step.end, stamp <= withoutStep.adding(ClockLimits.leadMax) else { break }
            time = withoutStep
        }
        return time
    }
}
