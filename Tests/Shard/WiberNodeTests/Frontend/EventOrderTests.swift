import Testing
import WiberBase
import WiberTime

@testable import WiberFrontend
@testable import WiberNode
@testable import WiberShardContext
@testable import WiberTextService

@Suite("Event-time subscriptions")
struct EventOrderTests {
    /// Publishes one message per event time, in milliseconds since 1970.
    private func publish(_ harness: NodeHarness, _ events: [UInt64], at nodeIndex: Int = 0) {
        let client = harness.connect(to: nodeIndex)
        harness.ask(client, events.map { "PUBAT news \($0 * 1_000_000) \($0)" })
        #expect(harness.answers(client).allSatisfy { $0.hasPrefix("OK") })
        harness.disconnect(client)
    }

    private func subscribe(
        _ harness: NodeHarness,
        _ nodeIndex: Int,
        _ options: String = ""
    ) -> TestClient {
        let client = harness.connect(to: nodeIndex)
        harness.ask(client, "SUB news 1 ORDER 100ms" + options)
        return client
    }

    private func events(_ client: TestClient) -> [UInt64] {
        client.messages.compactMap { $0.split(separator: " ").last.flatMap { UInt64($0) } }
    }

    private func timeEntries(_ harness: NodeHarness, _ nodeIndex: Int) -> Int {
        harness.chunks("news", nodeIndex).count { $0.header.kind == .time }
    }

    @Test func `every replica and every replay gives the same order`() {
        let harness = NodeHarness.news()
        let live = (0..<3).map { subscribe(harness, $0) }
        publish(harness, [300, 250, 500, 100, 450])
        harness.run(for: .seconds(2))
        publish(harness, [490, 520, 510])
        harness.run(for: .seconds(2))
        let (replay, dropping) = (subscribe(harness, 1), subscribe(harness, 2, " DROP"))
        harness.run(for: .milliseconds(100))
        for client in live + [replay] {
            #expect(events(client) == [250, 300, 100, 450, 500, 490, 510, 520])
            #expect(client.replies.dropFirst() == ["LATE news 4", "LATE news 6"])
        }
        #expect(events(dropping) == [250, 300, 450, 500, 510, 520])
    }

    @Test func `a quiet topic gets one time entry, without subscribers and after a failover`()
        throws
    {
        let harness = NodeHarness.news()
        #expect(harness.publish(node: 0, "news", "plain") == 1)
        harness.run(for: .seconds(3))
        #expect(timeEntries(harness, 0) == 0)
        publish(harness, [1])
        harness.run(for: .milliseconds(900))
        #expect(timeEntries(harness, 0) == 0)
        harness.run(for: .milliseconds(300))
        #expect(timeEntries(harness, 0) == 1)
        publish(harness, [2])
        for nodeIndex in 0..<3 { harness.kill(nodeIndex) }
        for nodeIndex in 0..<3 { harness.start(nodeIndex) }
        harness.run(for: .seconds(10))
        for nodeIndex in 0..<3 { #expect(timeEntries(harness, nodeIndex) == 2) }
    }

    @Test func `a subscription that waits for its topic keeps its order`() {
        let harness = NodeHarness(nodes: 1)
        let client = subscribe(harness, 0)
        #expect(harness.answers(client) == ["OK subscribed to news"])
        publish(harness, [20, 10])
        harness.run(for: .seconds(2))
        #expect(events(client) == [10, 20])
    }

    @Test func `a relayed subscription survives the loss of its replica`() throws {
        var options = NodeHarness.Options()
        options.nodes = 4
        options.topics = [TopicConfiguration(name: "news", replicas: 3)]
        let harness = NodeHarness(options)
        #expect(harness.run { harness.isSettled("news") })
        let nodeIndex = try #require((0..<4).first { !harness.replicas("news").contains($0) })
        let client = subscribe(harness, nodeIndex)
        publish(harness, [900, 830, 820, 950, 860], at: nodeIndex)
        #expect(harness.run { client.messages.count == 2 })
        let read = try #require(
            harness.machines[nodeIndex].core?.text.proxy.reads.all.values.first
        )
        harness.kill(harness.replicas("news")[read.replica % 3])
        harness.run(for: .seconds(5))
        #expect(events(client) == [820, 830, 860, 900, 950])
        #expect(client.replies == ["OK subscribed to news"])
    }

    @Test func `a subscriber is disconnected when the node's reorder memory is full`() {
        var options = NodeHarness.Options()
        options.nodes = 1
        options.topics = [TopicConfiguration(name: "news", replicas: 1)]
        options.limits.reorderBytes = 2_000
        let harness = NodeHarness(options)
        #expect(harness.run { harness.isSettled("news") })
        let client = subscribe(harness, 0)
        publish(harness, Array(1...50))
        harness.run(for: .milliseconds(100))
        #expect(client.isClosed)
        #expect(harness.machines[0].core?.metric("wiber_reorder_held_bytes") == 0)
    }

    @Test(arguments: [
        ("PUBAT news noon x", "BAD_TIME"), ("PUBAT news 1", "BAD_ARGUMENTS"),
        ("PUBAT news 99999999999999999999 x", "BAD_TIME"), ("SUB news ORDER", "BAD_WINDOW"),
        ("SUB news ORDER 0s", "BAD_WINDOW"), ("SUB news 1 ORDER 2h", "BAD_WINDOW"),
        ("SUB news ORDER 250", "BAD_WINDOW"), ("SUB news ORDER 1s CURSOR x", "BAD_ARGUMENTS"),
    ])
    func `bad input gets an error and stores nothing`(line: String, code: String) {
        let harness = NodeHarness(nodes: 1)
        #expect(harness.ask(node: 0, line).first?.hasPrefix("ERR \(code) ") == true)
        #expect(harness.messages("news", 0).isEmpty)
    }
}
