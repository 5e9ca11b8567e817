import Testing
import WiberBase

@testable import WiberNode
@testable import WiberShardContext

@Suite("The memory for the subscriptions of other nodes")
struct PeerSubscriptionMemoryTests {
    @Test(arguments: [false, true])
    func `they count in client_memory until they end`(byCrash: Bool) throws {
        let harness = NodeHarness(nodes: 3)
        #expect(harness.becomesReady(0) && harness.becomesReady(1))
        harness.run(for: .seconds(1))
        let core = try #require(harness.machines[1].core)
        let before = core.metric("wiber_peer_subscription_bytes")
        let client = harness.natsClient(0)
        harness.send(client, Array((0..<1_000).map { "SUB a.\($0) s\($0)\r\n" }.joined().utf8))
        #expect(harness.run { core.metric("wiber_peer_subscription_bytes") > before + 352_000 })
        #expect(core.budget("client_memory", "used") ?? 0 > 352_000)
        if byCrash { harness.kill(0) } else { harness.disconnect(client) }
        #expect(harness.run { core.metric("wiber_peer_subscription_bytes") <= before })
    }
}
