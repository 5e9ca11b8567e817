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
@testable import WiberShard
@testable import WiberTransport

@Suite("Topics are created, moved and deleted while they are used")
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

    private func move(_ harness: NodeHarness, at place: Int, _ nodes: [Int]) -> AdminOutcome? {
        harness.administer(at: place, .moveTopic(name: "news", nodes: nodes.map { "n\($0 + 1)" }))
    }

    /// Whether these nodes and no others hold the topic, and all know it.
    private func isHeld(_ harness: NodeHarness, by nodes: [Int]) -> Bool {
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
        for (turn, nodes) in [[2, 3, 4], [0, 1], [0, 1, 2, 3, 4], [3], [0, 2, 4]].enumerated() {
            let client = harness.connect(to: turn % 5)
            harness.ask(client, (0..<40).map { "PUBID news \(turn)-\($0) text-\(turn)-\($0)" })
            #expect(move(harness, at: turn % 5, nodes) == .done)
            #expect(harness.run(within: .seconds(30)) { isHeld(harness, by: nodes) })
            let unanswered = harness.answers(client).enumerated().filter { !$1.hasPrefix("OK ") }
            // Nobody knows of these, and the id makes it safe to send them again.
            let again = harness.connect(to: turn % 5)
            harness.ask(
                again,
                unanswered.map { "PUBID news \(turn)-\($0.offset) text-\(turn)-\($0.offset)" }
            )
            #expect(harness.answers(again).allSatisfy { $0.hasPrefix("OK ") })
            stored += 40
            for place in nodes {
                #expect(harness.run { harness.messages("news", place).count == stored })
                #expect(Set(harness.messages("news", place).map(\.text)).count == stored)
            }
        }
        for place in [1, 3] {
            #expect(harness.run { harness.segments("news", place).isEmpty })
            #expect(harness.machines[place].core?.store.isRegistered(group(harness)) == false)
        }
        #expect(harness.machines.compactMap(\.failure) == [])
    }

    private func group(_ harness: NodeHarness) -> GroupID {
        harness.machines.lazy.compactMap { $0.core?.meta.group(named: "news") }.first ?? .meta
    }

    @Test func `a subscriber goes on where it was when its node gives the topic away`() throws {
        let harness = harness()
        let place = try #require(harness.replicas("news").first)
        let client = harness.connect(to: place)
        harness.ask(client, "SUB news 1")
        for number in 1...10 { #expect(harness.publish(node: 1, "news", "a\(number)") != nil) }
        let others = (0..<5).filter { $0 != place }
        #expect(move(harness, at: 0, Array(others.prefix(3))) == .done)
        #expect(harness.run(within: .seconds(30)) { isHeld(harness, by: Array(others.prefix(3))) })
        for number in 11...20 { #expect(harness.publish(node: 1, "news", "a\(number)") != nil) }
        let wanted = (1...20).map { " a\($0)" }
        #expect(
            harness.run {
                let lines = client.messages
                return lines.count == 20 && zip(lines, wanted).allSatisfy { $0.hasSuffix($1) }
            }
        )
    }

    @Test func `a move that gets another target is over when all of that have a vote`() throws {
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
        #expect(harness.run(within: .seconds(30)) { isHeld(harness, by: nodes) })
        #expect(harness.messages("news", new).count == count)
    }

    @Test func `a node that was away while its topic moved gives it up, and may get it again`()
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
        #expect(harness.run(within: .seconds(30)) { isHeld(harness, by: back) })
        // Another member than before: its votes of that time count for nothing.
        let core = try #require(harness.machines[away].core)
        #expect(core.replicas.lifecycle.ownMember(of: group(harness)).since > .zero)
        for _ in 0..<2 {
            harness.cutPower(away)
            harness.start(away)
            #expect(harness.run(within: .seconds(30)) { isHeld(harness, by: back) })
        }
    }

    @Test func `a topic is made and deleted, its clients hear of it, and its name is free`() throws
    {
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
        for place in 0..<3 {
            harness.cutPower(place)
            harness.start(place)
        }
        #expect(
            harness.run(within: .seconds(90)) {
                (0..<3).allSatisfy { place in
                    harness.machines[place].core?.cluster.meta.isCurrent == true
                        && harness.segments("extra", place).isEmpty
                        && harness.machines[place].core?.meta.group(named: "extra") == nil
                }
            }
        )
        #expect(harness.run { harness.isSettled("news") })
        #expect(harness.ask(node: 2, "PUB extra again") == ["OK 1"])
        #expect(harness.machines.compactMap(\.failure) == [])
    }

    @Test(arguments: 0..<3)
    func `messages go when somebody asks for it, on every node alike`(place: Int) throws {
        let harness = harness(nodes: 3, seed: UInt64(place + 1))
        for number in 1...30 { #expect(harness.publish(node: 0, "news", "m\(number)") != nil) }
        func expect(first: UInt64, count: UInt64) {
            for place in 0..<3 {
                let isSo = harness.run {
                    let slot = harness.machines[place].core?.slotOfName[Array("news".utf8)] ?? 0
                    let topic = harness.machines[place].core?.groups[slot].topic
                    return topic?.firstSequence.rawValue == first && topic?.liveMessages == count
                        && (topic?.liveBytes ?? 0 > 0) == (count > 0)
                }
                #expect(isSo, "\(place): \(first), \(count)")
            }
        }
        #expect(harness.administer(at: place, .purge(topic: "news", before: Sequence(11))) == .done)
        expect(first: 11, count: 20)
        #expect(harness.administer(at: place, .keep(topic: "news", newest: 5)) == .done)
        expect(first: 26, count: 5)
        #expect(harness.administer(at: place, .purge(topic: "news", before: Sequence(3))) == .done)
        expect(first: 26, count: 5)
        #expect(harness.administer(at: place, .keep(topic: "news", newest: 0)) == .done)
        expect(first: 31, count: 0)
        #expect(harness.publish(node: 1, "news", "after") == 31)
        expect(first: 31, count: 1)
        #expect(harness.history("news", 2).contains("after"))
        guard case .refused? = harness.administer(at: place, .keep(topic: "no", newest: 1)) else {
            Issue.record("a topic that is not there")
            return
        }
    }

    @Test func `a topic of the configuration that was deleted is not made again by itself`() throws
    {
        let harness = harness(nodes: 3)
        #expect(harness.administer(at: 1, .deleteTopic(name: "news")) == .done)
        harness.run(for: .seconds(5))
        for place in 0..<3 {
            harness.kill(place)
            harness.start(place)
        }
        harness.run(for: .seconds(10))
        #expect(harness.machines.allSatisfy { $0.core?.meta.group(named: "news") == nil })
        #expect(harness.publish(node: 0, "news", "again") == 1)
        #expect(harness.run { harness.replicas("news").count == 3 })
    }

    @Test func `leaders are spread evenly when somebody asks for it`() throws {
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
                return (0..<3).allSatisfy { place in all.count { $0 == place } == 3 }
            }
        )
        #expect(harness.administer(at: 1, .drain(node: "n2", true)) == .done)
        #expect(harness.run { leaders().count == 9 && !leaders().contains(1) })
        #expect(harness.administer(at: 1, .balance) == .done)
        #expect(harness.run { leaders().count == 9 && !leaders().contains(1) })
    }

    @Test func `a drained node leads and holds nothing, and gets nothing new`() throws {
        let harness = harness()
        let place = try #require(harness.leader("news"))
        #expect(harness.administer(at: 0, .drain(node: "n\(place + 1)", true)) == .done)
        #expect(
            harness.run(within: .seconds(30)) {
                !harness.replicas("news").contains(place) && harness.replicas("news").count == 3
                    && harness.isSettled("news")
            }
        )
        for number in 0..<4 {
            let topic = TopicConfiguration(name: "t\(number)", replicas: 3)
            #expect(harness.administer(at: place, .createTopic(topic)) == .done)
            #expect(harness.run { harness.isSettled("t\(number)") })
            #expect(!harness.replicas("t\(number)").contains(place))
        }
        #expect(harness.administer(at: 1, .drain(node: "n\(place + 1)", false)) == .done)
    }

    @Test(arguments: 1...3 as ClosedRange<UInt64>)
    func `a topic that is on its way to a node which dies goes to another one`(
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

    @Test func `a topic that is on its way to a node whose disk fills up goes to another one`()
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
        // Nothing says so before the topic is on its way.
        let full = try #require(others.first)
        harness.machines[full].disk.setFull(true)
        #expect(harness.administer(at: drained, .drain(node: "n\(drained + 1)", true)) == .done)
        let wanted = (before.filter { $0 != drained } + others.dropFirst()).sorted()
        #expect(harness.run(within: .seconds(90)) { harness.replicas("news") == wanted })
        #expect(harness.run(within: .seconds(30)) { harness.isSettled("news") })
        #expect(harness.publish(node: drained, "news", "text") == 2_001)
    }

    @Test func `a topic with one replica gets off two nodes that are drained one after the other`()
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
        let move = harness.machines[0].core?.meta.topic(group(harness))?.move
        let second = try #require(move?.target.first).node.rawValue
        #expect(harness.administer(at: 0, .drain(node: "n\(second)", true)) == .done)
        let last = try #require((0..<3).first { $0 != first && $0 + 1 != second })
        #expect(harness.run(within: .seconds(30)) { harness.replicas("news") == [last] })
        #expect(harness.publish(node: 0, "news", "text") == 2)
    }

    @Test func `topics on their way to a node that dies do not keep each other waiting`() {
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
            "there is no other node that could hold it"
        )
        let back = AdminCommand.transfer(topic: "news", node: "n\(leader + 1)")
        guard case .refused(let text)? = harness.administer(at: transferee, back) else {
            Issue.record("a drained node was to lead")
            return
        }
        #expect(text.contains("--undo` first"), "\(text)")
    }

    @Test func `what cannot be is refused, and says what to do`() {
        let harness = harness(nodes: 3)
        for (command, words) in [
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
            guard case .refused(let text)? = harness.administer(at: 1, command) else {
                Issue.record("\(command)")
                continue
            }
            #expect(text.contains(words), "\(text)")
        }
    }
}
