import TestDisk
import Testing
import WiberBase
import WiberMeta
import WiberRaft
import WiberTopic

@testable import WiberCluster
@testable import WiberNode
@testable import WiberReplica
@testable import WiberShardContext
@testable import WiberTransport

@Suite("Nodes of different releases in one cluster")
struct LevelTests {
    private func harness(
        _ release: Release = .current,
        nodes: Int = 3,
        seed: UInt64 = 1
    ) -> NodeHarness {
        var options = NodeHarness.Options()
        options.nodes = nodes
        options.seed = seed
        options.release = release
        let harness = NodeHarness(options)
        #expect(harness.publish(node: 0, "news", "a") != nil)
        #expect(harness.run { isReady(harness) })
        #expect(harness.run { levels(harness).allSatisfy { $0 >= 2 } })
        return harness
    }

    private func isReady(_ harness: NodeHarness) -> Bool {
        harness.machines.allSatisfy { $0.core.map { $0.readiness() == nil } ?? false }
    }

    private func change(_ harness: NodeHarness, _ nodeIndex: Int, to release: Release) {
        harness.kill(nodeIndex)
        harness.machines[nodeIndex].release = release
        harness.start(nodeIndex)
    }

    private func levels(_ harness: NodeHarness) -> [UInt16] {
        harness.machines.compactMap { $0.core?.meta.level.rawValue }
    }

    private func cluster(_ harness: NodeHarness, _ nodeIndex: Int) -> String {
        String(decoding: harness.machines[nodeIndex].core?.clusterJSON() ?? [], as: UTF8.self)
    }

    @Test func `damage on a minority before each step of an upgrade is repaired`() throws {
        let harness = harness()
        harness.fill("news")
        let history = harness.history("news", 0)
        for nodeIndex in 0..<3 {
            let paths = harness.segments("news", nodeIndex)
            #expect(paths.count > 2)
            let before = harness.machines[nodeIndex].disk.bytes(paths[0])
            harness.erase(paths[0], 4_096..<12_288, on: nodeIndex)
            try harness.machines[nodeIndex].disk.remove(paths[1])
            change(harness, nodeIndex, to: .new)
            #expect(harness.run { isReady(harness) })
            #expect(harness.history("news", nodeIndex) == history)
            #expect(harness.machines[nodeIndex].disk.bytes(paths[0]) == before)
        }
        #expect(harness.run { levels(harness) == [3, 3, 3] })
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func `the level rises once the last node supports it`(seed: UInt64) throws {
        let harness = harness(seed: seed)
        for nodeIndex in [1, 2] {
            change(harness, nodeIndex, to: .new)
            #expect(harness.run { isReady(harness) })
            harness.run(for: .seconds(3))
            #expect(levels(harness) == [2, 2, 2])
        }
        #expect(
            cluster(harness, 1).contains(
                #""feature_level_waits_for":"n1 supports only level 1 to 2""#
            )
        )
        #expect(cluster(harness, 1).contains(#""version":"1.0","feature_level_min":1"#))
        change(harness, 0, to: .new)
        #expect(harness.run { levels(harness) == [3, 3, 3] })
        #expect(harness.run { isReady(harness) })
        #expect(
            harness.run { harness.machines.allSatisfy { $0.core?.meta.isTestLevelMarked == true } }
        )
        harness.run(for: .seconds(1))
        let last = harness.machines[0].core?.groups[0].raft?.commitIndex ?? .zero
        harness.run(for: .seconds(5))
        #expect(
            harness.machines[0].core?.groups[0].raft?.commitIndex == last,
            "no command is proposed twice"
        )
        for nodeIndex in harness.machines.indices { harness.kill(nodeIndex) }
        for nodeIndex in harness.machines.indices { harness.start(nodeIndex) }
        #expect(harness.run { levels(harness) == [3, 3, 3] })
        #expect(harness.publish(node: 1, "news", "b") != nil)
    }

    @Test func `a command of a higher level is not written at a lower one`() throws {
        let harness = harness()
        #expect(
            harness.run {
                harness.machines[0].core?.meta.nodes.allSatisfy { $0.levels != nil } == true
            }
        )
        for nodeIndex in [0, 1] { change(harness, nodeIndex, to: .new) }
        harness.run(for: .seconds(5))
        let nodes = try #require(harness.machines[0].core?.meta.nodes)
        #expect(nodes.map(\.levels?.max.rawValue) == [3, 3, 2])
        #expect(nodes.map(\.software) == ["1.1", "1.1", "1.0"])
        #expect(harness.machines[0].core?.meta.isTestLevelMarked == false)
        let nodeIndex = try #require(harness.machines.firstIndex { $0.core?.decidesMeta == true })
        let core = try #require(harness.machines[nodeIndex].core)
        let last = core.groups[0].raft?.lastIndex
        core.cluster.meta.propose(.markTestLevel)
        #expect(core.groups[0].raft?.lastIndex == last, "it is not proposed either")
    }

    @Test func `a node that is down blocks the level until it is removed`() throws {
        let harness = harness(nodes: 4)
        harness.kill(3)
        for nodeIndex in 0...2 { change(harness, nodeIndex, to: .new) }
        harness.run(for: .seconds(6))
        #expect(levels(harness) == [2, 2, 2])
        #expect(cluster(harness, 0).contains(#""feature_level_waits_for":"n4 is down""#))
        #expect(harness.administer(at: 0, .removeNode("n4")) == .done)
        #expect(harness.run { levels(harness) == [3, 3, 3] })
    }

    @Test func `a node whose release is too old is refused, and both sides say why`() throws {
        let harness = harness(.new)
        #expect(harness.run { levels(harness) == [3, 3, 3] })
        harness.run(for: .seconds(1))
        // The node's own data directory requires the newer release.
        change(harness, 1, to: .current)
        let failure = try #require(harness.machines[1].failure)
        #expect(failure.contains("The data directory of n2 was written by wiber 1.1"), "\(failure)")
        #expect(harness.run { harness.publish(node: 0, "news", "b") != nil })
        change(harness, 1, to: .new)
        #expect(harness.run { isReady(harness) })
        #expect(harness.machines[1].failure == nil)

        // With an empty disk, the node starts, and its peers reject it.
        harness.wipe(2)
        harness.machines[2].release = .current
        #expect(harness.run { harness.machines.contains { $0.core?.decidesMeta == true } })
        #expect(harness.run { harness.administer(at: 0, .replaceNode("n3", by: nil)) == .done })
        harness.start(2)
        harness.run(for: .seconds(5))
        let core = try #require(harness.machines[2].core)
        let expected =
            "The cluster is at feature level 3, but node n3 (wiber 1.0) supports only 1 to 2"
        #expect(core.readiness()?.contains(expected) == true, "\(core.readiness() ?? "")")
        #expect(
            harness.logLines.contains {
                $0.contains("n1: peer handshake rejected") && $0.contains(expected)
            }
        )
        #expect(harness.publish(node: 1, "news", "c") != nil)
        #expect(
            harness.machines[0].core?.meta.node(named: "n3")?.storeID == .zero,
            "the node is not admitted"
        )
        change(harness, 2, to: .new)
        #expect(harness.run(within: .seconds(30)) { isReady(harness) })
        #expect(harness.run { harness.machines[2].core?.meta.level == .test })
    }

    @Test(arguments: 1...6 as ClosedRange<UInt64>)
    func `a node that is downgraded while the level rises gets an error`(
        seed: UInt64
    ) throws {
        let harness = harness(.new, seed: seed)
        // If the superblock does not have the new level yet, the peers reject the node.
        #expect(harness.run { levels(harness).contains(3) })
        let nodeIndex = Int(seed % 3)
        harness.cutPower(nodeIndex)
        harness.machines[nodeIndex].release = .current
        harness.start(nodeIndex)
        harness.run(for: .seconds(5))
        let text =
            harness.machines[nodeIndex].failure ?? harness.machines[nodeIndex].core?.readiness()
            ?? ""
        #expect(text.contains("feature level 3"), "\(text)")
        let others = harness.machines.indices.filter { $0 != nodeIndex }
        #expect(
            harness.run { others.allSatisfy { harness.machines[$0].core?.meta.level == .test } }
        )
        #expect(harness.publish(node: others[0], "news", "b") != nil)
        change(harness, nodeIndex, to: .new)
        #expect(harness.run { isReady(harness) })
    }

    @Test func `a node that is a release ahead works at the cluster's level, or waits`() throws {
        let harness = harness()
        var ahead = Release(name: "1.2", levels: LevelRange(.base, FeatureLevel(rawValue: 4)))
        change(harness, 2, to: ahead)
        #expect(harness.run { isReady(harness) })
        ahead.levels = LevelRange(.test, FeatureLevel(rawValue: 4))
        change(harness, 2, to: ahead)
        let failure = try #require(harness.machines[2].failure)
        #expect(failure.contains("run a release that supports level 2"), "\(failure)")
    }

    @Test func `nodes use the highest protocol version that both support`() throws {
        let harness = harness(.new)
        var next = Release.new
        next.wire = WireVersions(14, 15)
        change(harness, 0, to: next)
        #expect(harness.run { isReady(harness) })
        change(harness, 1, to: next)
        #expect(harness.run { isReady(harness) })
        let core = try #require(harness.machines[0].core)
        #expect(core.peers.dropFirst().map(\.wireVersion) == [15, 14])
        #expect(harness.publish(node: 0, "news", "b") != nil)
        #expect(harness.run { harness.isSettled("news") })

        next.wire = WireVersions(15, 15)
        change(harness, 0, to: next)
        harness.run(for: .seconds(5))
        let expected = "Node n1 supports peer protocol version 15, but node n3 supports version 14"
        #expect(
            harness.logLines.contains {
                $0.contains("n3: peer handshake rejected") && $0.contains(expected)
            }
        )
        #expect(harness.logLines.contains { $0.contains("n1: handshake rejected by peer") })
        #expect(harness.run { harness.publish(node: 1, "news", "c") != nil })
    }

    @Test func `an unknown command in the meta log stops the node`() throws {
        let harness = harness(nodes: 1)
        let core = try #require(harness.machines[0].core)
        let raft = try #require(core.groups[0].raft)
        let chunk = core.groups[0].topic.control(
            .meta,
            [5, 99],
            group: .meta,
            entry: EntryID(index: raft.lastIndex.next, term: raft.currentTerm),
            wall: Timestamp(1)
        )
        core.replicas.consensus.propose(0, chunk)
        #expect(harness.run { harness.machines[0].failure != nil })
        #expect(
            harness.machines[0].failure?.contains("Start node n1 with the same release") == true
        )
    }
}
