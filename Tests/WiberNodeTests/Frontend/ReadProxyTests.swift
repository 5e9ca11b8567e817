import Testing
import WiberBase
import WiberTopic

@testable import WiberFrontend
@testable import WiberNode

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
        harness.machines[nodeIndex].core?.frontend.proxy.reads.all.values.first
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
        #expect(harness.run { current(harness, nodeIndex)?.stage == .handshakeSent })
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
        let replies = harness.ask(
            node: nodeIndex,
            "RELAYED",
            "HISTORY news",
            "STATS news",
            "SUB news"
        )
        #expect(replies.first == "OK" && replies.count == 4)
        #expect(replies.dropFirst().allSatisfy { $0.hasPrefix("ERR NO_LEADER Topic news ") })
        #expect(current(harness, nodeIndex) == nil)
    }
}
