import Testing
import WiberBase
import WiberLog

@testable import WiberNode
@testable import WiberStorage

/// See docs/design/write-ahead-log.md#torn-writes.
@Suite("The closing batch of an idle log")
struct ClosingBatchTests {
    @Test func `the log gets one closing batch, 20 ms after the last write`() throws {
        let harness = NodeHarness(nodes: 1)
        #expect(harness.publish(node: 0, "news", "first") == 1)
        let core = try #require(harness.machines[0].core)
        harness.run(for: .seconds(2))
        var proven = 0
        for round in 0..<10 {
            #expect(!core.store.writer.needsClosingBatch)
            #expect(harness.publish(node: 0, "news", "\(round)") != nil)
            // Sometimes a batch that releases a file follows immediately, and serves as the closing
            // batch.
            guard
                harness.run(
                    within: .milliseconds(15),
                    until: { core.store.writer.needsClosingBatch }
                )
            else {
                #expect(!core.storage.log.hasLogJob)
                continue
            }
            proven += 1
            let rest = harness.now
            #expect(
                harness.run { !core.store.writer.needsClosingBatch && !core.storage.log.hasLogJob }
            )
            #expect(harness.now.since(rest) <= .milliseconds(25))
            let turns = core.turnCount
            harness.run(for: .seconds(1))
            #expect(core.turnCount - turns <= 40)  // Only heartbeats and sweeps.
        }
        #expect(proven > 5)
    }
}
