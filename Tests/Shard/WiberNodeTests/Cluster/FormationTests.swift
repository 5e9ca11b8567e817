import Testing
import WiberBase
import WiberRaft

@testable import WiberNode
@testable import WiberReplica
@testable import WiberTransport

@Suite("Cluster formation")
struct FormationTests {
    @Test(arguments: 1...12)
    func `formation survives a power cut when only one node has recorded it`(seed: UInt64) {
        let harness = NodeHarness(nodes: 3, seed: seed)
        #expect(harness.run { harness.formed.count == 1 })
        for nodeIndex in 0..<3 { harness.cutPower(nodeIndex) }
        harness.run(for: .seconds(1))
        for nodeIndex in 0..<3 { harness.start(nodeIndex) }
        #expect(harness.run { harness.publish(node: 0, "news", "first") != nil })
        #expect(harness.run { harness.formed.count == 3 })
    }

    @Test(arguments: 1...4)
    func `a node that missed the formation helps to elect one that did not`(seed: UInt64) {
        let harness = NodeHarness(nodes: 3, seed: seed)
        for nodeIndex in 0..<2 { harness.restartForced(nodeIndex) }
        #expect(harness.run { harness.haveMet })
        harness.isolate(2)
        #expect(harness.run { harness.formed == [0, 1] })
        harness.wipe(1)
        harness.heal()
        #expect(harness.run { harness.publish(node: 2, "news", "first") != nil })
        #expect(harness.formed == [0, 2])
    }

    @Test(arguments: 1...6)
    func `until a cluster has formed, a term belongs to one node`(seed: UInt64) {
        let harness = NodeHarness(nodes: 3, seed: seed)
        var led: [UInt64: Int] = [:]
        for round in 0..<2_000 where harness.formed.isEmpty {
            harness.run(for: .milliseconds(2))
            for nodeIndex in 0..<3 {
                guard
                    let view = harness.machines[nodeIndex].core?.inspector.view(
                        GroupSlot.meta
                    ),
                    view.role == .candidate || view.role == .leader
                else { continue }
                #expect((view.term.rawValue - 1) % 3 == UInt64(nodeIndex))
                #expect(
                    led.updateValue(nodeIndex, forKey: view.term.rawValue) ?? nodeIndex == nodeIndex
                )
            }
            guard round % 40 == 39, round < 1_000 else { continue }
            harness.wipe(round / 40 % 3)
            harness.start(round / 40 % 3)
        }
        #expect(!led.isEmpty)
        #expect(harness.run { !harness.formed.isEmpty })
    }

    @Test(arguments: 1...4)
    func `a wiped node cannot form a quorum with a lagging node`(seed: UInt64) {
        let harness = NodeHarness(nodes: 3, seed: seed)
        #expect(harness.run { harness.publish(node: 0, "news", "first") != nil })
        harness.isolate(2)
        #expect(harness.run { harness.publish(node: 0, "news", "on two nodes") != nil })
        harness.kill(0)
        harness.wipe(1)
        harness.heal()
        harness.start(1)
        harness.run(for: .seconds(10))
        #expect(harness.leader("news") == nil)
        #expect(harness.machines[1].failure?.contains("replace-node") == true)
        harness.start(0)
        #expect(
            harness.run { harness.messages("news", 2).map(\.text) == ["first", "on two nodes"] }
        )
    }

    @Test(arguments: [3, 7])
    func `a cluster waits for its last founder, and names it`(nodes: Int) throws {
        let harness = NodeHarness(nodes: nodes)
        harness.wipe(nodes - 1)
        harness.run(for: .seconds(5))
        #expect(harness.formed.isEmpty)
        let reason = try #require(harness.machines[0].core?.readiness())
        #expect(reason.contains("waiting for n\(nodes)."), "\(reason)")
        #expect(reason.contains("--force-bootstrap"))
        harness.start(nodes - 1)
        #expect(harness.run { harness.formed.count == nodes })
    }

    @Test func `one forced node forms a cluster with a majority, and the rest joins later`() {
        let harness = NodeHarness()
        harness.wipe(2)
        harness.restartForced(1)
        #expect(harness.run { harness.publish(node: 0, "news", "first") != nil })
        harness.start(2)
        #expect(harness.run { harness.messages("news", 2).map(\.text) == ["first"] })
    }

    @Test(arguments: [false, true])
    func `two empty nodes do not shut out the node with the data`(isForced: Bool) throws {
        let harness = NodeHarness()
        #expect(harness.run { harness.publish(node: 0, "news", "first") != nil })
        #expect(harness.run { harness.isSettled("news") })
        // The flag is safe only while the node with the data is reachable.
        if !isForced { harness.kill(0) }
        for nodeIndex in 1...2 { harness.wipe(nodeIndex) }
        for nodeIndex in 1...2 { harness.machines[nodeIndex].forcesBootstrap = isForced }
        for nodeIndex in 1...2 { harness.start(nodeIndex) }
        harness.run(for: .seconds(5))
        harness.start(0)
        harness.run(for: .seconds(5))
        #expect(harness.formed == [0])
        let advice = try #require(harness.machines[1].core?.readiness())
        #expect(advice.contains("wiber data recover"), "\(advice)")
        #expect(!advice.contains("replace-node"), "\(advice)")
    }
}

extension NodeHarness {
    fileprivate func restartForced(_ nodeIndex: Int) {
        kill(nodeIndex)
        machines[nodeIndex].forcesBootstrap = true
        start(nodeIndex)
    }

    /// The machines that belong to a cluster.
    fileprivate var formed: [Int] {
        machines.indices.filter { machines[$0].core?.inspector.isFormed == true }
    }

    /// Whether every node knows the store ID of every other node.
    fileprivate var haveMet: Bool {
        machines.allSatisfy { machine in
            guard let core = machine.core else { return false }
            return core.peers.allSatisfy { $0.id == core.selfID || $0.storeID != .zero }
        }
    }
}
