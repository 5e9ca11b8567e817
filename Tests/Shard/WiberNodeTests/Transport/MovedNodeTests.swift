import Testing
import WiberBase

@testable import WiberNode
@testable import WiberPeerProtocol
@testable import WiberShardContext
@testable import WiberTransport

@Suite("A node whose name still has its old address")
struct MovedNodeTests {
    /// Restarts n3 at a new address, and returns n1's view of it.
    private func move(_ harness: NodeHarness, wipes: Bool = false) throws -> Peer {
        harness.run(for: .seconds(1))
        harness.kill(2)
        if wipes { harness.wipe(2) }
        harness.machines[2].movedTo = "10.0.0.33"
        harness.run(for: .seconds(2))
        harness.start(2)
        return try #require(harness.machines[0].core?.peers[2])
    }

    @Test func `it takes part after one failed dial, and its name stays in use`() throws {
        let harness = NodeHarness.news()
        let peer = try move(harness)
        #expect(harness.run(within: .milliseconds(1_200)) { peer.openLink != nil })
        #expect(harness.becomesReady(2))
        #expect(harness.publish(node: 2, "news", "x") == 1)
        harness.machines[2].movedTo = nil
        harness.resetLinks(from: 0, to: 2)
        #expect(harness.run { peer.openLink == nil })
        #expect(harness.run(within: .milliseconds(200)) { peer.openLink != nil })
    }

    @Test func `a stranger with a member's name is never dialed`() throws {
        let harness = NodeHarness.news()
        let peer = try move(harness, wipes: true)
        let isDialed = harness.run(within: .seconds(4)) { peer.isDialingFallback }
        #expect(!isDialed)
    }

    @Test func `a node that was accepted by its name alone is never dialed at its source`() throws {
        let harness = NodeHarness(nodes: 3)
        harness.machines[2].movedTo = "10.0.0.33"
        harness.kill(1)
        harness.run(for: .milliseconds(1))
        let peer = try #require(harness.machines[0].core?.peers[2])
        let isDialed = harness.run(within: .seconds(4)) { peer.isDialingFallback }
        #expect(!isDialed)
        #expect(peer.incoming != nil)
    }

    @Test(arguments: [false, true])
    func `another machine at the source address has no effect`(refuses: Bool) throws {
        let harness = NodeHarness.news()
        let peer = try move(harness)
        #expect(harness.run { if case .handshake = peer.link { true } else { false } })
        let reply = HelloReply(
            refusal: refuses ? .removed : nil,
            text: "",
            cluster: .zero,
            node: "n3",
            store: UniqueID(high: 1, low: 2),
            incarnation: 1
        )
        harness.receive(0, try #require(peer.linkConnection), [Frame.helloReply(reply)].encoded)
        #expect(harness.run(within: .milliseconds(5)) { peer.link == .idle })
        #expect(harness.run { peer.openLink != nil })
        #expect(harness.machines[0].failure == nil)
    }

    @Test func `only a name has a fallback, and never on a loopback address`() {
        func fallback(from address: String, for host: String) -> String? {
            let link = IncomingLink(address: address, since: .zero)
            link.isProven = true
            return link.fallback(for: host)
        }
        #expect(fallback(from: "[fd00::3]:9", for: "n3.test") == "fd00::3")
        for host in ["10.0.0.3", "fd00::3"] {
            #expect(fallback(from: "10.0.0.33:9", for: host) == nil)
        }
        for address in ["127.0.0.6:9", "[::1]:9", "[::ffff:127.0.0.1]:9", "unknown"] {
            #expect(fallback(from: address, for: "n3.test") == nil)
        }
    }
}
