import Testing
import WiberBase
import WiberShardContext

@testable import WiberDelivery
@testable import WiberNode

@Suite("Delivery bookkeeping")
struct DeliveryConsistencyTests {
    /// Charges a byte that no consumer uses, and runs enough turns for a check.
    private static func runWithLeak(checksConsistency: Bool) {
        let harness = NodeHarness.single { $0.limits.checksConsistency = checksConsistency }
        harness.machines[0].core?.consumers.context.memory.charge(1, to: .global)
        for _ in 0..<100 { _ = harness.streams("INFO.S") }
    }

    @Test func `memory that no consumer uses is found`() async {
        let result = await #expect(processExitsWith: .failure, observing: [\.standardErrorContent])
        {
            DeliveryConsistencyTests.runWithLeak(checksConsistency: true)
        }
        let message = String(decoding: result?.standardErrorContent ?? [], as: UTF8.self)
        #expect(message.contains("consumer_memory: kept 1, found 0"))
    }

    @Test func `a wrong count does not stop a node without the checks`() {
        Self.runWithLeak(checksConsistency: false)
    }
}
