import Glibc
import WiberSim

/// The worker of `./dev campaign`, which is told a scenario, a first seed and a count.
///
/// Writes a line a seed: the seed, its trace hash, its changes of members, and `ok` or what was violated.
func work(_ words: [String]) {
    guard words.count == 3, let scenario = Scenario(rawValue: words[0]),
        let first = UInt64(words[1]), let count = UInt64(words[2])
    else { exit(2) }
    for seed in first..<first + count {
        let report = Simulation.run(seed: seed, SimulationOptions(scenario))
        let hash = String(report.traceHash, radix: 16)
        let outcome = report.violation.map { "VIOLATED \($0.check): \($0.text.prefix(600))" }
        let line = "\(seed) \(hash) \(report.statistics.membershipChanges) \(outcome ?? "ok")\n"
        write(1, line, line.utf8.count)
    }
}

work(Array(CommandLine.arguments.dropFirst()))
