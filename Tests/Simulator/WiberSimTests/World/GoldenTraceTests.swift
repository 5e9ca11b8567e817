import Foundation
import Testing

@testable import WiberSim

/// Checks that every machine reproduces the recorded trace hashes.
///
/// The hashes change whenever the behaviour of the nodes or of the simulator changes.
/// `WIBER_REWRITE=1` regenerates them.
@Suite("Golden traces")
struct GoldenTraceTests {
    /// An odd seed disables compression, whose output may differ between versions of zstd.
    private static let seed: UInt64 = 13
    private static let file = URL(fileURLWithPath: #filePath).deletingLastPathComponent()
        .appendingPathComponent("golden-traces.txt")

    @Test func `every scenario injects its faults, passes, and has its recorded trace`() throws {
        let actual = Scenario.allCases.map { scenario in
            let report = Simulation.run(seed: Self.seed, SimulationOptions(scenario))
            #expect(report.violation == nil, "\(scenario): \(report.violation?.text ?? "")")
            #expect(report.statistics.faults >= (scenario == .swarm ? 5 : 25), "\(scenario)")
            let kinds = Set(report.faults.map(\.kind))
            #expect(scenario.kinds.map { kinds.isSubset(of: $0) } ?? true, "\(scenario)")
            return "\(scenario.rawValue) \(Self.seed) \(String(report.traceHash, radix: 16))\n"
        }.joined()
        if ProcessInfo.processInfo.environment["WIBER_REWRITE"] != nil {
            try actual.write(to: Self.file, atomically: true, encoding: .utf8)
        }
        let expected = try String(contentsOf: Self.file, encoding: .utf8)
        let changed = Set(actual.split(separator: "\n"))
            .symmetricDifference(expected.split(separator: "\n")).sorted()
        #expect(
            changed == [],
            "After an intended change, run: WIBER_REWRITE=1 ./dev test GoldenTraceTests"
        )
    }
}
