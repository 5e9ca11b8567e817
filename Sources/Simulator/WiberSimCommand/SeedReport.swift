import Foundation
import WiberSim
import WiberTerminal

/// The output of `wiber sim run --output json`.
struct SeedReport: Codable {
    let seed: UInt64
    let traceHash: String
    let violations: [String]
    /// The simulated time of the violation, in seconds.
    let violatedAt: Double?

    enum CodingKeys: String, CodingKey {
        case seed, violations
        case traceHash = "trace_hash"
        case violatedAt = "violated_at"
    }

    init(_ report: SimulationReport) {
        let outcome = SeedSimulation.outcome(report)
        seed = outcome.seed
        traceHash = outcome.traceHash
        violations = outcome.violations
        violatedAt = report.violation.map { Double($0.at) / 1e9 }
    }
}

extension Terminal {
    /// Prints a value as one line of JSON, with sorted keys.
    static func printJSON(encoding value: some Encodable) throws {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        say(String(decoding: try encoder.encode(value), as: UTF8.self))
    }
}
