import Foundation
import WiberSim

/// Runs one seed in a child process, so that a trap in the code under test counts as a failure.
enum SeedProcess {
    /// Runs the seed and returns its failure; `nil` if it passes.
    ///
    /// - Throws: ``WorkerError`` if the process cannot be started.
    static func run(
        _ seed: UInt64,
        _ options: SimulationOptions
    ) throws -> Shrink.Failure? {
        let process = Process()
        process.executableURL = URL(filePath: "/proc/self/exe").resolvingSymlinksInPath()
        process.arguments = arguments(seed, options) + ["--output", "json"]
        var environment = ProcessInfo.processInfo.environment
        environment["SWIFT_BACKTRACE"] = "enable=no"
        process.environment = environment
        let output = Pipe()
        process.standardOutput = output
        process.standardError = FileHandle.nullDevice
        do {
            try process.run()
        } catch {
            throw WorkerError(reason: "\(error)")
        }
        let data = output.fileHandleForReading.readDataToEndOfFile()
        process.waitUntilExit()
        let object = try? JSONSerialization.jsonObject(with: data) as? [String: Any]
        guard let violations = object?["violations"] as? [String] else {
            return Shrink.Failure(check: "trap", at: nil)
        }
        guard let violation = violations.first else { return nil }
        let seconds = object?["violated_at"] as? Double
        return Shrink.Failure(
            check: violation.split(separator: ":").first.map(String.init) ?? violation,
            at: seconds.map { UInt64(($0 * 1e9).rounded()) }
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
