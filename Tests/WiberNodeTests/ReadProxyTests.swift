import Testing
import WiberBase
import WiberTopic

@testable import WiberFrontend
@testable import WiberNode

@Suite("A node without a replica reads through others, whatever happens to them")
struct ReadProxyTests {
    /// A topic on three of four nodes, and the fourth one.
    private func harness(seed: UInt64 = 1) throws -> (harness: NodeHarness, place: Int) {
        var options = NodeHarness.Options()
        options.nodes = 4
        options.seed = seed
        options.topics = [TopicConfiguration(name: "news", replicas: 3)]
        let harness = NodeHarness(options)
        #expect(harness.run { harness.isSettled("news") })
        #expect(harness.publish(node: 0, "news", "old") == 1)
        let place = try #require((0..<4).first { !harness.replicas("news").contains($0) })
        return (harness, place)
    }

    private func current(_ harness: NodeHarness, _ place: Int) -> ProxiedRead? {
        harness.machines[place].core?.frontend.proxy.reads.all.values.first
    }

    /// The machine that a relay asks.
    private func asked(_ harness: NodeHarness, _ place: Int) throws -> Int {
        let relay = try #require(current(harness, place))
        return harness.replicas("news")[relay.replica % 3]
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func `a replica that goes before the first message costs none`(seed: UInt64) throws {
        let (harness, place) = try harness(seed: seed)
        let client = harness.connect(to: place)
        harness.ask(client, "SUB news")
        #expect(harness.answers(client) == ["OK subscribed to news"])
        let gone = try asked(harness, place)
        harness.isolate(place)
        harness.kill(gone)
        let left = try #require(harness.replicas("news").first { $0 != gone })
        #expect(harness.run { harness.leader("news") != nil })
        for number in 2...3 { #expect(harness.publish(node: left, "news", "\(number)") != nil) }
        harness.heal()
        #expect(harness.run { client.messages.count == 2 })
        #expect(client.messages.map { $0.split(separator: " ").last } == ["2", "3"])
    }

    @Test func `a request to a node that says nothing ends, a subscription goes on elsewhere`()
        throws
    {
        let (harness, place) = try harness()
        let client = harness.connect(to: place)
        harness.ask(client, "HISTORY news")
        #expect(harness.run { current(harness, place)?.stage == .handshakeSent })
        harness.isolate(place)
        #expect(harness.answers(client).first?.hasPrefix("ERR NO_LEADER") == true)
        harness.heal()
        #expect(harness.run { harness.isSettled("news") })
        let follower = harness.connect(to: place)
        harness.ask(follower, "SUB news 1")
        #expect(harness.run { follower.messages.count == 1 })
        harness.run(for: .seconds(20))
        #expect(harness.machines[place].core?.metric("wiber_bad_requests_total") == 0)
        harness.cut(place, try asked(harness, place))
        #expect(harness.publish(node: 0, "news", "new") == 2)
        #expect(harness.run { follower.messages.count == 2 })
    }

    @Test func `a subject names its topic everywhere`() throws {
        let (harness, place) = try harness()
        for node in [place, try #require(harness.replicas("news").first)] {
            let replies = harness.ask(
                node: node,
                "STATS news.eu",
                "HISTORY news.eu 1",
                "SUB news.eu"
            )
            #expect(replies.count == 3 && replies.allSatisfy { $0.hasPrefix("OK ") }, "\(replies)")
        }
    }

    @Test func `what another node passes on goes no further`() throws {
        let (harness, place) = try harness()
        let replies = harness.ask(node: place, "RELAYED", "HISTORY news", "STATS news", "SUB news")
        #expect(replies.first == "OK" && replies.count == 4)
        #expect(replies.dropFirst().allSatisfy { $0.hasPrefix("ERR NO_LEADER Topic news ") })
        #expect(current(harness, place) == nil)
    }
}
