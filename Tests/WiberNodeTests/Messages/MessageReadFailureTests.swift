import Testing
import WiberBase
import WiberLog
import WiberTopic

@testable import WiberBroker
@testable import WiberNode
@testable import WiberShard

@Suite("Whoever asks for a message gets one answer, whatever happens")
struct MessageReadFailureTests {
    private let first = MessageQuery.at(Sequence(1))

    /// Asks without waiting for the answers.
    private func ask(_ harness: NodeHarness, _ place: Int, _ queries: [MessageQuery]) {
        for (number, query) in queries.enumerated() {
            let command = AdminCommand.readMessage(topic: "news", query)
            harness.handle(place, .admin(UInt64(5_000 + number), command))
        }
    }

    private func coldLab() -> NodeHarness {
        let harness = NodeHarness.news()
        harness.fill("news")
        #expect((0..<3).allSatisfy { harness.isCold("news", $0) })
        return harness
    }

    @Test func `a node looks for so many at a time, and for others afterwards`() throws {
        let harness = coldLab()
        let most = MessageReader.lookupsMax
        ask(harness, 1, Array(repeating: first, count: most + 3))
        #expect(harness.run { harness.machines[1].outcomes.count == most + 3 })
        let outcomes = harness.machines[1].outcomes
        let busy = outcomes.filter { if case .busy = $0 { true } else { false } }
        let found = outcomes.filter { if case .message = $0 { true } else { false } }
        #expect(busy.count == 3 && found.count == most)
        #expect(harness.sequence(first, at: 1) == 1)
    }

    @Test func `without a leader it is late, and says why`() {
        let harness = coldLab()
        harness.isolate(2)
        let text = harness.message(first, at: 2)
        #expect(text.hasPrefix("late: Topic news has no leader"), "\(text)")
        #expect(!text.contains("not stored"))
        #expect(harness.machines[2].core?.metric("wiber_message_reads_open") == 0)
        harness.heal()
        #expect(harness.run { harness.sequence(first, at: 2) == 1 })
    }

    @Test(arguments: 1...6 as ClosedRange<UInt64>)
    func `a topic that ends meanwhile ends the question`(delay: UInt64) throws {
        let harness = coldLab()
        harness.handle(1, .admin(4_000, .deleteTopic(name: "news")))
        harness.run(for: .milliseconds(delay))
        ask(harness, 1, [first, .last(subject: "news"), .at(Sequence(900)), .at(Sequence(2_000))])
        harness.run(for: .seconds(15))
        #expect(harness.machines[1].outcomes.count == 5)
        #expect(harness.machines[1].core?.metric("wiber_message_reads_open") == 0)
    }

    @Test func `a topic that leaves the node meanwhile is asked for elsewhere`() throws {
        let harness = NodeHarness(nodes: 4)
        #expect(harness.run { harness.ask(node: 0, "PUB news x").first?.hasPrefix("OK") == true })
        harness.fill("news")
        let before = harness.replicas("news")
        let (leaves, stays) = (before[0], Array(before[1...]))
        let comes = try #require((0..<4).first { !before.contains($0) })
        let nodes = (stays + [comes]).map { "n\($0 + 1)" }
        #expect(harness.administer(at: 0, .moveTopic(name: "news", nodes: nodes)) == .done)
        var asked = harness.machines[leaves].outcomes.count
        while harness.replicas("news") != (stays + [comes]).sorted() {
            ask(harness, leaves, [first, .last(subject: "news")])
            asked += 2
            harness.run(for: .milliseconds(2))
            guard asked < 20_000 else { break }
        }
        harness.run(for: .seconds(15))
        #expect(harness.machines[leaves].outcomes.count == asked)
        #expect(harness.message(first, at: leaves).hasPrefix("elsewhere: "))
        #expect(harness.sequence(.last(subject: "news"), at: comes) == 901)
    }

    @Test func `damage is repaired before it is answered, and what nobody has is late`() {
        let harness = coldLab()
        harness.flip(harness.segments("news", 1)[0], bit: 500 * 8, on: 1)
        #expect(harness.sequence(first, at: 1) == 1)
        #expect(harness.counter("repairs", 1) == 1)
        for place in 0..<3 {
            harness.flip(harness.segments("news", place)[0], bit: 500 * 8, on: place)
        }
        let text = harness.message(first, at: 2)
        #expect(text.hasPrefix("late: This node could not read the message"), "\(text)")
        #expect(
            harness.message(.next(subject: "news", from: Sequence(900)), at: 2).hasPrefix("late: ")
        )
        #expect(harness.machines[2].core?.metric("wiber_message_reads_open") == 0)
    }

    @Test func `a node whose log begins anew answers when it has everything`() throws {
        var topic = TopicConfiguration(name: "news", replicas: 3)
        topic.retention.maxMessages = 50
        var options = NodeHarness.Options()
        options.topics = [topic]
        options.log.segmentSize = 4 << 10
        options.limits.replicaAbsence = .seconds(1)
        let harness = NodeHarness(options)
        #expect(harness.run { harness.isSettled("news") })
        harness.fill("news", rounds: 10)
        harness.kill(2)
        for _ in 0..<3 {
            harness.fill("news", rounds: 20)
            harness.run(for: .seconds(3))
        }
        harness.start(2)
        var asked = 0
        while harness.counter("snapshots_installed", 2) == 0 || asked < 100, asked < 4_000 {
            ask(harness, 2, [.at(Sequence(690)), .last(subject: "news")])
            asked += 2
            harness.run(for: .milliseconds(20))
        }
        harness.run(for: .seconds(15))
        #expect(harness.counter("snapshots_installed", 2) > 0)
        #expect(harness.machines[2].outcomes.count == asked)
        for outcome in harness.machines[2].outcomes {
            switch outcome {
            case .message(let json):
                let text = String(decoding: json, as: UTF8.self)
                #expect(
                    text.hasPrefix("{\"sequence\":690,") || text.hasPrefix("{\"sequence\":700,")
                )
            case .late, .elsewhere, .busy: break
            case let other: Issue.record("\(other)")
            }
        }
        #expect(harness.sequence(.last(subject: "news"), at: 2) == 700)
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func `the newest of a subject is never older than what was acknowledged`(seed: UInt64) throws {
        let harness = NodeHarness.news(seed: seed)
        var last: UInt64 = 0
        for round in 0..<60 {
            let place = round % 3
            if let stored = harness.publish(node: place, "news.a", "\(round)") { last = stored }
            if round % 10 == 4, let leader = harness.leader("news") { harness.kill(leader) }
            let other = try #require(
                (0..<3).first { $0 != place && harness.machines[$0].core != nil }
            )
            if let found = harness.sequence(.last(subject: "news.a"), at: other) {
                #expect(found >= last)
            }
            for place in 0..<3 where harness.machines[place].core == nil && round % 10 == 8 {
                harness.start(place)
            }
        }
        #expect(
            last > 0 && harness.run { harness.sequence(.last(subject: "news.a"), at: 0) == last }
        )
    }
}
