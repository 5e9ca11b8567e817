import Testing
import WiberBase
import WiberMeta
import WiberRaft

@testable import WiberNode
@testable import WiberReplica
@testable import WiberShard

@Suite("Topics are only on nodes that they may be on")
struct PlacementTests {
    /// Six nodes in three zones, the odd ones with a fast disk.
    private static let tags = [
        ["ssd", "zone:a"], ["zone:a"], ["ssd", "zone:b"], ["zone:b"], ["ssd", "zone:c"], ["zone:c"],
    ]

    /// A cluster that knows all tags, and then the topic `news`.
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

    private func isHeld(_ harness: NodeHarness, by places: [Int]) -> Bool {
        harness.isSettled("news") && harness.replicas("news") == places
            && harness.machines.allSatisfy { machine in
                guard let meta = machine.core?.meta, let id = meta.group(named: "news") else {
                    return machine.core == nil
                }
                return meta.topic(id)?.move == nil
            }
    }

    private func update(
        _ harness: NodeHarness,
        at place: Int,
        _ change: (inout TopicChanges) -> Void
    ) -> AdminOutcome? {
        var changes = TopicChanges()
        change(&changes)
        return harness.administer(at: place, .updateTopic(name: "news", changes))
    }

    private func refusal(_ outcome: AdminOutcome?) -> String {
        if case .refused(let text)? = outcome { return text }
        return "not refused: \(String(describing: outcome))"
    }

    /// Starts a machine again that says something else of itself.
    private func retag(_ harness: NodeHarness, _ place: Int, _ tags: [String]) {
        harness.kill(place)
        harness.machines[place].tags = tags
        harness.start(place)
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func `a topic of the configuration waits for the tags, and is where they are`(seed: UInt64) {
        var topic = TopicConfiguration(name: "news", replicas: 3)
        topic.placement = .init(tags: ["ssd"], spread: "zone")
        var options = NodeHarness.Options()
        options.nodes = Self.tags.count
        options.tags = Self.tags
        options.seed = seed
        options.topics = [topic]
        let harness = NodeHarness(options)
        #expect(harness.run { isHeld(harness, by: [0, 2, 4]) })
        #expect(harness.publish(node: 1, "news", "x") == 1)
        #expect(harness.run { areTagsKnown(harness) })
        let json = harness.machines[5].core.map {
            String(decoding: $0.clusterJSON(), as: UTF8.self)
        }
        #expect(json?.contains(#""tags":["ssd","zone:b"]"#) == true)
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func `another placement moves the topic while it is used, and every message is kept`(
        seed: UInt64
    ) throws {
        let harness = harness(.init(tags: ["ssd"]), seed: seed)
        #expect(harness.run { isHeld(harness, by: [0, 2, 4]) })
        let client = harness.connect(to: 1)
        harness.ask(client, (0..<40).map { "PUBID news \($0) text-\($0)" })
        let early = update(harness, at: 3) { $0.placementTags = ["zone:a"] }
        #expect(refusal(early).contains("only 2 nodes are available"))
        #expect(harness.administer(at: 3, .setReplicas(name: "news", 2)) == .done)
        #expect(harness.run { harness.replicas("news").count == 2 })
        #expect(update(harness, at: 3) { $0.placementTags = ["zone:a"] } == .done)
        #expect(harness.run(within: .seconds(30)) { isHeld(harness, by: [0, 1]) })
        let unanswered = harness.answers(client).enumerated().filter { !$1.hasPrefix("OK ") }
        let again = harness.connect(to: 1)
        harness.ask(again, unanswered.map { "PUBID news \($0.offset) text-\($0.offset)" })
        #expect(harness.answers(again).allSatisfy { $0.hasPrefix("OK ") })
        #expect(harness.run { harness.messages("news", 1).count == 40 })
        // Without a placement it stays where it is.
        #expect(update(harness, at: 0) { $0.placementTags = [] } == .done)
        harness.run(for: .seconds(3))
        #expect(isHeld(harness, by: [0, 1]))
    }

    @Test func `what cannot be is refused, and the words say which nodes have which tags`() {
        let harness = harness(.init(spread: "zone"))
        #expect(harness.run { harness.isSettled("news") })
        let all = "n1 has ssd zone:a, n2 has zone:a, n3 has ssd zone:b"
        var other = TopicConfiguration(name: "other", replicas: 4)
        other.placement.tags = ["ssd"]
        for (outcome, words) in [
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
                update(harness, at: 1) { $0.placementTags = ["tape"] },
                "on nodes tagged tape with distinct zone tags: no node is available ("
                    + all
            ),
            (
                harness.administer(at: 1, .moveTopic(name: "news", nodes: ["n1", "n2", "n3"])),
                "placement, which requires replicas on nodes with distinct zone tags (" + all
            ),
        ] {
            #expect(refusal(outcome).contains(words), "\(refusal(outcome))")
        }
        #expect(harness.publish(node: 0, "news", "x") == 1)
    }

    @Test(arguments: 1...3 as ClosedRange<UInt64>)
    func `a drained node and one that leaves give topics only to those that may have them`(
        seed: UInt64
    ) {
        let harness = harness(.init(spread: "zone"), seed: seed)
        #expect(harness.run { isHeld(harness, by: [0, 2, 4]) })
        #expect(harness.administer(at: 1, .drain(node: "n1", true)) == .done)
        #expect(harness.run(within: .seconds(30)) { isHeld(harness, by: [1, 2, 4]) })
        #expect(harness.administer(at: 1, .removeNode("n3")) == .done)
        #expect(harness.run(within: .seconds(30)) { isHeld(harness, by: [1, 3, 4]) })
        // The last one of its zone stays, drained or not, and does not leave.
        #expect(harness.administer(at: 1, .drain(node: "n4", true)) == .done)
        harness.run(for: .seconds(3))
        #expect(isHeld(harness, by: [1, 3, 4]))
        #expect(harness.administer(at: 1, .drain(node: "n4", false)) == .done)
        let words = "Topic news needs node n4. Cannot place 3 replicas on nodes"
        #expect(refusal(harness.administer(at: 1, .removeNode("n4"))).contains(words))
        #expect(harness.publish(node: 1, "news", "x") == 1)
    }

    @Test(arguments: 1...3 as ClosedRange<UInt64>)
    func `a node whose tags change gives away what it may not hold any more`(seed: UInt64) {
        let harness = harness(.init(tags: ["ssd"]), replicas: 2, seed: seed)
        #expect(harness.run { isHeld(harness, by: [0, 2]) })
        #expect(harness.publish(node: 1, "news", "x") == 1)
        retag(harness, 0, ["zone:a"])
        #expect(harness.run(within: .seconds(30)) { isHeld(harness, by: [2, 4]) })
        // With nowhere to go it stays, and moves once there is a place.
        retag(harness, 2, [])
        harness.run(for: .seconds(3))
        #expect(isHeld(harness, by: [2, 4]))
        let metric = harness.machines[4].core?.metrics().first {
            $0.name == "wiber_topics_misplaced"
        }
        #expect(metric?.value == 1)
        retag(harness, 5, ["ssd"])
        #expect(harness.run(within: .seconds(30)) { isHeld(harness, by: [4, 5]) })
        #expect(harness.messages("news", 5).map(\.text) == ["x"])
        #expect(harness.machines.compactMap(\.failure) == [])
    }

    @Test func `a node that joins, or takes another's place, gets topics once its tags are known`()
    {
        let harness = harness(.init(tags: ["ssd"]))
        #expect(harness.run { isHeld(harness, by: [0, 2, 4]) })
        #expect(harness.publish(node: 1, "news", "x") == 1)
        harness.wipe(4)
        harness.run(for: .milliseconds(100))
        #expect(harness.administer(at: 1, .replaceNode("n5", by: nil)) == .done)
        harness.run(for: .seconds(3))
        let meta = harness.machines[1].core?.meta
        #expect(meta?.group(named: "news").flatMap { meta?.topic($0) }?.move == nil)
        harness.start(4)
        #expect(harness.run(within: .seconds(30)) { isHeld(harness, by: [0, 2, 4]) })
        #expect(harness.run { harness.messages("news", 4).map(\.text) == ["x"] })
    }

    @Test func `a topic is not made where most nodes are down: it might never decide anything`() {
        let harness = harness()
        for place in [0, 2] { harness.kill(place) }
        #expect(harness.run { harness.machines.contains { $0.core?.decidesMeta == true } })
        harness.run(for: .seconds(1))
        var topic = TopicConfiguration(name: "other", replicas: 3)
        topic.placement.tags = ["ssd"]
        let words = "nodes are up. Start n1, n3, or replace or add nodes"
        let text = refusal(harness.administer(at: 1, .createTopic(topic)))
        #expect(text.contains(words), "\(text)")
        harness.start(0)
        #expect(harness.run { harness.administer(at: 1, .createTopic(topic)) == .done })
        #expect(harness.run { harness.publish(node: 1, "other", "x") == 1 })
    }

    @Test func `without tags nothing is written down, and nothing moves`() {
        let harness = NodeHarness.news()
        harness.run(for: .seconds(2))
        let last = harness.machines[0].core?.groups[0].raft?.commitIndex
        harness.run(for: .seconds(5))
        #expect(harness.machines[0].core?.groups[0].raft?.commitIndex == last)
        #expect(!harness.story.contains { $0.contains("node tags changed") })
    }
}
