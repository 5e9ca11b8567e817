/// Reduces a failing run to fewer faults, while the same check keeps failing.
package enum Shrink {
    /// The failure of a run.
    package struct Failure: Equatable, Sendable {
        /// The name of the failed check.
        package var check: String
        /// The time of the failure, in nanoseconds of true time, or `nil` if the simulator's
        /// process crashed.
        package var at: UInt64?

        /// Creates a failure from its check and time.
        package init(check: String, at: UInt64?) {
            self.check = check
            self.at = at
        }
    }

    /// The smallest failing run that was found.
    package struct Result: Sendable {
        /// The options that reproduce the run.
        package var options: SimulationOptions
        /// The failure of that run.
        package var failure: Failure
        /// The number of runs that the search took.
        package var runs: Int
    }

    /// The default number of runs after which the search stops.
    package static let runsMax = 1_500
    /// The number of attempts for each smaller run.
    ///
    /// Removing a fault changes all later random choices, and most failures depend on those too.
    private static let variations = 10

    /// Removes faults, first in large groups and then one by one, as long as the same check fails.
    ///
    /// `attempt` runs the seed, and returns `nil` if the run passes.
    ///
    /// - Returns: `nil` if the seed does not fail.
    package static func run(
        seed: UInt64,
        _ scenario: Scenario = .swarm,
        runsMax: Int = Shrink.runsMax,
        _ attempt: (SimulationOptions) throws -> Failure?
    ) rethrows -> Result? {
        let original = SimulationOptions(scenario)
        guard let failure = try attempt(original) else { return nil }
        var best = Result(options: original, failure: failure, runs: 1)
        if let end = failure.at {
            // Later faults cannot have caused the failure.
            best.options.faultsUntil = end + 1
        }
        var faults = Simulation.faults(seed: seed, best.options).map(\.number)
        var size = max(1, faults.count / 2)
        while size > 0 {
            var position = 0
            while position < faults.count {
                guard best.runs < runsMax else { return best }
                let dropped = faults[position...].prefix(size)
                var options = best.options
                options.without.formUnion(dropped)
                if try retry(&best, options, attempt) {
                    faults.removeSubrange(position..<position + dropped.count)
                } else {
                    position += size
                }
            }
            size /= 2
        }
        return best
    }

    /// Tries a smaller run, and keeps it if the same check fails.
    private static func retry(
        _ best: inout Result,
        _ shorter: SimulationOptions,
        _ attempt: (SimulationOptions) throws -> Failure?
    ) rethrows -> Bool {
        var options = shorter
        for _ in 0..<variations {
            best.runs += 1
            if let failure = try attempt(options), failure.check == best.failure.check {
                best.options = options
                best.failure = failure
                return true
            }
            options.variation = UInt64(best.runs)
        }
        return false
    }
}
