import TestDisk
import Testing
import WiberBase
import WiberMeta
import WiberRaft
import WiberTopic

@testable import WiberLog
@testable import WiberNode

@Suite("Topics are created, moved and deleted while they are used")
struct MoveTests {
    private func lab(nodes: Int = 5, seed: UInt64 = 1) -> NodeLab {
        var options = NodeLab.Options()
        options.nodes = nodes
        options.seed = seed
        options.topics = [TopicConfiguration(name: "news", replicas: 3)]
        let lab = NodeLab(options)
        #expect(lab.run { lab.isSettled("news") })
        return lab
    }

    private func move(_ lab: NodeLab, at place: Int, _ nodes: [Int]) -> AdminOutcome? {
        lab.administer(at: place, .moveTopic(name: "news", nodes: nodes.map { "n\($0 + 1)" }))
    }

    /// Whether these nodes and no others hold the topic, and all know it.
    private func isHeld(_ lab: NodeLab, by nodes: [Int]) -> Bool {
        lab.isSettled("news") && lab.replicas("news") == nodes.sorted()
            && lab.machines.allSatisfy { machine in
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
        let lab = lab(seed: seed)
        var stored = 0
        for (turn, nodes) in [[2, 3, 4], [0, 1], [0, 1, 2, 3, 4], [3], [0, 2, 4]].enumerated() {
            let client = lab.connect(to: turn % 5)
            lab.ask(client, (0..<40).map { "PUBID news \(turn)-\($0) text-\(turn)-\($0)" })
            #expect(move(lab, at: turn % 5, nodes) == .done)
            #expect(lab.run(within: .seconds(30)) { isHeld(lab, by: nodes) })
            let unanswered = lab.answers(client).enumerated().filter { !$1.hasPrefix("OK ") }
            // Nobody knows of these, and the id makes it safe to send them again.
            let again = lab.connect(to: turn % 5)
            lab.ask(
                again,
                unanswered.map { "PUBID news \(turn)-\($0.offset) text-\(turn)-\($0.offset)" }
            )
            #expect(lab.answers(again).allSatisfy { $0.hasPrefix("OK ") })
            stored += 40
            for place in nodes {
                #expect(lab.run { lab.messages("news", place).count == stored })
                #expect(Set(lab.messages("news", place).map(\.text)).count == stored)
            }
        }
        for place in [1, 3] {
            #expect(lab.run { lab.segments("news", place).isEmpty })
            #expect(lab.machines[place].core?.store.isRegistered(group(lab)) == false)
        }
        #expect(lab.machines.compactMap(\.failure) == [])
    }

    private func group(_ lab: NodeLab) -> GroupID {
        lab.machines.lazy.compactMap { $0.core?.meta.group(named: "news") }.first ?? .meta
    }

    @Test func `a subscriber goes on where it was when its node gives the topic away`() throws {
        let lab = lab()
        let place = try #require(lab.replicas("news").first)
        let client = lab.connect(to: place)
        lab.ask(client, "SUB news 1")
        for number in 1...10 { #expect(lab.publish(node: 1, "news", "a\(number)") != nil) }
        let others = (0..<5).filter { $0 != place }
        #expect(move(lab, at: 0, Array(others.prefix(3))) == .done)
        #expect(lab.run(within: .seconds(30)) { isHeld(lab, by: Array(others.prefix(3))) })
        for number in 11...20 { #expect(lab.publish(node: 1, "news", "a\(number)") != nil) }
        let wanted = (1...20).map { " a\($0)" }
        #expect(
            lab.run {
                let lines = client.messages
                return lines.count == 20 && zip(lines, wanted).allSatisfy { $0.hasSuffix($1) }
            }
        )
    }

    @Test func `a move that gets another target is over when all of that have a vote`() throws {
        var options = NodeLab.Options()
        options.nodes = 5
        options.topics = [TopicConfiguration(name: "news", replicas: 1)]
        let lab = NodeLab(options)
        #expect(lab.run { lab.isSettled("news") })
        let first = try #require(lab.replicas("news").first)
        let others = (0..<5).filter { $0 != first }
        lab.fill("news")
        #expect(move(lab, at: first, [first, others[0], others[1]]) == .done)
        lab.kill(others[1])
        lab.run(for: .milliseconds(300))
        lab.cut(first, others[2])
        let target = [first, others[0], others[2]].sorted()
        #expect(move(lab, at: others[0], target) == .done)
        lab.run(for: .seconds(1))
        lab.heal()
        #expect(
            lab.run(within: .seconds(30)) {
                let core = lab.leader("news").flatMap { lab.machines[$0].core }
                let raft = core?.groups.first { $0.configuration.name == "news" }?.raft
                return lab.replicas("news") == target && raft?.configuration.voters.count == 3
            }
        )
    }

    @Test func `a new node gets a log of very many small entries from the disk`() throws {
        var options = NodeLab.Options()
        options.nodes = 4
        options.topics = [TopicConfiguration(name: "news", replicas: 3)]
        options.log.flushThreshold = 1 << 10
        options.log.retainedBytes = 0
        options.log.segmentSize = 8 << 20
        let lab = NodeLab(options)
        #expect(lab.run { lab.isSettled("news") })
        let count = RaftMessageCodec.entriesMax + 200
        for number in 0..<count { #expect(lab.publish(node: 0, "news", "m\(number)") != nil) }
        #expect(lab.run { lab.replicas("news").allSatisfy { lab.isCold("news", $0) } })
        let new = try #require((0..<4).first { !lab.replicas("news").contains($0) })
        let nodes = Array(lab.replicas("news").prefix(2)) + [new]
        #expect(move(lab, at: 0, nodes) == .done)
        #expect(lab.run(within: .seconds(30)) { isHeld(lab, by: nodes) })
        #expect(lab.messages("news", new).count == count)
    }

    @Test func `a node that was away while its topic moved gives it up, and may get it again`()
        throws
    {
        let lab = lab()
        let away = try #require(lab.replicas("news").last)
        let rest = (0..<5).filter { $0 != away }
        lab.kill(away)
        #expect(move(lab, at: rest[0], Array(rest.prefix(3))) == .done)
        #expect(
            lab.run {
                guard let core = lab.machines[rest[0]].core else { return false }
                return core.meta.topic(group(lab))?.move == nil
                    && lab.replicas("news") == Array(rest.prefix(3))
            }
        )
        let back = Array(rest.prefix(2)) + [away]
        #expect(move(lab, at: rest[1], back) == .done)
        lab.start(away)
        #expect(lab.run(within: .seconds(30)) { isHeld(lab, by: back) })
        // Another member than before: its votes of that time count for nothing.
        let core = try #require(lab.machines[away].core)
        #expect(core.ownMember(of: group(lab)).since > .zero)
        for _ in 0..<2 {
            lab.cutPower(away)
            lab.start(away)
            #expect(lab.run(within: .seconds(30)) { isHeld(lab, by: back) })
        }
    }

    @Test func `a topic is made and deleted, its clients hear of it, and its name is free`() throws
    {
        let lab = lab(nodes: 3)
        var topic = TopicConfiguration(name: "extra", replicas: 0)
        topic.retention.maxMessages = 5
        #expect(lab.administer(at: 1, .createTopic(topic)) == .done)
        let client = lab.connect(to: 2)
        lab.ask(client, "SUB extra")
        for number in 1...8 { #expect(lab.publish(node: 0, "extra", "m\(number)") != nil) }
        #expect(lab.run { lab.firstSequence("extra", 1) == 4 })
        #expect(lab.administer(at: 0, .deleteTopic(name: "extra")) == .done)
        #expect(lab.run { client.notices.contains(#"INFO {"topic_deleted":"extra"}"#) })
        #expect(lab.run { (0..<3).allSatisfy { lab.machines[$0].core?.slotOfName.count == 1 } })
        #expect(lab.ask(node: 1, "HISTORY extra").first?.hasPrefix("ERR NO_TOPIC") == true)
        for place in 0..<3 {
            lab.cutPower(place)
            lab.start(place)
        }
        #expect(
            lab.run(within: .seconds(90)) {
                (0..<3).allSatisfy { place in
                    lab.machines[place].core?.isMetaCurrent == true
                        && lab.segments("extra", place).isEmpty
                        && lab.machines[place].core?.meta.group(named: "extra") == nil
                }
            }
        )
        #expect(lab.run { lab.isSettled("news") })
        #expect(lab.ask(node: 2, "PUB extra again") == ["OK 1"])
        #expect(lab.machines.compactMap(\.failure) == [])
    }

    @Test(arguments: 0..<3)
    func `messages go when somebody asks for it, on every node alike`(place: Int) throws {
        let lab = lab(nodes: 3, seed: UInt64(place + 1))
        for number in 1...30 { #expect(lab.publish(node: 0, "news", "m\(number)") != nil) }
        func expect(first: UInt64, count: UInt64) {
            for place in 0..<3 {
                let isSo = lab.run {
                    let slot = lab.machines[place].core?.slotOfName[Array("news".utf8)] ?? 0
                    let topic = lab.machines[place].core?.groups[slot].topic
                    return topic?.firstSequence.rawValue == first && topic?.liveMessages == count
                        && (topic?.liveBytes ?? 0 > 0) == (count > 0)
                }
                #expect(isSo, "\(place): \(first), \(count)")
            }
        }
        #expect(lab.administer(at: place, .purge(topic: "news", before: Sequence(11))) == .done)
        expect(first: 11, count: 20)
        #expect(lab.administer(at: place, .keep(topic: "news", newest: 5)) == .done)
        expect(first: 26, count: 5)
        #expect(lab.administer(at: place, .purge(topic: "news", before: Sequence(3))) == .done)
        expect(first: 26, count: 5)
        #expect(lab.administer(at: place, .keep(topic: "news", newest: 0)) == .done)
        expect(first: 31, count: 0)
        #expect(lab.publish(node: 1, "news", "after") == 31)
        expect(first: 31, count: 1)
        #expect(lab.history("news", 2).contains("after"))
        guard case .refused? = lab.administer(at: place, .keep(topic: "no", newest: 1)) else {
            Issue.record("a topic that is not there")
            return
        }
    }

    @Test func `a topic of the configuration that was deleted is not made again by itself`() throws
    {
        let lab = lab(nodes: 3)
        #expect(lab.administer(at: 1, .deleteTopic(name: "news")) == .done)
        lab.run(for: .seconds(5))
        for place in 0..<3 {
            lab.kill(place)
            lab.start(place)
        }
        lab.run(for: .seconds(10))
        #expect(lab.machines.allSatisfy { $0.core?.meta.group(named: "news") == nil })
        #expect(lab.publish(node: 0, "news", "again") == 1)
        #expect(lab.run { lab.replicas("news").count == 3 })
    }

    @Test func `leaders are spread evenly when somebody asks for it`() throws {
        let lab = lab(nodes: 3)
        let names = ["news"] + (0..<8).map { "t\($0)" }
        for name in names.dropFirst() {
            let topic = TopicConfiguration(name: name, replicas: 3)
            #expect(lab.administer(at: 0, .createTopic(topic)) == .done)
        }
        func leaders() -> [Int] { names.compactMap { lab.leader($0) } }
        #expect(lab.run { leaders().count == 9 })
        lab.kill(0)
        #expect(lab.run { Set(leaders()).isSubset(of: [1, 2]) && leaders().count == 9 })
        lab.start(0)
        #expect(lab.run { names.allSatisfy { lab.isSettled($0) } })
        #expect(lab.administer(at: 2, .balance) == .done)
        #expect(
            lab.run {
                let all = leaders()
                return (0..<3).allSatisfy { place in all.count { $0 == place } == 3 }
            }
        )
        #expect(lab.administer(at: 1, .drain(node: "n2", true)) == .done)
        #expect(lab.run { leaders().count == 9 && !leaders().contains(1) })
        #expect(lab.administer(at: 1, .balance) == .done)
        #expect(lab.run { leaders().count == 9 && !leaders().contains(1) })
    }

    @Test func `a drained node leads and holds nothing, and gets nothing new`() throws {
        let lab = lab()
        let place = try #require(lab.leader("news"))
        #expect(lab.administer(at: 0, .drain(node: "n\(place + 1)", true)) == .done)
        #expect(
            lab.run(within: .seconds(30)) {
                !lab.replicas("news").contains(place) && lab.replicas("news").count == 3
                    && lab.isSettled("news")
            }
        )
        for number in 0..<4 {
            let topic = TopicConfiguration(name: "t\(number)", replicas: 3)
            #expect(lab.administer(at: place, .createTopic(topic)) == .done)
            #expect(lab.run { lab.isSettled("t\(number)") })
            #expect(!lab.replicas("t\(number)").contains(place))
        }
        #expect(lab.administer(at: 1, .drain(node: "n\(place + 1)", false)) == .done)
    }

    @Test(arguments: 1...3 as ClosedRange<UInt64>)
    func `a topic that is on its way to a node which dies goes to another one`(
        seed: UInt64
    ) throws {
        let lab = lab(seed: seed)
        let before = lab.replicas("news")
        let drained = try #require(before.last)
        let others = (0..<5).filter { !before.contains($0) }
        let stay = before.filter { $0 != drained }
        #expect(lab.administer(at: stay[0], .drain(node: "n\(drained + 1)", true)) == .done)
        func target() -> [Int]? {
            let move = lab.machines[stay[0]].core?.meta.topic(group(lab))?.move
            return move?.target.map { Int($0.node.rawValue) - 1 }
        }
        #expect(lab.run { target() != nil })
        let dead = try #require(others.first { target()?.contains($0) == true })
        lab.kill(dead)
        let wanted = (stay + others.filter { $0 != dead }).sorted()
        #expect(lab.run(within: .seconds(30)) { target() == nil && lab.replicas("news") == wanted })
        #expect(lab.publish(node: drained, "news", "text") != nil)
    }

    @Test func `a topic that is on its way to a node whose disk fills up goes to another one`()
        throws
    {
        let lab = lab()
        let client = lab.connect(to: 0)
        lab.ask(
            client,
            Array(repeating: "PUB news " + String(repeating: "x", count: 900), count: 2_000)
        )
        #expect(lab.answers(client).count == 2_000)
        let before = lab.replicas("news")
        let drained = try #require(before.last)
        let others = (0..<5).filter { !before.contains($0) }
        // Nothing says so before the topic is on its way.
        let full = try #require(others.first)
        lab.machines[full].disk.setFull(true)
        #expect(lab.administer(at: drained, .drain(node: "n\(drained + 1)", true)) == .done)
        let wanted = (before.filter { $0 != drained } + others.dropFirst()).sorted()
        #expect(lab.run(within: .seconds(90)) { lab.replicas("news") == wanted })
        #expect(lab.run(within: .seconds(30)) { lab.isSettled("news") })
        #expect(lab.publish(node: drained, "news", "text") == 2_001)
    }

    @Test func `a topic with one replica gets off two nodes that are drained one after the other`()
        throws
    {
        var options = NodeLab.Options()
        options.nodes = 3
        options.topics = [TopicConfiguration(name: "news", replicas: 1)]
        let lab = NodeLab(options)
        #expect(lab.run { lab.isSettled("news") })
        #expect(lab.publish(node: 0, "news", "text") == 1)
        let first = try #require(lab.replicas("news").first)
        #expect(lab.administer(at: 0, .drain(node: "n\(first + 1)", true)) == .done)
        let move = lab.machines[0].core?.meta.topic(group(lab))?.move
        let second = try #require(move?.target.first).node.rawValue
        #expect(lab.administer(at: 0, .drain(node: "n\(second)", true)) == .done)
        let last = try #require((0..<3).first { $0 != first && $0 + 1 != second })
        #expect(lab.run(within: .seconds(30)) { lab.replicas("news") == [last] })
        #expect(lab.publish(node: 0, "news", "text") == 2)
    }

    @Test func `topics on their way to a node that dies do not keep each other waiting`() {
        let lab = lab(nodes: 3)
        let names = ["news"] + (0..<5).map { "t\($0)" }
        for name in names.dropFirst() {
            let topic = TopicConfiguration(name: name, replicas: 3)
            #expect(lab.administer(at: 0, .createTopic(topic)) == .done)
        }
        let dead = lab.addMachine("n4")
        #expect(lab.administer(at: 0, .addNode(lab.address(dead))) == .done)
        lab.start(dead)
        #expect(lab.run { lab.machines[0].core?.isUp(NodeID(4)) == true })
        #expect(lab.administer(at: 0, .drain(node: "n3", true)) == .done)
        #expect(lab.run { lab.machines[0].core?.meta.movingCount == 4 })
        lab.kill(dead)
        let new = lab.addMachine("n5")
        #expect(lab.administer(at: 0, .addNode(lab.address(new))) == .done)
        lab.start(new)
        #expect(
            lab.run(within: .seconds(60)) {
                names.allSatisfy { lab.replicas($0) == [0, 1, new] && lab.isSettled($0) }
            }
        )
    }

    @Test func `a drained node hands leadership over although another node is down`() throws {
        let lab = lab(nodes: 3)
        let leader = try #require(lab.leader("news"))
        let down = try #require((0..<3).first { $0 != leader })
        lab.kill(down)
        #expect(lab.run { lab.machines.contains { $0.core?.decidesMeta == true } })
        #expect(lab.administer(at: leader, .drain(node: "n\(leader + 1)", true)) == .done)
        let heir = try #require((0..<3).first { $0 != leader && $0 != down })
        #expect(lab.run { lab.leader("news") == heir })
        #expect(lab.publish(node: heir, "news", "text") != nil)
        #expect(lab.replicas("news").contains(leader), "there is no other node that could hold it")
        let back = AdminCommand.transfer(topic: "news", node: "n\(leader + 1)")
        guard case .refused(let text)? = lab.administer(at: heir, back) else {
            Issue.record("a drained node was to lead")
            return
        }
        #expect(text.contains("--undo` first"), "\(text)")
    }

    @Test func `what cannot be is refused, and says what to do`() {
        let lab = lab(nodes: 3)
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
            guard case .refused(let text)? = lab.administer(at: 1, command) else {
                Issue.record("\(command)")
                continue
            }
            #expect(text.contains(words), "\(text)")
        }
    }
}
