import Testing
import WiberBase
import WiberLog

@testable import WiberNode
@testable import WiberStorage

/// See docs/invariants.md, "Torn writes".
@Suite("Sealing an idle log")
struct SealTests {
    @Test func `the log is sealed once, 20 ms after the last write`() throws {
        let harness = NodeHarness(nodes: 1)
        #expect(harness.publish(node: 0, "news", "first") == 1)
        let core = try #require(harness.machines[0].core)
        harness.run(for: .seconds(2))
        var sealed = 0
        for round in 0..<10 {
            #expect(!core.store.writer.needsSeal)
            #expect(harness.publish(node: 0, "news", "\(round)") != nil)
            // Sometimes a batch that releases a file follows immediately, and also seals the log.
            guard harness.run(within: .milliseconds(15), until: { core.store.writer.needsSeal })
            else {
                #expect(!core.storage.log.hasLogJob)
                continue
            }
            sealed += 1
            let rest = harness.now
            #expect(harness.run { !core.store.writer.needsSeal && !core.storage.log.hasLogJob })
            #expect(harness.now.since(rest) <= .milliseconds(25))
            let turns = core.turnCount
            harness.run(for: .seconds(1))
            #expect(core.turnCount - turns <= 40)  // Only heartbeats and sweeps.
        }
        #expect(sealed > 5)
    }
}
