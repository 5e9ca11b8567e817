import Testing
import WiberBase
import WiberMeta
import WiberTopic

@testable import WiberNode

@Suite("Expiry of idle topics")
struct IdleTests {
    private func harness(seed: UInt64 = 1, replicas: Int = 3) -> NodeHarness {
        var topic = TopicConfiguration(name: "news", replicas: replicas)
        topic.deleteAfterIdle = 5_000_000_000
        var options = NodeHarness.Options()
        options.seed = seed
        options.topics = [topic]
        let harness = NodeHarness(options)
        #expect(harness.run { harness.isSettled("news") })
        return harness
    }

    private func topicExists(_ harness: NodeHarness) -> Bool {
        harness.machines.contains { $0.core?.meta.group(named: "news") != nil }
    }

    @Test func `a topic expires only after publishing stops`() {
        let harness = harness()
        for number in 1...4 {
            #expect(harness.publish(node: number % 3, "news", "text") == UInt64(number))
            harness.run(for: .seconds(4))
        }
        #expect(topicExists(harness))
        harness.run(for: .seconds(5))
        #expect(!topicExists(harness))
    }

    @Test func `a topic with a subscriber does not expire`() throws {
        let harness = harness()
        #expect(harness.publish(node: 1, "news", "text") == 1)
        let follower = try #require((0..<3).first { $0 != harness.leader("news") })
        harness.ask(harness.connect(to: follower), "SUB news")
        harness.run(for: .seconds(20))
        #expect(harness.publish(node: 1, "news", "text") == 2)
    }

    @Test(arguments: 1...12 as ClosedRange<UInt64>)
    func `a delayed expiry deletes no newly acknowledged message`(seed: UInt64) throws {
        let harness = harness(seed: seed, replicas: 1)
        let leader = try #require(harness.leader("news"))
        #expect(harness.publish(node: leader, "news", "old") == 1)
        harness.run(for: .milliseconds(4_000 + seed * 100))
        harness.isolate(leader)
        harness.run(for: .seconds(4))
        let client = harness.connect(to: leader)
        harness.ask(client, "PUB news new")
        harness.run(for: .seconds(1))
        harness.heal()
        let reply = try #require(harness.answers(client).first)
        harness.run(for: .seconds(3))
        let isStored = harness.messages("news", leader).contains { $0.text == "new" }
        #expect(isStored == (Reply(reply).sequence != nil), "\(reply)")
    }

    @Test func `many expiring topics accept publishes at once after a restart`() {
        let names = (0..<80).map { "t\($0)" }
        var options = NodeHarness.Options()
        options.topics = names.map { name in
            var topic = TopicConfiguration(name: name, replicas: 3)
            topic.deleteAfterIdle = 60_000_000_000
            return topic
        }
        let harness = NodeHarness(options)
        #expect(harness.run { names.allSatisfy { harness.isSettled($0) } })
        for round in 1...2 {
            let client = harness.connect(to: 0)
            harness.ask(client, names.map { "PUB \($0) text" })
            let answers = harness.answers(client)
            #expect(answers == Array(repeating: "OK \(round)", count: names.count))
            for nodeIndex in 0..<3 { harness.kill(nodeIndex) }
            for nodeIndex in 0..<3 { harness.start(nodeIndex) }
            #expect(harness.run { names.allSatisfy { harness.isSettled($0) } })
        }
    }
}
