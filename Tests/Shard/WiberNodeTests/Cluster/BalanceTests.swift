import Testing
import WiberBase

@testable import WiberNode
@testable import WiberShardContext

@Suite("Missing replicas and `cluster balance`")
struct BalanceTests {
    private func shortTopics(_ harness: NodeHarness, at nodeIndex: Int = 0) -> Double? {
        let metrics = harness.machines[nodeIndex].core?.metrics()
        return metrics?.first { $0.name == "wiber_topics_missing_replicas" }?.value
    }

    /// Repeats the command while replicas are moving, as the CLI does.
    private func balance(_ harness: NodeHarness) -> AdminOutcome? {
        for _ in 0..<20 {
            let outcome = harness.administer(at: 0, within: .seconds(15), .balance)
            guard (0...4).contains(where: { outcome == .balancing(movingTopics: $0) }) else {
                return outcome
            }
        }
        return nil
    }

    private func grow(_ harness: NodeHarness, by names: [String]) {
        for name in names {
            let new = harness.addMachine(name)
            #expect(harness.administer(at: 0, .addNode(harness.address(new))) == .done)
            harness.start(new)
            #expect(harness.run { harness.machines[new].core?.readiness() == nil })
        }
        harness.run(for: .seconds(1))
    }

    private func create(_ harness: NodeHarness, _ name: String, replicas: Int) {
        let topic = TopicConfiguration(name: name, replicas: replicas)
        #expect(harness.administer(at: 0, .createTopic(topic)) == .done)
    }

    @Test func `a topic created during a drain gets its missing replica later`() throws {
        let harness = NodeHarness.news()
        #expect(harness.administer(at: 0, .drain(node: "n3", true)) == .done)
        #expect(harness.publish(node: 0, "late", "first") == 1)
        #expect(shortTopics(harness) == 1)
        let json = try #require(harness.machines[0].core?.topicJSON("late"))
        #expect(String(decoding: json, as: UTF8.self).contains(#""wanted_replicas":3"#))
        #expect(balance(harness) == .balanced(shortTopics: 1))

        #expect(harness.administer(at: 0, .drain(node: "n3", false)) == .done)
        #expect(balance(harness) == .done)
        #expect(harness.run { harness.messages("late", 2).map(\.text) == ["first"] })
        #expect(shortTopics(harness) == 0)
    }

    @Test func `when a node becomes a cluster, only topics without a chosen count grow`() {
        let harness = NodeHarness(nodes: 1)
        #expect(harness.publish(node: 0, "implicit", "first") == 1)
        create(harness, "default", replicas: 0)
        create(harness, "single", replicas: 1)
        create(harness, "pinned", replicas: 0)
        #expect(harness.administer(at: 0, .setReplicas(name: "pinned", 1)) == .done)
        #expect(shortTopics(harness) == 0)

        grow(harness, by: ["n2", "n3"])
        for nodeIndex in 0..<3 { #expect(shortTopics(harness, at: nodeIndex) == 2) }
        #expect(balance(harness) == .done)
        let names = ["implicit", "default", "single", "pinned"]
        #expect(harness.run { names.map { harness.replicas($0).count } == [3, 3, 1, 1] })
        #expect(shortTopics(harness) == 0)
    }

    @Test func `a configured count that did not fit is reached later`() {
        var options = NodeHarness.Options()
        options.topics = [TopicConfiguration(name: "wide", replicas: 5)]
        let harness = NodeHarness(options)
        #expect(harness.run { harness.isSettled("wide") })
        grow(harness, by: ["n4"])
        #expect(balance(harness) == .balanced(shortTopics: 1))
        #expect(harness.replicas("wide").count == 3)
        grow(harness, by: ["n5"])
        #expect(balance(harness) == .done)
        #expect(harness.run { harness.replicas("wide").count == 5 })
    }

    @Test func `replicas spread to a new node, unless only leaders are balanced`() {
        let harness = NodeHarness.news()
        let names = ["news"] + (0..<7).map { "t\($0)" }
        for name in names.dropFirst() { create(harness, name, replicas: 3) }
        grow(harness, by: ["n4"])
        func counts() -> [Int] {
            (0..<4).map { nodeIndex in names.count { harness.replicas($0).contains(nodeIndex) } }
        }
        #expect(harness.administer(at: 0, .balanceLeaders) == .done)
        #expect(counts() == [8, 8, 8, 0])
        #expect(balance(harness) == .done)
        #expect(harness.run { counts() == [6, 6, 6, 6] })
        #expect(harness.run { Set(names.compactMap { harness.leader($0) }).count == 4 })
    }
}
