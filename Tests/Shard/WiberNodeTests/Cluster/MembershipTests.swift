import TestDisk
import Testing
import WiberBase
import WiberMeta
import WiberRaft
import WiberTopic

@testable import WiberNode
@testable import WiberReplica
@testable import WiberShardContext

@Suite("Adding, removing and replacing nodes")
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
        _ nodeIndex: Int
    ) -> (state: MetaState, of: Configuration)? {
        guard let core = harness.machines[nodeIndex].core, let raft = core.groups[0].raft else {
            return nil
        }
        return (core.meta, raft.configuration)
    }

    /// Whether exactly these machines form the cluster, and all of them know it.
    private func isCluster(_ harness: NodeHarness, of nodeIndices: [Int], voters: Int) -> Bool {
        let stores = Set(nodeIndices.compactMap { harness.machines[$0].core?.inspector.storeID })
        return stores.count == nodeIndices.count
            && nodeIndices.allSatisfy { nodeIndex in
                guard let (state, configuration) = meta(harness, nodeIndex) else { return false }
                return Set(state.nodes.map(\.storeID)) == stores && !configuration.isJoint
                    && configuration.members == state.nodes.map(\.id)
                    && configuration.voters.count == voters
                    && harness.machines[nodeIndex].core?.readiness() == nil
            }
    }

    private func isReplicated(_ harness: NodeHarness, on nodeIndices: [Int]) -> Bool {
        harness.isSettled("news") && harness.replicas("news") == nodeIndices
    }

    private func failures(_ harness: NodeHarness) -> [String] {
        harness.machines.compactMap(\.failure)
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func `a new node joins and gets topics, however its name sorts`(
        seed: UInt64
    ) throws {
        let harness = harness(seed: seed)
        let new = harness.addMachine(seed.isMultiple(of: 2) ? "n4" : "a0")
        let name = harness.machines[new].name
        if seed < 3 { harness.start(new) }  // The node may start before it is added.
        harness.run(for: .seconds(2))
        #expect(harness.administer(at: 1, .addNode(harness.address(new))) == .done)
        harness.start(new)
        #expect(harness.run { isCluster(harness, of: [0, 1, 2, 3], voters: 3) })
        #expect(harness.publish(node: new, "news", "from the new one") != nil)
        let move = AdminCommand.moveTopic(name: "news", nodes: ["n2", "n3", name])
        #expect(harness.administer(at: new, move) == .done)
        #expect(harness.run(within: .seconds(30)) { isReplicated(harness, on: [1, 2, 3]) })
        #expect(harness.publish(node: 0, "news", "from an old one") != nil)
        for nodeIndex in harness.machines.indices { harness.kill(nodeIndex) }
        for nodeIndex in harness.machines.indices { harness.start(nodeIndex) }
        #expect(harness.run { isCluster(harness, of: [0, 1, 2, 3], voters: 3) })
        #expect(harness.run { isReplicated(harness, on: [1, 2, 3]) })
        #expect(harness.messages("news", new).count == 2)
        #expect(failures(harness) == [])
    }

    @Test(arguments: 1...3 as ClosedRange<UInt64>)
    func `a removed node gives up its replicas, stops, and cannot rejoin`(
        seed: UInt64
    ) throws {
        let harness = harness(nodes: 4, seed: seed)
        #expect(harness.publish(node: 0, "news", "a") != nil)
        let leaving = try #require(harness.replicas("news").first { $0 < 3 })
        let name = harness.machines[leaving].name
        #expect(harness.administer(at: 0, .removeNode(name)) == .done)
        let rest = [0, 1, 2, 3].filter { $0 != leaving }
        #expect(harness.run(within: .seconds(30)) { isCluster(harness, of: rest, voters: 3) })
        #expect(isReplicated(harness, on: rest))
        #expect(harness.run { harness.machines[leaving].failure?.contains("was removed") == true })
        harness.start(leaving)
        #expect(harness.run { harness.machines[leaving].failure?.contains("was removed") == true })
        #expect(harness.publish(node: rest[0], "news", "b") != nil)
        #expect(harness.run { harness.messages("news", rest[2]).count == 2 })
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func `an empty disk replaces a lost one under the same name`(seed: UInt64) throws {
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
        #expect(harness.run(within: .seconds(30)) { isReplicated(harness, on: [0, 1, 2]) })
        #expect(harness.messages("news", lost).map(\.text) == (1...30).map { "a\($0)" })
        // The old and the new member share an address, and only one of them is dialed.
        let opened = harness.logLines.count { $0.contains("peer connection opened node=\(name) ") }
        #expect(opened < 10, "\(opened) connections to \(name) were opened by the other two")
        #expect(harness.machines[lost].core?.selfID == NodeID(4))
        // The node keeps its new ID, regardless of its configuration file.
        harness.kill(lost)
        harness.kill((lost + 2) % 3)
        harness.start(lost)
        #expect(harness.publish(node: lost, "news", "b") != nil)
    }

    @Test func `nodes that were not added yet do not form a second cluster`() {
        let harness = harness(nodes: 1)
        #expect(harness.publish(node: 0, "news", "a") == 1)
        let new = ["n2", "n3"].map { harness.addMachine($0) }
        harness.kill(0)
        for nodeIndex in 0...2 {
            harness.machines[nodeIndex].listed = 3
            harness.start(nodeIndex)
        }
        harness.run(for: .seconds(20))
        for nodeIndex in new {
            #expect(harness.machines[nodeIndex].core?.inspector.isFormed == false)
            #expect(harness.machines[nodeIndex].core?.readiness()?.contains("add-node") == true)
        }
        for nodeIndex in new {
            #expect(harness.administer(at: 0, .addNode(harness.address(nodeIndex))) == .done)
        }
        #expect(harness.run { isCluster(harness, of: [0, 1, 2], voters: 3) })
        #expect(harness.publish(node: 2, "news", "b") == 2)
        #expect(failures(harness) == [])
    }

    @Test func `a node exits if its configured peers belong to another cluster`() {
        let harness = harness(nodes: 1)
        #expect(harness.publish(node: 0, "news", "a") == 1)
        let new = ["n2", "n3"].map { harness.addMachine($0) }
        harness.kill(0)
        for nodeIndex in 0...2 { harness.machines[nodeIndex].listed = 3 }
        for nodeIndex in new {
            harness.machines[nodeIndex].forcesBootstrap = true
            harness.start(nodeIndex)
        }
        #expect(
            harness.run { new.allSatisfy { harness.machines[$0].core?.inspector.isFormed == true } }
        )
        harness.start(0)
        #expect(harness.run { harness.machines[0].failure != nil })
        #expect(harness.machines[0].failure?.contains("the configured nodes belong to") == true)
        #expect(harness.publish(node: 1, "news", "b") == 1)
    }

    @Test func `another machine replaces a running node`() throws {
        let harness = harness()
        #expect(harness.publish(node: 0, "news", "a") != nil)
        let new = harness.addMachine("n2")
        let address = harness.address(new)
        #expect(harness.administer(at: 2, .replaceNode("n2", by: address)) == .done)
        harness.start(new)
        #expect(harness.run(within: .seconds(30)) { isCluster(harness, of: [0, 2, 3], voters: 3) })
        #expect(harness.run(within: .seconds(30)) { isReplicated(harness, on: [0, 2, 3]) })
        #expect(harness.run { harness.machines[1].failure?.contains("was removed") == true })
        #expect(harness.messages("news", new).count == 1)
    }

    @Test func `a new node joins although its configured peers were replaced`() throws {
        let harness = harness()
        for name in ["n2", "n3"] {
            let new = harness.addMachine(name)
            #expect(
                harness.administer(at: 0, .replaceNode(name, by: harness.address(new))) == .done
            )
            harness.start(new)
        }
        #expect(harness.run(within: .seconds(30)) { isCluster(harness, of: [0, 3, 4], voters: 3) })
        #expect(harness.run(within: .seconds(30)) { isReplicated(harness, on: [0, 3, 4]) })
        let last = harness.addMachine("n4")
        #expect(harness.administer(at: 0, .addNode(harness.address(last))) == .done)
        harness.kill(0)  // The new node knows only outdated addresses of the others.
        harness.start(last)
        #expect(harness.run { harness.machines[last].core?.selfID == NodeID(6) })
        #expect(harness.publish(node: last, "news", "a") != nil)
    }

    @Test func `a cluster grows from one node to five and shrinks to one`() throws {
        let harness = harness(nodes: 1)
        #expect(harness.publish(node: 0, "news", "a") != nil)
        for nodeIndex in 1...4 {
            _ = harness.addMachine("n\(nodeIndex + 1)")
            #expect(harness.administer(at: 0, .addNode(harness.address(nodeIndex))) == .done)
            harness.start(nodeIndex)
            let voters = [2, 3, 3, 5][nodeIndex - 1]
            #expect(harness.run { isCluster(harness, of: Array(0...nodeIndex), voters: voters) })
        }
        #expect(harness.administer(at: 3, .setReplicas(name: "news", 3)) == .done)
        #expect(harness.run(within: .seconds(30)) { harness.replicas("news").count == 3 })
        #expect(harness.run { harness.isSettled("news") })
        #expect(harness.administer(at: 3, .setReplicas(name: "news", 1)) == .done)
        for nodeIndex in (1...4).reversed() {
            #expect(harness.administer(at: 0, .removeNode("n\(nodeIndex + 1)")) == .done)
            let voters = min(3, nodeIndex)
            #expect(
                harness.run(within: .seconds(30)) {
                    isCluster(harness, of: Array(0..<nodeIndex), voters: voters)
                }
            )
        }
        #expect(harness.publish(node: 0, "news", "b") != nil)
        #expect(harness.run { harness.messages("news", 0).count == 2 })
    }

    @Test func `an added node that never starts does not block voter changes`() {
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

    @Test func `invalid commands are refused with advice`() throws {
        let harness = harness()
        func refusal(_ command: AdminCommand) -> String {
            if let text = harness.administer(at: 1, command)?.refusal { return text }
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

    @Test func `an invalid address is never written to the meta log`() throws {
        let harness = harness()
        #expect(harness.run { isCluster(harness, of: [0, 1, 2], voters: 3) })
        harness.run(for: .seconds(1))
        let last = harness.machines[0].core?.groups[0].raft?.commitIndex ?? .zero
        for (nodeIndex, host) in ["a b\r\n", String(repeating: "a", count: 254)].enumerated() {
            harness.kill(nodeIndex)
            harness.machines[nodeIndex].host = host
            harness.start(nodeIndex)
        }
        harness.run(for: .seconds(5))
        #expect(harness.run { isCluster(harness, of: [0, 1, 2], voters: 3) })
        let now = harness.machines[0].core?.groups[0].raft?.commitIndex ?? .zero
        #expect(now.rawValue <= last.rawValue + 20, "only elections write to the meta log")
    }

    @Test func `a node announces its changed address`() throws {
        let harness = harness()
        #expect(harness.run { isCluster(harness, of: [0, 1, 2], voters: 3) })
        let new = harness.addMachine("n2")
        harness.kill(1)
        harness.machines[new].disk = harness.machines[1].disk.afterProcessCrash()
        harness.start(new)  // The same data on another machine.
        let isKnown = {
            [0, 2].allSatisfy { nodeIndex in
                meta(harness, nodeIndex)?.state.node(named: "n2")?.rpcPort == UInt16(5_000 + new)
            }
        }
        #expect(harness.run { isKnown() })
        #expect(harness.run { harness.isSettled("news") })
    }
}
