import Foundation
import Testing
import WiberSim

/// Trace hashes that one machine has written down, and each other one has to find again.
///
/// They change whenever nodes or the simulator do something else: `WIBER_REWRITE=1` writes them anew.
@Suite("Stories that are kept")
struct StoryTests {
    /// Odd, so that nothing is compressed: another version of zstd may make other bytes.
    private static let seed: UInt64 = 13
    private static let file = URL(fileURLWithPath: #filePath).deletingLastPathComponent()
        .appendingPathComponent("stories.txt")

    @Test func `a seed tells the same story on every machine`() throws {
        let told = Scenario.allCases.map { scenario in
            let report = Simulation.run(seed: Self.seed, SimulationOptions(scenario))
            return "\(scenario) \(Self.seed) \(String(report.traceHash, radix: 16))\n"
        }.joined()
        if ProcessInfo.processInfo.environment["WIBER_REWRITE"] != nil {
            try told.write(to: Self.file, atomically: true, encoding: .utf8)
        }
        let kept = try String(contentsOf: Self.file, encoding: .utf8)
        #expect(
            told == kept,
            "if nodes are meant to do something else: WIBER_REWRITE=1 ./dev check --filter StoryTests"
        )
    }
}
