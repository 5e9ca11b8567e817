import TestDisk
import Testing
import WiberBase
import WiberMeta
import WiberRaft

@testable import WiberLog
@testable import WiberNode
@testable import WiberReplica
@testable import WiberShardContext

@Suite("Checkpoints of the meta log")
struct MetaCheckpointTests {
    private func harness(nodes: Int = 3, topics: [String] = ["news"]) -> NodeHarness {
        var options = NodeHarness.Options()
        options.nodes = nodes
        options.topics = topics.map { TopicConfiguration(name: $0, replicas: min(3, nodes)) }
        options.cleanup.checkpointBytes = 2 << 10
        options.cleanup.trashDelay = .milliseconds(100)
        let harness = NodeHarness(options)
        #expect(harness.run { topics.allSatisfy(harness.isSettled) })
        return harness
    }

    private func create(_ harness: NodeHarness, _ name: String, replicas: Int = 1) {
        let topic = TopicConfiguration(name: name, replicas: replicas)
        #expect(harness.administer(at: 0, .createTopic(topic)) == .done)
    }

    private func delete(_ harness: NodeHarness, _ name: String) {
        #expect(harness.administer(at: 0, .deleteTopic(name: name)) == .done)
    }

    private func start(ofMetaLog harness: NodeHarness, _ nodeIndex: Int) -> LogIndex {
        harness.machines[nodeIndex].core?.store.logs.firstIndex(.meta) ?? .zero
    }

    /// Creates and deletes topics until no running node has any of the current meta entries.
    private func shorten(_ harness: NodeHarness) throws {
        let end = try #require(harness.machines[0].core?.store.logs.lastIndex(.meta))
        let running = harness.machines.indices.filter { harness.machines[$0].core != nil }
        for _ in 0..<100 {
            if running.allSatisfy({ start(ofMetaLog: harness, $0) > end.next }) { return }
            create(harness, "brief")
            delete(harness, "brief")
            harness.run(for: .milliseconds(50))
        }
        Issue.record("the meta log was not shortened")
    }

    private func stop(_ harness: NodeHarness, _ nodeIndex: Int) {
        harness.kill(nodeIndex)
        #expect(harness.becomesReady(0))
        harness.run(for: .seconds(2))
    }

    private func isCurrent(_ harness: NodeHarness, _ nodeIndex: Int) -> Bool {
        harness.becomesReady(nodeIndex)
            && harness.run {
                harness.machines[nodeIndex].core?.meta == harness.machines[0].core?.meta
            }
    }

    private func move(_ harness: NodeHarness, _ name: String, to nodes: [String]) {
        #expect(harness.administer(at: 0, .moveTopic(name: name, nodes: nodes)) == .done)
        #expect(harness.run { harness.machines[0].core?.meta.movingCount == 0 })
    }

    @Test func `files, slots and tables stay bounded while topics come and go`() throws {
        let harness = harness(nodes: 1)
        for number in 0..<200 {
            create(harness, "topic-\(number)")
            #expect(harness.publish(node: 0, "topic-\(number)", "text") == 1)
            delete(harness, "topic-\(number)")
            harness.run(for: .milliseconds(100))
        }
        let (core, disk) = (try #require(harness.machines[0].core), harness.machines[0].disk)
        #expect(core.store.logs.groups.count <= 48 && core.store.logs.slots.count <= 48)
        #expect(core.groups.count <= 3 && core.replicas.lifecycle.recoveredGroups.count <= 3)
        #expect(core.metric("wiber_meta_log_entries") < 40)
        #expect(disk.bytes("groups").count <= 48 << 10 && disk.bytes("hard").count == 8 << 10)
        #expect(disk.paths.count < 25, "\(disk.paths)")
        #expect(disk.paths.filter { $0.hasPrefix("meta/") }.flatMap(disk.bytes).count < 8 << 10)

        #expect(harness.publish(node: 0, "news", "before") == 1)
        harness.cutPower(0)
        #expect(try LogCheck.run(harness.machines[0].disk).isSound)
        harness.start(0)
        #expect(harness.becomesReady(0) && harness.machines[0].core?.meta.topicCount == 1)
        #expect(harness.publish(node: 0, "news", "after") == 2)
    }

    @Test(arguments: [false, true])
    func `a node that was away follows the deletions, creations and moves`(
        isRestarted: Bool
    ) throws {
        let harness = harness(nodes: 4, topics: ["news", "gone", "again", "left", "back"])
        for name in ["news", "gone", "again", "left", "back"] {
            _ = harness.administer(at: 0, .moveTopic(name: name, nodes: ["n1", "n2", "n3"]))
            #expect(harness.run { harness.replicas(name) == [0, 1, 2] && harness.isSettled(name) })
            #expect(harness.publish(node: 0, name, "old") == 1)
        }
        #expect(harness.run { harness.machines[0].core?.meta.movingCount == 0 })
        stop(harness, 2)
        for name in ["gone", "again"] { delete(harness, name) }
        create(harness, "again", replicas: 4)
        #expect(harness.publish(node: 0, "again", "new") == 1)
        for name in ["left", "back"] { move(harness, name, to: ["n1", "n2", "n4"]) }
        let back = AdminCommand.moveTopic(name: "back", nodes: ["n1", "n2", "n3"])
        #expect(harness.administer(at: 0, back) == .done)
        try shorten(harness)

        harness.start(2)
        if isRestarted {
            // The node loses its state while it has only the first piece of the checkpoint.
            #expect(harness.run { harness.counter("snapshots_installed", 2) > 0 })
            harness.cutPower(2)
            harness.start(2)
        }
        #expect(isCurrent(harness, 2))
        #expect(harness.run { harness.replicas("back") == [0, 1, 2] && harness.isSettled("back") })
        #expect(harness.run { harness.isSettled("again") })
        for (name, text) in [("news", "old"), ("back", "old"), ("again", "new")] {
            #expect(harness.messages(name, 2).map(\.text) == [text])
        }
        let core = try #require(harness.machines[2].core)
        let kept = ["news", "back", "again"].compactMap(core.meta.group(named:))
        #expect(core.store.logs.registeredGroups == ([.meta] + kept).sorted())
        #expect(try LogCheck.run(harness.machines[2].disk).isSound)
        #expect(harness.machines.compactMap(\.failure) == [])
    }

    @Test func `a new node joins from a checkpoint, and replaces a voter`() throws {
        let harness = harness()
        try shorten(harness)
        let new = harness.addMachine("n4")
        #expect(harness.administer(at: 0, .addNode(harness.address(new))) == .done)
        try shorten(harness)
        harness.start(new)
        #expect(isCurrent(harness, new))
        #expect(harness.administer(at: 0, .removeNode("n3")) == .done)
        #expect(
            harness.run(within: .seconds(30)) { harness.machines[0].core?.meta.nodes.count == 3 }
        )
        harness.kill(2)
        try shorten(harness)
        for nodeIndex in [0, 1, new] { harness.cutPower(nodeIndex) }
        for nodeIndex in [0, new] { harness.start(nodeIndex) }
        #expect(isCurrent(harness, new))
        #expect(harness.publish(node: new, "news", "a") == 1)
    }

    @Test func `a node whose meta segments are lost gets them back`() throws {
        let harness = harness()
        try shorten(harness)
        stop(harness, 2)
        let disk = harness.machines[2].disk
        for path in disk.paths where path.hasPrefix("meta/") { try disk.remove(path) }
        harness.start(2)
        #expect(isCurrent(harness, 2))
    }

    @Test func `a deleted configured topic stays deleted, also after a recovery`() throws {
        let harness = harness(nodes: 1, topics: ["news", "gone"])
        #expect(harness.publish(node: 0, "news", "a") == 1)
        delete(harness, "gone")
        try shorten(harness)
        for isRecovered in [false, true] {
            harness.kill(0)
            #expect(try NodeSalvage(harness.machines[0].disk).isIntact)
            if isRecovered { try harness.recover(0) }
            harness.start(0)
            #expect(harness.becomesReady(0))
            harness.run(for: .seconds(1))
            #expect(harness.machines[0].core?.meta.allTopics.map(\.configuration.name) == ["news"])
            #expect(harness.messages("news", 0).map(\.text) == ["a"])
        }
    }
}
