import Foundation
import Glibc
import WiberProcess
import WiberSim

/// Runs one seed in a child process, so that a trap in the code under test counts as a failure.
enum SeedProcess {
    /// Runs the seed and returns its failure; `nil` if it passes.
    ///
    /// - Throws: `ChildProcess.Failure` if the process cannot be started.
    static func run(
        _ seed: UInt64,
        _ options: SimulationOptions
    ) throws -> Shrink.Failure? {
        let child = try ChildProcess(
            arguments(seed, options) + ["--output", "json"],
            streams: [STDOUT_FILENO],
            environment: ChildProcess.withoutBacktraces
        )
        defer { child.wait() }
        guard
            let report = try? JSONDecoder().decode(
                SeedReport.self,
                from: Data(child.readAll().utf8)
            )
        else { return Shrink.Failure(check: "trap", at: nil) }
        guard let violation = report.violations.first else { return nil }
        return Shrink.Failure(
            check: violation.split(separator: ":").first.map(String.init) ?? violation,
            at: report.violatedAt.map { UInt64(($0 * 1e9).rounded()) }
        )
    }

    /// The arguments of the `wiber` command that replays this run.
    static func arguments(_ seed: UInt64, _ options: SimulationOptions) -> [String] {
        var command = ["sim", "run", "--seed", "\(seed)"]
        if options.scenario != .swarm { command += ["--scenario", options.scenario.rawValue] }
        if options.faultsUntil < .max {
            command += ["--faults-until", "\(Double(options.faultsUntil) / 1e9)"]
        }
        if options.variation > 0 { command += ["--variation", "\(options.variation)"] }
        let without = options.without.sorted().map(String.init).joined(separator: ",")
        return without.isEmpty ? command : command + ["--without", without]
    }
}
