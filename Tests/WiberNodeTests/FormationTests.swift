import Testing
import WiberBase
import WiberRaft

@testable import WiberNode

@Suite("A cluster that forms")
struct FormationTests {
    @Test(arguments: 1...12)
    func `the power may go when one node alone knows that the cluster exists`(seed: UInt64) {
        let lab = NodeLab(nodes: 3, seed: seed)
        #expect(lab.run { lab.formed.count == 1 })
        for place in 0..<3 { lab.cutPower(place) }
        lab.run(for: .seconds(1))
        for place in 0..<3 { lab.start(place) }
        #expect(lab.run { lab.publish(node: 0, "news", "first") != nil })
        #expect(lab.run { lab.formed.count == 3 })
    }

    @Test(arguments: 1...4)
    func `a node that missed the formation helps to elect one that did not`(seed: UInt64) {
        let lab = NodeLab(nodes: 3, seed: seed)
        for place in 0..<2 { lab.restartForced(place) }
        #expect(lab.run { lab.haveMet })
        lab.isolate(2)
        #expect(lab.run { lab.formed == [0, 1] })
        lab.wipe(1)
        lab.heal()
        #expect(lab.run { lab.publish(node: 2, "news", "first") != nil })
        #expect(lab.formed == [0, 2])
    }

    @Test(arguments: 1...6)
    func `until a cluster has formed, a term belongs to one node`(seed: UInt64) {
        let lab = NodeLab(nodes: 3, seed: seed)
        var led: [UInt64: Int] = [:]
        for round in 0..<2_000 where lab.formed.isEmpty {
            lab.run(for: .milliseconds(2))
            for place in 0..<3 {
                guard let view = lab.machines[place].core?.view(ShardCore.metaSlot),
                    view.role == .candidate || view.role == .leader
                else { continue }
                #expect((view.term.rawValue - 1) % 3 == UInt64(place))
                #expect(led.updateValue(place, forKey: view.term.rawValue) ?? place == place)
            }
            guard round % 40 == 39, round < 1_000 else { continue }
            lab.wipe(round / 40 % 3)
            lab.start(round / 40 % 3)
        }
        #expect(!led.isEmpty)
        #expect(lab.run { !lab.formed.isEmpty })
    }

    @Test(arguments: 1...4)
    func `an empty disk in the place of one that acknowledged helps nobody`(seed: UInt64) {
        let lab = NodeLab(nodes: 3, seed: seed)
        #expect(lab.run { lab.publish(node: 0, "news", "first") != nil })
        lab.isolate(2)
        #expect(lab.run { lab.publish(node: 0, "news", "on two nodes") != nil })
        lab.kill(0)
        lab.wipe(1)
        lab.heal()
        lab.start(1)
        lab.run(for: .seconds(10))
        #expect(lab.leader("news") == nil)
        #expect(lab.machines[1].failure?.contains("replace-node") == true)
        lab.start(0)
        #expect(lab.run { lab.messages("news", 2).map(\.text) == ["first", "on two nodes"] })
    }

    @Test(arguments: [3, 7])
    func `a cluster waits for its last founder, and names it`(nodes: Int) throws {
        let lab = NodeLab(nodes: nodes)
        lab.wipe(nodes - 1)
        lab.run(for: .seconds(5))
        #expect(lab.formed.isEmpty)
        let reason = try #require(lab.machines[0].core?.readiness())
        #expect(reason.contains("waiting for n\(nodes)."), "\(reason)")
        #expect(reason.contains("--force-bootstrap"))
        lab.start(nodes - 1)
        #expect(lab.run { lab.formed.count == nodes })
    }

    @Test func `one forced node forms a cluster with a majority, and the rest joins later`() {
        let lab = NodeLab()
        lab.wipe(2)
        lab.restartForced(1)
        #expect(lab.run { lab.publish(node: 0, "news", "first") != nil })
        lab.start(2)
        #expect(lab.run { lab.messages("news", 2).map(\.text) == ["first"] })
    }

    @Test(arguments: [false, true])
    func `two empty nodes do not shut out the node with the data`(isForced: Bool) throws {
        let lab = NodeLab()
        #expect(lab.run { lab.publish(node: 0, "news", "first") != nil })
        #expect(lab.run { lab.isSettled("news") })
        // The flag is safe only while the node with the data is reachable.
        if !isForced { lab.kill(0) }
        for place in 1...2 { lab.wipe(place) }
        for place in 1...2 { lab.machines[place].forcesBootstrap = isForced }
        for place in 1...2 { lab.start(place) }
        lab.run(for: .seconds(5))
        lab.start(0)
        lab.run(for: .seconds(5))
        #expect(lab.formed == [0])
        let advice = try #require(lab.machines[1].core?.readiness())
        #expect(advice.contains("wiber data recover"), "\(advice)")
        #expect(!advice.contains("replace-node"), "\(advice)")
    }
}

extension NodeLab {
    fileprivate func restartForced(_ place: Int) {
        kill(place)
        machines[place].forcesBootstrap = true
        start(place)
    }

    /// The machines that belong to a cluster.
    fileprivate var formed: [Int] {
        machines.indices.filter { machines[$0].core?.isFormed == true }
    }

    /// Whether every machine has heard of every other one's store.
    fileprivate var haveMet: Bool {
        machines.allSatisfy { machine in
            guard let core = machine.core else { return false }
            return core.peers.allSatisfy { $0.id == core.selfID || $0.storeID != .zero }
        }
    }
}
