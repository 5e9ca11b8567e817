import WiberSim
import WiberTerminal

/// The worker's side of ``SeedPool``, which runs seeds in this process and prints their outcomes.
enum SeedSimulation {
    /// The prefix of the line that a worker prints before each seed, which identifies a crashed
    /// seed.
    static let begin = "begin "

    /// Summarizes the report of one seed.
    static func outcome(_ report: SimulationReport) -> SeedOutcome {
        SeedOutcome(
            scenario: report.scenario.rawValue,
            seed: report.seed,
            traceHash: hexadecimal(report.traceHash),
            violations: report.violation.map { ["\($0.check): \($0.text)"] } ?? [],
            simulated: report.simulated,
            operations: report.statistics.operations,
            acknowledged: report.statistics.acknowledged,
            faults: report.statistics.faults,
            leaderChanges: report.statistics.leaderChanges,
            refusals: report.statistics.refusals,
            snapshots: report.statistics.snapshots,
            membershipChanges: report.statistics.membershipChanges
        )
    }

    private static func hexadecimal(_ value: UInt64) -> String {
        let digits = String(value, radix: 16)
        return String(repeating: "0", count: 16 - digits.count) + digits
    }

    /// Runs `seeds` and writes a line for each to standard output.
    static func work(_ seeds: Range<UInt64>, _ scenario: Scenario) throws {
        for seed in seeds {
            Terminal.say("\(begin)\(seed)")
            let report = Simulation.run(seed: seed, SimulationOptions(scenario))
            try Terminal.printJSON(encoding: outcome(report))
        }
    }
}
