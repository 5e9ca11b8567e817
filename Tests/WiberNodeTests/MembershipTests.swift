import TestDisk
import Testing
import WiberBase
import WiberMeta
import WiberRaft
import WiberTopic

@testable import WiberNode
@testable import WiberReplica
@testable import WiberShard

@Suite("Nodes join a cluster, leave it, and take the place of others")
struct MembershipTests {
    private func harness(nodes: Int = 3, seed: UInt64 = 1) -> NodeHarness {
        var options = NodeHarness.Options()
        options.nodes = nodes
        options.seed = seed
        options.topics = [TopicConfiguration(name: "news", replicas: min(3, nodes))]
        let harness = NodeHarness(options)
        #expect(harness.run { harness.isSettled("news") })
        return harness
    }

    private func meta(
        _ harness: NodeHarness,
        _ place: Int
    ) -> (state: MetaState, of: Configuration)? {
        guard let core = harness.machines[place].core, let raft = core.groups[0].raft else {
            return nil
        }
        return (core.meta, raft.configuration)
    }

    /// Whether these machines, and no others, are the cluster, and all of them know it.
    private func isCluster(_ harness: NodeHarness, of places: [Int], voters: Int) -> Bool {
        let stores = Set(places.compactMap { harness.machines[$0].core?.inspector.storeID })
        return stores.count == places.count
            && places.allSatisfy { place in
                guard let (state, configuration) = meta(harness, place) else { return false }
                return Set(state.nodes.map(\.storeID)) == stores && !configuration.isJoint
                    && configuration.members == state.nodes.map(\.id)
                    && configuration.voters.count == voters
                    && harness.machines[place].core?.readiness() == nil
            }
    }

    private func isHeld(_ harness: NodeHarness, by places: [Int]) -> Bool {
        harness.isSettled("news") && harness.replicas("news") == places
    }

    private func failures(_ harness: NodeHarness) -> [String] {
        harness.machines.compactMap(\.failure)
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func `a new node joins, wherever its name stands in the list, and takes topics`(
        seed: UInt64
    ) throws {
        let harness = harness(seed: seed)
        let new = harness.addMachine(seed.isMultiple(of: 2) ? "n4" : "a0")
        let name = harness.machines[new].name
        if seed < 3 { harness.start(new) }  // It may wait for the command.
        harness.run(for: .seconds(2))
        #expect(harness.administer(at: 1, .addNode(harness.address(new))) == .done)
        harness.start(new)
        #expect(harness.run { isCluster(harness, of: [0, 1, 2, 3], voters: 3) })
        #expect(harness.publish(node: new, "news", "from the new one") != nil)
        let move = AdminCommand.moveTopic(name: "news", nodes: ["n2", "n3", name])
        #expect(harness.administer(at: new, move) == .done)
        #expect(harness.run(within: .seconds(30)) { isHeld(harness, by: [1, 2, 3]) })
        #expect(harness.publish(node: 0, "news", "from an old one") != nil)
        for place in harness.machines.indices { harness.kill(place) }
        for place in harness.machines.indices { harness.start(place) }
        #expect(harness.run { isCluster(harness, of: [0, 1, 2, 3], voters: 3) })
        #expect(harness.run { isHeld(harness, by: [1, 2, 3]) })
        #expect(harness.messages("news", new).count == 2)
        #expect(failures(harness) == [])
    }

    @Test(arguments: 1...3 as ClosedRange<UInt64>)
    func `a node leaves: what it holds goes elsewhere, it stops, and nobody lets it in again`(
        seed: UInt64
    ) throws {
        let harness = harness(nodes: 4, seed: seed)
        #expect(harness.publish(node: 0, "news", "a") != nil)
        let leaving = try #require(harness.replicas("news").first { $0 < 3 })
        let name = harness.machines[leaving].name
        #expect(harness.administer(at: 0, .removeNode(name)) == .done)
        let rest = [0, 1, 2, 3].filter { $0 != leaving }
        #expect(harness.run(within: .seconds(30)) { isCluster(harness, of: rest, voters: 3) })
        #expect(isHeld(harness, by: rest))
        #expect(harness.run { harness.machines[leaving].failure?.contains("was removed") == true })
        harness.start(leaving)
        #expect(harness.run { harness.machines[leaving].failure?.contains("was removed") == true })
        #expect(harness.publish(node: rest[0], "news", "b") != nil)
        #expect(harness.run { harness.messages("news", rest[2]).count == 2 })
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func `an empty disk takes the place of a lost one, under the same name`(seed: UInt64) throws {
        let harness = harness(seed: seed)
        for number in 1...30 { #expect(harness.publish(node: 1, "news", "a\(number)") != nil) }
        let lost = Int(seed % 3)
        let name = harness.machines[lost].name
        harness.wipe(lost)
        harness.start(lost)
        #expect(
            harness.run { harness.machines[lost].failure?.contains("replace-node \(name)") == true }
        )
        let other = (lost + 1) % 3
        #expect(harness.administer(at: other, .replaceNode(name, by: nil)) == .done)
        harness.start(lost)
        #expect(harness.run(within: .seconds(30)) { isCluster(harness, of: [0, 1, 2], voters: 3) })
        #expect(harness.run(within: .seconds(30)) { isHeld(harness, by: [0, 1, 2]) })
        #expect(harness.messages("news", lost).map(\.text) == (1...30).map { "a\($0)" })
        // Both have the same address, and only one of them is called there.
        let opened = harness.story.count { $0.contains("peer connection opened node=\(name) ") }
        #expect(opened < 10, "\(opened) lanes to \(name) were opened by the other two")
        #expect(harness.machines[lost].core?.selfID == NodeID(4))
        // Whatever the file says of it, it is who it was.
        harness.kill(lost)
        harness.kill((lost + 2) % 3)
        harness.start(lost)
        #expect(harness.publish(node: lost, "news", "b") != nil)
    }

    @Test func `nodes that a cluster does not know yet form no other one beside it`() {
        let harness = harness(nodes: 1)
        #expect(harness.publish(node: 0, "news", "a") == 1)
        let new = ["n2", "n3"].map { harness.addMachine($0) }
        harness.kill(0)
        for place in 0...2 {
            harness.machines[place].listed = 3
            harness.start(place)
        }
        harness.run(for: .seconds(20))
        for place in new {
            #expect(harness.machines[place].core?.inspector.isFormed == false)
            #expect(harness.machines[place].core?.readiness()?.contains("add-node") == true)
        }
        for place in new {
            #expect(harness.administer(at: 0, .addNode(harness.address(place))) == .done)
        }
        #expect(harness.run { isCluster(harness, of: [0, 1, 2], voters: 3) })
        #expect(harness.publish(node: 2, "news", "b") == 2)
        #expect(failures(harness) == [])
    }

    @Test func `a node whose old cluster is not that of its file says so, and ends`() {
        let harness = harness(nodes: 1)
        #expect(harness.publish(node: 0, "news", "a") == 1)
        let new = ["n2", "n3"].map { harness.addMachine($0) }
        harness.kill(0)
        for place in 0...2 { harness.machines[place].listed = 3 }
        for place in new {
            harness.machines[place].forcesBootstrap = true
            harness.start(place)
        }
        #expect(
            harness.run { new.allSatisfy { harness.machines[$0].core?.inspector.isFormed == true } }
        )
        harness.start(0)
        #expect(harness.run { harness.machines[0].failure != nil })
        #expect(harness.machines[0].failure?.contains("the configured nodes belong to") == true)
        #expect(harness.publish(node: 1, "news", "b") == 1)
    }

    @Test func `another machine takes over from one that runs`() throws {
        let harness = harness()
        #expect(harness.publish(node: 0, "news", "a") != nil)
        let new = harness.addMachine("n2")
        let address = harness.address(new)
        #expect(harness.administer(at: 2, .replaceNode("n2", by: address)) == .done)
        harness.start(new)
        #expect(harness.run(within: .seconds(30)) { isCluster(harness, of: [0, 2, 3], voters: 3) })
        #expect(harness.run(within: .seconds(30)) { isHeld(harness, by: [0, 2, 3]) })
        #expect(harness.run { harness.machines[1].failure?.contains("was removed") == true })
        #expect(harness.messages("news", new).count == 1)
    }

    @Test func `a new node joins by those who took over the names in its file`() throws {
        let harness = harness()
        for name in ["n2", "n3"] {
            let new = harness.addMachine(name)
            #expect(
                harness.administer(at: 0, .replaceNode(name, by: harness.address(new))) == .done
            )
            harness.start(new)
        }
        #expect(harness.run(within: .seconds(30)) { isCluster(harness, of: [0, 3, 4], voters: 3) })
        #expect(harness.run(within: .seconds(30)) { isHeld(harness, by: [0, 3, 4]) })
        let last = harness.addMachine("n4")
        #expect(harness.administer(at: 0, .addNode(harness.address(last))) == .done)
        harness.kill(0)  // Of the others it knows the names, and addresses where nobody is.
        harness.start(last)
        #expect(harness.run { harness.machines[last].core?.selfID == NodeID(6) })
        #expect(harness.publish(node: last, "news", "a") != nil)
    }

    @Test func `a cluster grows from one node to five and shrinks to one`() throws {
        let harness = harness(nodes: 1)
        #expect(harness.publish(node: 0, "news", "a") != nil)
        for place in 1...4 {
            _ = harness.addMachine("n\(place + 1)")
            #expect(harness.administer(at: 0, .addNode(harness.address(place))) == .done)
            harness.start(place)
            let voters = [2, 3, 3, 5][place - 1]
            #expect(harness.run { isCluster(harness, of: Array(0...place), voters: voters) })
        }
        #expect(harness.administer(at: 3, .setReplicas(name: "news", 3)) == .done)
        #expect(harness.run(within: .seconds(30)) { harness.replicas("news").count == 3 })
        #expect(harness.run { harness.isSettled("news") })
        #expect(harness.administer(at: 3, .setReplicas(name: "news", 1)) == .done)
        for place in (1...4).reversed() {
            #expect(harness.administer(at: 0, .removeNode("n\(place + 1)")) == .done)
            let voters = min(3, place)
            #expect(
                harness.run(within: .seconds(30)) {
                    isCluster(harness, of: Array(0..<place), voters: voters)
                }
            )
        }
        #expect(harness.publish(node: 0, "news", "b") != nil)
        #expect(harness.run { harness.messages("news", 0).count == 2 })
    }

    @Test func `a node that was added and never comes does not keep others from a vote`() {
        let harness = harness(nodes: 4)
        let absent = harness.addMachine("n5")
        #expect(harness.administer(at: 0, .addNode(harness.address(absent))) == .done)
        harness.kill(2)
        harness.run(for: .seconds(6))
        let new = harness.addMachine("n6")
        #expect(harness.administer(at: 0, .replaceNode("n3", by: harness.address(new))) == .done)
        harness.start(new)
        #expect(
            harness.run(within: .seconds(30)) {
                guard let (state, configuration) = meta(harness, 0) else { return false }
                return !configuration.isJoint && state.node(named: "n3") == nil
                    && configuration.voters.count == 3
            }
        )
        #expect(harness.run { harness.isSettled("news") })
    }

    @Test func `commands that make no sense are refused with what to do`() throws {
        let harness = harness()
        func refusal(_ command: AdminCommand) -> String {
            if case .refused(let text)? = harness.administer(at: 1, command) { return text }
            return "not refused"
        }
        #expect(refusal(.addNode(harness.address(1))).contains("Node n2 already exists"))
        var other = harness.address(1)
        other.name = "n9"
        #expect(refusal(.addNode(other)).contains("n2 already uses n2:5001"))
        other.host = ""
        #expect(refusal(.addNode(other)).contains("needs a host"))
        other.name = "a.b"
        #expect(refusal(.addNode(other)).contains("1 to 63 letters"))
        #expect(refusal(.removeNode("n3")).contains("wiber topic replicas news 2"))
        #expect(refusal(.removeNode("n7")).contains("The nodes are n1, n2, n3"))
        #expect(refusal(.replaceNode("n7", by: nil)).contains("Node 'n7' does not exist"))
        for name in ["n2", "n3"] {
            #expect(
                refusal(.replaceNode(name, by: nil)).contains(
                    "\(name) while it is running. Stop it"
                )
            )
        }
        harness.kill(2)
        harness.run(for: .milliseconds(100))
        #expect(harness.administer(at: 1, .replaceNode("n3", by: nil)) == .done)
        #expect(refusal(.replaceNode("n3", by: nil)).contains("is still leaving"))
    }

    @Test func `an address that is none is not written down, not even once`() throws {
        let harness = harness()
        #expect(harness.run { isCluster(harness, of: [0, 1, 2], voters: 3) })
        harness.run(for: .seconds(1))
        let last = harness.machines[0].core?.groups[0].raft?.commitIndex ?? .zero
        for (place, host) in ["a b\r\n", String(repeating: "a", count: 254)].enumerated() {
            harness.kill(place)
            harness.machines[place].host = host
            harness.start(place)
        }
        harness.run(for: .seconds(5))
        #expect(harness.run { isCluster(harness, of: [0, 1, 2], voters: 3) })
        let now = harness.machines[0].core?.groups[0].raft?.commitIndex ?? .zero
        #expect(now.rawValue <= last.rawValue + 20, "only elections write to the meta log")
    }

    @Test func `a node whose address changes says so itself`() throws {
        let harness = harness()
        #expect(harness.run { isCluster(harness, of: [0, 1, 2], voters: 3) })
        let new = harness.addMachine("n2")
        harness.kill(1)
        harness.machines[new].disk = harness.machines[1].disk.afterProcessCrash()
        harness.start(new)  // The same data on another machine.
        let isKnown = {
            [0, 2].allSatisfy { place in
                meta(harness, place)?.state.node(named: "n2")?.rpcPort == UInt16(5_000 + new)
            }
        }
        #expect(harness.run { isKnown() })
        #expect(harness.run { harness.isSettled("news") })
    }
}
