import TestDisk
import Testing
import WiberBase
import WiberMeta
import WiberRaft
import WiberTopic

@testable import WiberCluster
@testable import WiberLog
@testable import WiberNode
@testable import WiberReplica
@testable import WiberShardContext
@testable import WiberTransport

@Suite("Creating, moving and deleting topics in use")
struct MoveTests {
    private func harness(nodes: Int = 5, seed: UInt64 = 1) -> NodeHarness {
        var options = NodeHarness.Options()
        options.nodes = nodes
        options.seed = seed
        options.topics = [TopicConfiguration(name: "news", replicas: 3)]
        let harness = NodeHarness(options)
        #expect(harness.run { harness.isSettled("news") })
        return harness
    }

    private func move(_ harness: NodeHarness, at nodeIndex: Int, _ nodes: [Int]) -> AdminOutcome? {
        harness.administer(
            at: nodeIndex,
            .moveTopic(name: "news", nodes: nodes.map { "n\($0 + 1)" })
        )
    }

    /// Whether exactly these nodes have a replica, and no node sees a move in progress.
    private func isReplicated(_ harness: NodeHarness, on nodes: [Int]) -> Bool {
        harness.isSettled("news") && harness.replicas("news") == nodes.sorted()
            && harness.machines.allSatisfy { machine in
                guard let core = machine.core, let id = core.meta.group(named: "news") else {
                    return false
                }
                return core.meta.topic(id)?.move == nil
            }
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func `a topic moves to other nodes and back, and every publish is kept once`(
        seed: UInt64
    ) throws {
        let harness = harness(seed: seed)
        var stored = 0
        for (step, nodes) in [[2, 3, 4], [0, 1], [0, 1, 2, 3, 4], [3], [0, 2, 4]].enumerated() {
            let client = harness.connect(to: step % 5)
            harness.ask(client, (0..<40).map { "PUBID news \(step)-\($0) text-\(step)-\($0)" })
            #expect(move(harness, at: step % 5, nodes) == .done)
            #expect(harness.run(within: .seconds(30)) { isReplicated(harness, on: nodes) })
            let unanswered = harness.answers(client).enumerated().filter { !$1.hasPrefix("OK ") }
            // The outcome of these publishes is unknown. Their IDs make a retry safe.
            let again = harness.connect(to: step % 5)
            harness.ask(
                again,
                unanswered.map { "PUBID news \(step)-\($0.offset) text-\(step)-\($0.offset)" }
            )
            #expect(harness.answers(again).allSatisfy { $0.hasPrefix("OK ") })
            stored += 40
            for nodeIndex in nodes {
                #expect(harness.run { harness.messages("news", nodeIndex).count == stored })
                #expect(Set(harness.messages("news", nodeIndex).map(\.text)).count == stored)
            }
        }
        for nodeIndex in [1, 3] {
            #expect(harness.run { harness.segments("news", nodeIndex).isEmpty })
            #expect(
                harness.machines[nodeIndex].core?.store.logs.isRegistered(group(harness)) == false
            )
        }
        #expect(harness.machines.compactMap(\.failure) == [])
    }

    private func group(_ harness: NodeHarness) -> GroupID {
        harness.machines.lazy.compactMap { $0.core?.meta.group(named: "news") }.first ?? .meta
    }

    @Test func `a subscription continues when the topic leaves its node`() throws {
        let harness = harness()
        let nodeIndex = try #require(harness.replicas("news").first)
        let client = harness.connect(to: nodeIndex)
        harness.ask(client, "SUB news 1")
        for number in 1...10 { #expect(harness.publish(node: 1, "news", "a\(number)") != nil) }
        let others = (0..<5).filter { $0 != nodeIndex }
        #expect(move(harness, at: 0, Array(others.prefix(3))) == .done)
        #expect(
            harness.run(within: .seconds(30)) { isReplicated(harness, on: Array(others.prefix(3))) }
        )
        for number in 11...20 { #expect(harness.publish(node: 1, "news", "a\(number)") != nil) }
        let wanted = (1...20).map { " a\($0)" }
        #expect(
            harness.run {
                let lines = client.messages
                return lines.count == 20 && zip(lines, wanted).allSatisfy { $0.hasSuffix($1) }
            }
        )
    }

    @Test func `a redirected move ends when all new targets are voters`() throws {
        var options = NodeHarness.Options()
        options.nodes = 5
        options.topics = [TopicConfiguration(name: "news", replicas: 1)]
        let harness = NodeHarness(options)
        #expect(harness.run { harness.isSettled("news") })
        let first = try #require(harness.replicas("news").first)
        let others = (0..<5).filter { $0 != first }
        harness.fill("news")
        #expect(move(harness, at: first, [first, others[0], others[1]]) == .done)
        harness.kill(others[1])
        harness.run(for: .milliseconds(300))
        harness.cut(first, others[2])
        let target = [first, others[0], others[2]].sorted()
        #expect(move(harness, at: others[0], target) == .done)
        harness.run(for: .seconds(1))
        harness.heal()
        #expect(
            harness.run(within: .seconds(30)) {
                let core = harness.leader("news").flatMap { harness.machines[$0].core }
                let raft = core?.groups.first { $0.configuration.name == "news" }?.raft
                return harness.replicas("news") == target && raft?.configuration.voters.count == 3
            }
        )
    }

    @Test func `a new node gets a log of very many small entries from the disk`() throws {
        var options = NodeHarness.Options()
        options.nodes = 4
        options.topics = [TopicConfiguration(name: "news", replicas: 3)]
        options.log.flushThreshold = 1 << 10
        options.log.retainedBytes = 0
        options.log.segmentSize = 8 << 20
        let harness = NodeHarness(options)
        #expect(harness.run { harness.isSettled("news") })
        let count = RaftMessageCodec.entriesMax + 200
        for number in 0..<count { #expect(harness.publish(node: 0, "news", "m\(number)") != nil) }
        #expect(harness.run { harness.replicas("news").allSatisfy { harness.isCold("news", $0) } })
        let new = try #require((0..<4).first { !harness.replicas("news").contains($0) })
        let nodes = Array(harness.replicas("news").prefix(2)) + [new]
        #expect(move(harness, at: 0, nodes) == .done)
        #expect(harness.run(within: .seconds(30)) { isReplicated(harness, on: nodes) })
        #expect(harness.messages("news", new).count == count)
    }

    @Test func `a node that missed a move can get the topic back`()
        throws
    {
        let harness = harness()
        let away = try #require(harness.replicas("news").last)
        let rest = (0..<5).filter { $0 != away }
        harness.kill(away)
        #expect(move(harness, at: rest[0], Array(rest.prefix(3))) == .done)
        #expect(
            harness.run {
                guard let core = harness.machines[rest[0]].core else { return false }
                return core.meta.topic(group(harness))?.move == nil
                    && harness.replicas("news") == Array(rest.prefix(3))
            }
        )
        let back = Array(rest.prefix(2)) + [away]
        #expect(move(harness, at: rest[1], back) == .done)
        harness.start(away)
        #expect(harness.run(within: .seconds(30)) { isReplicated(harness, on: back) })
        // The node rejoins as a new member, so its earlier votes do not count.
        let core = try #require(harness.machines[away].core)
        #expect(core.replicas.lifecycle.ownMember(of: group(harness)).since > .zero)
        for _ in 0..<2 {
            harness.cutPower(away)
            harness.start(away)
            #expect(harness.run(within: .seconds(30)) { isReplicated(harness, on: back) })
        }
    }

    @Test func `deleting a topic notifies its clients and frees its name`() throws {
        let harness = harness(nodes: 3)
        var topic = TopicConfiguration(name: "extra", replicas: 0)
        topic.retention.maxMessages = 5
        #expect(harness.administer(at: 1, .createTopic(topic)) == .done)
        let client = harness.connect(to: 2)
        harness.ask(client, "SUB extra")
        for number in 1...8 { #expect(harness.publish(node: 0, "extra", "m\(number)") != nil) }
        #expect(harness.run { harness.firstSequence("extra", 1) == 4 })
        #expect(harness.administer(at: 0, .deleteTopic(name: "extra")) == .done)
        #expect(harness.run { client.notices.contains(#"INFO {"topic_deleted":"extra"}"#) })
        #expect(
            harness.run { (0..<3).allSatisfy { harness.machines[$0].core?.slotOfName.count == 1 } }
        )
        #expect(harness.ask(node: 1, "HISTORY extra").first?.hasPrefix("ERR NO_TOPIC") == true)
        for nodeIndex in 0..<3 {
            harness.cutPower(nodeIndex)
            harness.start(nodeIndex)
        }
        #expect(
            harness.run(within: .seconds(90)) {
                (0..<3).allSatisfy { nodeIndex in
                    harness.machines[nodeIndex].core?.cluster.meta.isCurrent == true
                        && harness.segments("extra", nodeIndex).isEmpty
                        && harness.machines[nodeIndex].core?.meta.group(named: "extra") == nil
                }
            }
        )
        #expect(harness.run { harness.isSettled("news") })
        #expect(harness.ask(node: 2, "PUB extra again") == ["OK 1"])
        #expect(harness.machines.compactMap(\.failure) == [])
    }

    @Test(arguments: 0..<3)
    func `a purge deletes the same messages on every node`(nodeIndex: Int) throws {
        let harness = harness(nodes: 3, seed: UInt64(nodeIndex + 1))
        for number in 1...30 { #expect(harness.publish(node: 0, "news", "m\(number)") != nil) }
        func expect(first: UInt64, count: UInt64) {
            for nodeIndex in 0..<3 {
                let isReached = harness.run {
                    let slot = harness.machines[nodeIndex].core?.slotOfName[Array("news".utf8)] ?? 0
                    let topic = harness.machines[nodeIndex].core?.groups[slot].topic
                    return topic?.firstSequence.rawValue == first && topic?.liveMessages == count
                        && (topic?.liveBytes ?? 0 > 0) == (count > 0)
                }
                #expect(isReached, "\(nodeIndex): \(first), \(count)")
            }
        }
        #expect(
            harness.administer(at: nodeIndex, .purge(topic: "news", before: Sequence(11))) == .done
        )
        expect(first: 11, count: 20)
        #expect(harness.administer(at: nodeIndex, .keep(topic: "news", newest: 5)) == .done)
        expect(first: 26, count: 5)
        #expect(
            harness.administer(at: nodeIndex, .purge(topic: "news", before: Sequence(3))) == .done
        )
        expect(first: 26, count: 5)
        #expect(harness.administer(at: nodeIndex, .keep(topic: "news", newest: 0)) == .done)
        expect(first: 31, count: 0)
        #expect(harness.publish(node: 1, "news", "after") == 31)
        expect(first: 31, count: 1)
        #expect(harness.history("news", 2).contains("after"))
        guard
            case .failed(.noTopic, _)? = harness.administer(
                at: nodeIndex,
                .keep(topic: "no", newest: 1)
            )
        else {
            Issue.record("a missing topic was not refused")
            return
        }
    }

    @Test func `a configured topic is not recreated after its deletion`() throws {
        let harness = harness(nodes: 3)
        #expect(harness.administer(at: 1, .deleteTopic(name: "news")) == .done)
        harness.run(for: .seconds(5))
        for nodeIndex in 0..<3 {
            harness.kill(nodeIndex)
            harness.start(nodeIndex)
        }
        harness.run(for: .seconds(10))
        #expect(harness.machines.allSatisfy { $0.core?.meta.group(named: "news") == nil })
        #expect(harness.publish(node: 0, "news", "again") == 1)
        #expect(harness.run { harness.replicas("news").count == 3 })
    }

    @Test func `the balance command spreads leaders evenly`() throws {
        let harness = harness(nodes: 3)
        let names = ["news"] + (0..<8).map { "t\($0)" }
        for name in names.dropFirst() {
            let topic = TopicConfiguration(name: name, replicas: 3)
            #expect(harness.administer(at: 0, .createTopic(topic)) == .done)
        }
        func leaders() -> [Int] { names.compactMap { harness.leader($0) } }
        #expect(harness.run { leaders().count == 9 })
        harness.kill(0)
        #expect(harness.run { Set(leaders()).isSubset(of: [1, 2]) && leaders().count == 9 })
        harness.start(0)
        #expect(harness.run { names.allSatisfy { harness.isSettled($0) } })
        #expect(harness.administer(at: 2, .balance) == .done)
        #expect(
            harness.run {
                let all = leaders()
                return (0..<3).allSatisfy { nodeIndex in all.count { $0 == nodeIndex } == 3 }
            }
        )
        #expect(harness.administer(at: 1, .drain(node: "n2", true)) == .done)
        #expect(harness.run { leaders().count == 9 && !leaders().contains(1) })
        #expect(harness.administer(at: 1, .balance) == .done)
        #expect(harness.run { leaders().count == 9 && !leaders().contains(1) })
    }

    @Test func `a drained node gives up its replicas and gets no new ones`() throws {
        let harness = harness()
        let nodeIndex = try #require(harness.leader("news"))
        #expect(harness.administer(at: 0, .drain(node: "n\(nodeIndex + 1)", true)) == .done)
        #expect(
            harness.run(within: .seconds(30)) {
                !harness.replicas("news").contains(nodeIndex) && harness.replicas("news").count == 3
                    && harness.isSettled("news")
            }
        )
        for number in 0..<4 {
            let topic = TopicConfiguration(name: "t\(number)", replicas: 3)
            #expect(harness.administer(at: nodeIndex, .createTopic(topic)) == .done)
            #expect(harness.run { harness.isSettled("t\(number)") })
            #expect(!harness.replicas("t\(number)").contains(nodeIndex))
        }
        #expect(harness.administer(at: 1, .drain(node: "n\(nodeIndex + 1)", false)) == .done)
    }

    @Test(arguments: 1...3 as ClosedRange<UInt64>)
    func `a move is redirected when its target dies`(
        seed: UInt64
    ) throws {
        let harness = harness(seed: seed)
        let before = harness.replicas("news")
        let drained = try #require(before.last)
        let others = (0..<5).filter { !before.contains($0) }
        let stay = before.filter { $0 != drained }
        #expect(harness.administer(at: stay[0], .drain(node: "n\(drained + 1)", true)) == .done)
        func target() -> [Int]? {
            let move = harness.machines[stay[0]].core?.meta.topic(group(harness))?.move
            return move?.target.map { Int($0.node.rawValue) - 1 }
        }
        #expect(harness.run { target() != nil })
        let dead = try #require(others.first { target()?.contains($0) == true })
        harness.kill(dead)
        let wanted = (stay + others.filter { $0 != dead }).sorted()
        #expect(
            harness.run(within: .seconds(30)) {
                target() == nil && harness.replicas("news") == wanted
            }
        )
        #expect(harness.publish(node: drained, "news", "text") != nil)
    }

    @Test func `a move is redirected when its target's disk fills up`()
        throws
    {
        let harness = harness()
        let client = harness.connect(to: 0)
        harness.ask(
            client,
            Array(repeating: "PUB news " + String(repeating: "x", count: 900), count: 2_000)
        )
        #expect(harness.answers(client).count == 2_000)
        let before = harness.replicas("news")
        let drained = try #require(before.last)
        let others = (0..<5).filter { !before.contains($0) }
        // The full disk is noticed only after the move has begun.
        let full = try #require(others.first)
        harness.machines[full].disk.setFull(true)
        #expect(harness.administer(at: drained, .drain(node: "n\(drained + 1)", true)) == .done)
        let wanted = (before.filter { $0 != drained } + others.dropFirst()).sorted()
        #expect(harness.run(within: .seconds(90)) { harness.replicas("news") == wanted })
        #expect(harness.run(within: .seconds(30)) { harness.isSettled("news") })
        #expect(harness.publish(node: drained, "news", "text") == 2_001)
    }

    @Test func `a single replica leaves two nodes that are drained in turn`()
        throws
    {
        var options = NodeHarness.Options()
        options.nodes = 3
        options.topics = [TopicConfiguration(name: "news", replicas: 1)]
        let harness = NodeHarness(options)
        #expect(harness.run { harness.isSettled("news") })
        #expect(harness.publish(node: 0, "news", "text") == 1)
        let first = try #require(harness.replicas("news").first)
        #expect(harness.administer(at: 0, .drain(node: "n\(first + 1)", true)) == .done)
        #expect(harness.run { harness.machines[0].core?.meta.movingCount == 1 })
        let move = harness.machines[0].core?.meta.topic(group(harness))?.move
        let second = try #require(move?.target.first).node.rawValue
        #expect(harness.administer(at: 0, .drain(node: "n\(second)", true)) == .done)
        let last = try #require((0..<3).first { $0 != first && $0 + 1 != second })
        #expect(harness.run(within: .seconds(30)) { harness.replicas("news") == [last] })
        #expect(harness.publish(node: 0, "news", "text") == 2)
    }

    @Test func `moves to a dead node do not block each other`() {
        let harness = harness(nodes: 3)
        let names = ["news"] + (0..<5).map { "t\($0)" }
        for name in names.dropFirst() {
            let topic = TopicConfiguration(name: name, replicas: 3)
            #expect(harness.administer(at: 0, .createTopic(topic)) == .done)
        }
        let dead = harness.addMachine("n4")
        #expect(harness.administer(at: 0, .addNode(harness.address(dead))) == .done)
        harness.start(dead)
        #expect(harness.run { harness.machines[0].core?.peers.isUp(NodeID(4)) == true })
        #expect(harness.administer(at: 0, .drain(node: "n3", true)) == .done)
        #expect(harness.run { harness.machines[0].core?.meta.movingCount == 4 })
        harness.kill(dead)
        let new = harness.addMachine("n5")
        #expect(harness.administer(at: 0, .addNode(harness.address(new))) == .done)
        harness.start(new)
        #expect(
            harness.run(within: .seconds(60)) {
                names.allSatisfy { harness.replicas($0) == [0, 1, new] && harness.isSettled($0) }
            }
        )
    }

    @Test func `a drained node hands leadership over although another node is down`() throws {
        let harness = harness(nodes: 3)
        let leader = try #require(harness.leader("news"))
        let down = try #require((0..<3).first { $0 != leader })
        harness.kill(down)
        #expect(harness.run { harness.machines.contains { $0.core?.decidesMeta == true } })
        #expect(harness.administer(at: leader, .drain(node: "n\(leader + 1)", true)) == .done)
        let transferee = try #require((0..<3).first { $0 != leader && $0 != down })
        #expect(harness.run { harness.leader("news") == transferee })
        #expect(harness.publish(node: transferee, "news", "text") != nil)
        #expect(
            harness.replicas("news").contains(leader),
            "no other node can take the replica"
        )
        let back = AdminCommand.transfer(topic: "news", node: "n\(leader + 1)")
        guard let text = harness.administer(at: transferee, back)?.refusal else {
            Issue.record("the transfer was not refused")
            return
        }
        #expect(text.contains("--undo` first"), "\(text)")
    }

    @Test func `invalid commands are refused with advice`() {
        let harness = harness(nodes: 3)
        for (command, expected) in [
            (AdminCommand.deleteTopic(name: "nothing"), "Topic 'nothing' does not exist"),
            (.moveTopic(name: "news", nodes: ["n9"]), "The nodes are n1, n2, n3"),
            (.moveTopic(name: "news", nodes: []), "1 to 15 replicas"),
            (.moveTopic(name: "news", nodes: ["n1", "n1"]), "listed only once"),
            (.setReplicas(name: "news", 4), "replica count: use 1 to 3."),
            (.createTopic(TopicConfiguration(name: "news", replicas: 3)), "news already exists"),
            (
                .createTopic(TopicConfiguration(name: "more", replicas: 5)),
                "Cannot place 5 replicas"
            ),
            (.drain(node: "n7", true), "Node 'n7' does not exist"),
        ] {
            guard let text = harness.administer(at: 1, command)?.refusal else {
                Issue.record("\(command)")
                continue
            }
            #expect(text.contains(expected), "\(text)")
        }
    }
}
