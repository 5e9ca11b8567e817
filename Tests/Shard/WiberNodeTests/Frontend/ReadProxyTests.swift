import Testing
import WiberBase
import WiberPeerProtocol
import WiberShardContext
import WiberTopic

@testable import WiberFrontend
@testable import WiberNode
@testable import WiberTextService
@testable import WiberTransport

@Suite("Proxied reads on a node without a replica")
struct ReadProxyTests {
    /// A topic on three of four nodes, and the fourth node.
    private func harness(seed: UInt64 = 1) throws -> (harness: NodeHarness, nodeIndex: Int) {
        var options = NodeHarness.Options()
        options.nodes = 4
        options.seed = seed
        options.topics = [TopicConfiguration(name: "news", replicas: 3)]
        let harness = NodeHarness(options)
        #expect(harness.run { harness.isSettled("news") })
        #expect(harness.publish(node: 0, "news", "old") == 1)
        let nodeIndex = try #require((0..<4).first { !harness.replicas("news").contains($0) })
        return (harness, nodeIndex)
    }

    private func current(_ harness: NodeHarness, _ nodeIndex: Int) -> ProxiedRead? {
        harness.machines[nodeIndex].core?.text.proxy.reads.all.values.first
    }

    private func served(_ harness: NodeHarness) -> UInt64 {
        harness.machines.reduce(0) { $0 + ($1.core?.metric("wiber_relays_served") ?? 0) }
    }

    /// The node to which a read is proxied.
    private func asked(_ harness: NodeHarness, _ nodeIndex: Int) throws -> Int {
        let read = try #require(current(harness, nodeIndex))
        return harness.replicas("news")[read.replica % 3]
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func `no message is lost if the replica fails before the first one`(seed: UInt64) throws {
        let (harness, nodeIndex) = try harness(seed: seed)
        let client = harness.connect(to: nodeIndex)
        harness.ask(client, "SUB news")
        #expect(harness.answers(client) == ["OK subscribed to news"])
        let gone = try asked(harness, nodeIndex)
        harness.isolate(nodeIndex)
        harness.kill(gone)
        let left = try #require(harness.replicas("news").first { $0 != gone })
        #expect(harness.run { harness.leader("news") != nil })
        for number in 2...3 { #expect(harness.publish(node: left, "news", "\(number)") != nil) }
        harness.heal()
        #expect(harness.run { client.messages.count == 2 })
        #expect(client.messages.map { $0.split(separator: " ").last } == ["2", "3"])
    }

    @Test func `a silent replica fails a request, and a subscription moves on`()
        throws
    {
        let (harness, nodeIndex) = try harness()
        let client = harness.connect(to: nodeIndex)
        harness.ask(client, "HISTORY news")
        #expect(harness.run { current(harness, nodeIndex) != nil })
        harness.isolate(nodeIndex)
        #expect(harness.answers(client).first?.hasPrefix("ERR NO_LEADER") == true)
        harness.heal()
        #expect(harness.run { harness.isSettled("news") })
        let subscriber = harness.connect(to: nodeIndex)
        harness.ask(subscriber, "SUB news 1")
        #expect(harness.run { subscriber.messages.count == 1 })
        harness.run(for: .seconds(20))
        #expect(harness.machines[nodeIndex].core?.metric("wiber_bad_requests_total") == 0)
        harness.cut(nodeIndex, try asked(harness, nodeIndex))
        #expect(harness.publish(node: 0, "news", "new") == 2)
        #expect(harness.run { subscriber.messages.count == 2 })
    }

    @Test func `a client cannot pose as a relaying node`() {
        let replies = NodeHarness(nodes: 1).ask(node: 0, "RELAYED")
        #expect(replies.first?.hasPrefix("ERR UNKNOWN_COMMAND") == true)
    }

    @Test(arguments: 1...3 as ClosedRange<UInt64>)
    func `resets of either link lose no message and leave no session`(seed: UInt64) throws {
        let (harness, nodeIndex) = try harness(seed: seed)
        let (client, replicas) = (harness.connect(to: nodeIndex), harness.replicas("news"))
        let publisher = harness.connect(to: replicas[0])
        harness.ask(client, "SUB news 2")
        #expect(harness.answers(client) == ["OK subscribed to news"])
        for round in 0..<60 {
            harness.ask(publisher, "PUB news \(round)")
            harness.run(for: harness.microseconds(100...60_000))
            let ends = [nodeIndex, replicas[round % 3]].shuffled(using: &harness.random)
            harness.resetLinks(from: ends[0], to: ends[1])
        }
        harness.run(for: .seconds(6))
        #expect(client.messages.map { Int($0.split(separator: " ")[2]) } == Array(2...61))
        #expect(served(harness) == 1)
        harness.disconnect(client)
        harness.run(for: .milliseconds(100))
        #expect(served(harness) == 0)
    }

    @Test func `a LATE line is forwarded only together with its message`() throws {
        let (harness, nodeIndex) = try harness()
        let core = try #require(harness.machines[nodeIndex].core)
        let client = harness.connect(to: nodeIndex)
        harness.ask(client, "SUB news 2 ORDER 1s")
        #expect(harness.answers(client) == ["OK subscribed to news"])
        for text in ["LATE news 2\r\n", "LATE news 2\r\nMSG news 2 x\r\n"] {
            let tunnel = try #require(core.text.proxy.reads.all.keys.first)
            Array(text.utf8).withUnsafeBytes { core.tunnel(tunnel, received: $0) }
            harness.resetLinks(between: nodeIndex, try asked(harness, nodeIndex))
            harness.run(for: .seconds(1))
        }
        #expect(client.replies.dropFirst() == ["LATE news 2"] && client.messages.count == 1)
    }

    @Test func `a slow client pauses only its own tunnel, and tunnels share one window`() throws {
        let (harness, nodeIndex) = try harness()
        let leader = try #require(harness.leader("news"))
        let server = try #require(harness.machines[leader].core)
        let text = String(repeating: "x", count: 20_000)
        for _ in 0..<70 { #expect(harness.publish(node: leader, "news", text) != nil) }
        let clients = (0..<3).map { _ in harness.connect(to: nodeIndex) }
        guard case .node(_, _, let slow)? = clients[0].link?.ends[1] else { return }
        harness.linkDelay = .milliseconds(50)
        for client in clients { harness.ask(client, "SUB news 1") }
        harness.run(for: .milliseconds(2))
        harness.handle(nodeIndex, .writable(slow, false))
        var peak = 0
        let isDone = harness.run {
            peak = max(peak, server.transport.tunnels.bytesInFlight.values.max() ?? 0)
            return clients.dropFirst().allSatisfy { $0.messages.count == 71 }
        }
        #expect(isDone && clients[0].messages.count < 71)
        #expect(peak >= PeerTunnels.window && peak < PeerTunnels.window + TunnelFrame.bytesMax)
        #expect(server.budget("client_memory", "used") ?? 0 > 256 << 10)
        harness.handle(nodeIndex, .writable(slow, true))
        #expect(harness.run { clients[0].messages.count == 71 })
        #expect(clients[0].messages == clients[1].messages)
    }

    @Test func `a subject resolves to its topic on every node`() throws {
        let (harness, nodeIndex) = try harness()
        for node in [nodeIndex, try #require(harness.replicas("news").first)] {
            let replies = harness.ask(
                node: node,
                "STATS news.eu",
                "HISTORY news.eu 1",
                "SUB news.eu"
            )
            #expect(replies.count == 3 && replies.allSatisfy { $0.hasPrefix("OK ") }, "\(replies)")
        }
    }

    @Test func `a proxied request is not proxied again`() throws {
        let (harness, nodeIndex) = try harness()
        var output: [UInt8] = []
        harness.onPeerWrite = { _, _, bytes in
            for case .tunnel(let frame) in [Frame](decoding: bytes) { output += frame.bytes }
        }
        var frame = TunnelFrame(tunnel: 1, isFromOpener: true)
        frame.opens = true
        frame.bytes = Array("HISTORY news\r\nSTATS news\r\nSUB news\r\n".utf8)
        let link = try #require(
            harness.machines[nodeIndex].core?.peers[PeerIndex(offset: (nodeIndex + 1) % 4)].incoming
        )
        harness.receive(nodeIndex, link, [Frame.tunnel(frame)].encoded)
        harness.run(for: .milliseconds(100))
        let replies = output.split(separator: 10)
        #expect(replies.count { $0.starts(with: "ERR NO_LEADER Topic news ".utf8) } == 3)
        #expect(current(harness, nodeIndex) == nil)
    }
}
