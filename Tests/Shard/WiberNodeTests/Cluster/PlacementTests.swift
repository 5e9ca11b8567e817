import Testing
import WiberBase
import WiberMeta
import WiberRaft
import WiberSettings

@testable import WiberNode
@testable import WiberReplica
@testable import WiberShardContext

@Suite("Placement by node tags")
struct PlacementTests {
    /// Six nodes in three zones.
    ///
    /// Nodes n1, n3 and n5 have a fast disk.
    private static let tags = [
        ["ssd", "zone:a"], ["zone:a"], ["ssd", "zone:b"], ["zone:b"], ["ssd", "zone:c"], ["zone:c"],
    ]

    /// A cluster that creates the topic `news` once it knows the tags of all nodes.
    private func harness(
        _ placement: TopicConfiguration.Placement = .init(),
        replicas: Int = 3,
        seed: UInt64 = 1
    ) -> NodeHarness {
        var options = NodeHarness.Options()
        options.nodes = Self.tags.count
        options.tags = Self.tags
        options.seed = seed
        let harness = NodeHarness(options)
        #expect(harness.run { areTagsKnown(harness) })
        var topic = TopicConfiguration(name: "news", replicas: replicas)
        topic.placement = placement
        #expect(harness.administer(at: 1, .createTopic(topic)) == .done)
        return harness
    }

    private func areTagsKnown(_ harness: NodeHarness) -> Bool {
        harness.machines.allSatisfy { $0.core?.meta.nodes.map(\.tags) == Self.tags }
    }

    private func isReplicated(_ harness: NodeHarness, on nodeIndices: [Int]) -> Bool {
        harness.isSettled("news") && harness.replicas("news") == nodeIndices
            && harness.machines.allSatisfy { machine in
                guard let meta = machine.core?.meta, let id = meta.group(named: "news") else {
                    return machine.core == nil
                }
                return meta.topic(id)?.move == nil
            }
    }

    private func update(
        _ harness: NodeHarness,
        at nodeIndex: Int,
        _ change: (inout TopicChanges) -> Void
    ) -> AdminOutcome? {
        var changes = TopicChanges()
        change(&changes)
        return harness.administer(at: nodeIndex, .updateTopic(name: "news", changes))
    }

    private func refusal(_ outcome: AdminOutcome?) -> String {
        if let text = outcome?.refusal { return text }
        return "not refused: \(String(describing: outcome))"
    }

    /// Restarts a node with other tags.
    private func retag(_ harness: NodeHarness, _ nodeIndex: Int, _ tags: [String]) {
        harness.kill(nodeIndex)
        harness.machines[nodeIndex].tags = tags
        harness.start(nodeIndex)
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func `a configured topic waits for the tags, and is placed by them`(seed: UInt64) {
        var topic = TopicConfiguration(name: "news", replicas: 3)
        topic.placement = .init(tags: ["ssd"], spread: "zone")
        var options = NodeHarness.Options()
        options.nodes = Self.tags.count
        options.tags = Self.tags
        options.seed = seed
        options.topics = [topic]
        let harness = NodeHarness(options)
        #expect(harness.run { isReplicated(harness, on: [0, 2, 4]) })
        #expect(harness.publish(node: 1, "news", "x") == 1)
        #expect(harness.run { areTagsKnown(harness) })
        let json = harness.machines[5].core.map {
            String(decoding: $0.clusterJSON(), as: UTF8.self)
        }
        #expect(json?.contains(#""tags":["ssd","zone:b"]"#) == true)
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func `a new placement moves a topic in use, and keeps every message`(
        seed: UInt64
    ) throws {
        let harness = harness(.init(tags: ["ssd"]), seed: seed)
        #expect(harness.run { isReplicated(harness, on: [0, 2, 4]) })
        let client = harness.connect(to: 1)
        harness.ask(client, (0..<40).map { "PUBID news \($0) text-\($0)" })
        let early = update(harness, at: 3) { $0["placement.tags"] = .list(["zone:a"]) }
        #expect(refusal(early).contains("only 2 nodes are available"))
        #expect(harness.administer(at: 3, .setReplicas(name: "news", 2)) == .done)
        #expect(harness.run { harness.replicas("news").count == 2 })
        #expect(update(harness, at: 3) { $0["placement.tags"] = .list(["zone:a"]) } == .done)
        #expect(harness.run(within: .seconds(30)) { isReplicated(harness, on: [0, 1]) })
        let unanswered = harness.answers(client).enumerated().filter { !$1.hasPrefix("OK ") }
        let again = harness.connect(to: 1)
        harness.ask(again, unanswered.map { "PUBID news \($0.offset) text-\($0.offset)" })
        #expect(harness.answers(again).allSatisfy { $0.hasPrefix("OK ") })
        #expect(harness.run { harness.messages("news", 1).count == 40 })
        // Removing the placement rule moves nothing.
        #expect(update(harness, at: 0) { $0["placement.tags"] = .list([]) } == .done)
        harness.run(for: .seconds(3))
        #expect(isReplicated(harness, on: [0, 1]))
    }

    @Test func `an impossible placement is refused with a list of node tags`() {
        let harness = harness(.init(spread: "zone"))
        #expect(harness.run { harness.isSettled("news") })
        let all = "n1 has ssd zone:a, n2 has zone:a, n3 has ssd zone:b"
        var other = TopicConfiguration(name: "other", replicas: 4)
        other.placement.tags = ["ssd"]
        for (outcome, expected) in [
            (
                harness.administer(at: 1, .createTopic(other)),
                "4 replicas on nodes tagged ssd: only 3 nodes are available (" + all
            ),
            (
                harness.administer(at: 1, .setReplicas(name: "news", 5)),
                "5 replicas on nodes with distinct zone tags: only 3 nodes are available ("
                    + all
            ),
            (
                update(harness, at: 1) { $0["placement.tags"] = .list(["tape"]) },
                "on nodes tagged tape with distinct zone tags: no node is available ("
                    + all
            ),
            (
                harness.administer(at: 1, .moveTopic(name: "news", nodes: ["n1", "n2", "n3"])),
                "placement, which requires replicas on nodes with distinct zone tags (" + all
            ),
        ] {
            #expect(refusal(outcome).contains(expected), "\(refusal(outcome))")
        }
        #expect(harness.publish(node: 0, "news", "x") == 1)
    }

    @Test(arguments: 1...3 as ClosedRange<UInt64>)
    func `draining and removing a node move topics only to eligible nodes`(
        seed: UInt64
    ) {
        let harness = harness(.init(spread: "zone"), seed: seed)
        #expect(harness.run { isReplicated(harness, on: [0, 2, 4]) })
        #expect(harness.administer(at: 1, .drain(node: "n1", true)) == .done)
        #expect(harness.run(within: .seconds(30)) { isReplicated(harness, on: [1, 2, 4]) })
        #expect(harness.administer(at: 1, .removeNode("n3")) == .done)
        #expect(harness.run(within: .seconds(30)) { isReplicated(harness, on: [1, 3, 4]) })
        // The last node of a zone keeps its replica when drained, and cannot be removed.
        #expect(harness.administer(at: 1, .drain(node: "n4", true)) == .done)
        harness.run(for: .seconds(3))
        #expect(isReplicated(harness, on: [1, 3, 4]))
        #expect(harness.administer(at: 1, .drain(node: "n4", false)) == .done)
        let expected = "Topic news needs node n4. Cannot place 3 replicas on nodes"
        #expect(refusal(harness.administer(at: 1, .removeNode("n4"))).contains(expected))
        #expect(harness.publish(node: 1, "news", "x") == 1)
    }

    @Test(arguments: 1...3 as ClosedRange<UInt64>)
    func `a node whose tags change gives up replicas that no longer match`(seed: UInt64) {
        let harness = harness(.init(tags: ["ssd"]), replicas: 2, seed: seed)
        #expect(harness.run { isReplicated(harness, on: [0, 2]) })
        #expect(harness.publish(node: 1, "news", "x") == 1)
        retag(harness, 0, ["zone:a"])
        #expect(harness.run(within: .seconds(30)) { isReplicated(harness, on: [2, 4]) })
        // The replica stays until an eligible node is available.
        retag(harness, 2, [])
        harness.run(for: .seconds(3))
        #expect(isReplicated(harness, on: [2, 4]))
        let metric = harness.machines[4].core?.metrics().first {
            $0.name == "wiber_topics_misplaced"
        }
        #expect(metric?.value == 1)
        retag(harness, 5, ["ssd"])
        #expect(harness.run(within: .seconds(30)) { isReplicated(harness, on: [4, 5]) })
        #expect(harness.messages("news", 5).map(\.text) == ["x"])
        #expect(harness.machines.compactMap(\.failure) == [])
    }

    @Test func `a replacement node gets topics once its tags are known`() {
        let harness = harness(.init(tags: ["ssd"]))
        #expect(harness.run { isReplicated(harness, on: [0, 2, 4]) })
        #expect(harness.publish(node: 1, "news", "x") == 1)
        harness.wipe(4)
        harness.run(for: .milliseconds(100))
        #expect(harness.administer(at: 1, .replaceNode("n5", by: nil)) == .done)
        harness.run(for: .seconds(3))
        let meta = harness.machines[1].core?.meta
        #expect(meta?.group(named: "news").flatMap { meta?.topic($0) }?.move == nil)
        harness.start(4)
        #expect(harness.run(within: .seconds(30)) { isReplicated(harness, on: [0, 2, 4]) })
        #expect(harness.run { harness.messages("news", 4).map(\.text) == ["x"] })
    }

    @Test func `a topic is not created if most of its nodes are down`() {
        let harness = harness()
        for nodeIndex in [0, 2] { harness.kill(nodeIndex) }
        #expect(harness.run { harness.machines.contains { $0.core?.decidesMeta == true } })
        harness.run(for: .seconds(1))
        var topic = TopicConfiguration(name: "other", replicas: 3)
        topic.placement.tags = ["ssd"]
        let expected = "nodes are up. Start n1, n3, or replace or add nodes"
        let text = refusal(harness.administer(at: 1, .createTopic(topic)))
        #expect(text.contains(expected), "\(text)")
        harness.start(0)
        #expect(harness.run { harness.administer(at: 1, .createTopic(topic)) == .done })
        #expect(harness.run { harness.publish(node: 1, "other", "x") == 1 })
    }

    @Test func `without tags, the meta log stays idle`() {
        let harness = NodeHarness.news()
        harness.run(for: .seconds(2))
        let last = harness.machines[0].core?.groups[0].raft?.commitIndex
        harness.run(for: .seconds(5))
        #expect(harness.machines[0].core?.groups[0].raft?.commitIndex == last)
        #expect(!harness.logLines.contains { $0.contains("node tags changed") })
    }
}
