import Testing
import WiberBase
import WiberLog
import WiberTopic

@testable import WiberBroker
@testable import WiberNode
@testable import WiberShardContext

@Suite("Single-message reads during failures")
struct MessageReadFailureTests {
    private let first = MessageQuery.at(Sequence(1))

    /// Sends queries without waiting for the answers.
    private func ask(_ harness: NodeHarness, _ nodeIndex: Int, _ queries: [MessageQuery]) {
        for (number, query) in queries.enumerated() {
            let command = AdminCommand.readMessage(topic: "news", query)
            harness.handle(nodeIndex, .admin(UInt64(5_000 + number), command))
        }
    }

    private func coldHarness() -> NodeHarness {
        let harness = NodeHarness.news()
        harness.fill("news")
        #expect((0..<3).allSatisfy { harness.isCold("news", $0) })
        return harness
    }

    @Test func `concurrent reads are limited, and later reads succeed`() throws {
        let harness = coldHarness()
        let most = MessageReader.lookupsMax
        ask(harness, 1, Array(repeating: first, count: most + 3))
        #expect(harness.run { harness.machines[1].outcomes.count == most + 3 })
        let outcomes = harness.machines[1].outcomes
        let busy = outcomes.filter { if case .failed(.overloaded, _) = $0 { true } else { false } }
        let found = outcomes.filter { if case .message = $0 { true } else { false } }
        #expect(busy.count == 3 && found.count == most)
        #expect(harness.sequence(first, at: 1) == 1)
    }

    @Test func `gets of neighbouring messages share one disk read`() {
        let harness = coldHarness()
        harness.slowReads = .milliseconds(200)
        let start = harness.now
        let found = (3...8).map { harness.sequence(.at(Sequence($0)), at: 1) }
        let elapsed = harness.now.since(start)
        #expect(found == [3, 4, 5, 6, 7, 8] && elapsed < .milliseconds(600))
    }

    @Test func `without a leader, a read times out and gives the reason`() {
        let harness = coldHarness()
        harness.isolate(2)
        let text = harness.message(first, at: 2)
        #expect(text.hasPrefix("NO_LEADER: Topic news has no leader"), "\(text)")
        #expect(!text.contains("not stored"))
        #expect(harness.machines[2].core?.metric("wiber_message_reads_open") == 0)
        harness.heal()
        #expect(harness.run { harness.sequence(first, at: 2) == 1 })
    }

    @Test(arguments: 1...6 as ClosedRange<UInt64>)
    func `deleting a topic answers its pending reads`(delay: UInt64) throws {
        let harness = coldHarness()
        harness.handle(1, .admin(4_000, .deleteTopic(name: "news")))
        harness.run(for: .milliseconds(delay))
        ask(harness, 1, [first, .last(subject: "news"), .at(Sequence(900)), .at(Sequence(2_000))])
        harness.run(for: .seconds(15))
        #expect(harness.machines[1].outcomes.count == 5)
        #expect(harness.machines[1].core?.metric("wiber_message_reads_open") == 0)
    }

    @Test func `reads are redirected when the topic moves away`() throws {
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

    @Test func `a read waits for a repair, and times out if no replica is intact`() {
        let harness = coldHarness()
        harness.flip(harness.segments("news", 1)[0], bit: 500 * 8, on: 1)
        #expect(harness.sequence(first, at: 1) == 1)
        #expect(harness.counter("repairs", 1) == 1)
        for nodeIndex in 0..<3 {
            harness.flip(harness.segments("news", nodeIndex)[0], bit: 500 * 8, on: nodeIndex)
        }
        let text = harness.message(first, at: 2)
        #expect(text.hasPrefix("STORAGE: This node could not read the message"), "\(text)")
        #expect(
            harness.read(.next(subject: "news", from: Sequence(900)), at: 2)?.isLate == true
        )
        #expect(harness.machines[2].core?.metric("wiber_message_reads_open") == 0)
    }

    @Test func `a node answers every read while it installs a snapshot`() throws {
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
            case .failed where outcome.refusal == nil, .elsewhere: break
            case let other: Issue.record("\(other)")
            }
        }
        #expect(harness.sequence(.last(subject: "news"), at: 2) == 700)
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func `the last message of a subject is never older than an acknowledged one`(
        seed: UInt64
    ) throws {
        let harness = NodeHarness.news(seed: seed)
        var last: UInt64 = 0
        for round in 0..<60 {
            let nodeIndex = round % 3
            if let stored = harness.publish(node: nodeIndex, "news.a", "\(round)") { last = stored }
            if round % 10 == 4, let leader = harness.leader("news") { harness.kill(leader) }
            let other = try #require(
                (0..<3).first { $0 != nodeIndex && harness.machines[$0].core != nil }
            )
            if let found = harness.sequence(.last(subject: "news.a"), at: other) {
                #expect(found >= last)
            }
            for nodeIndex in 0..<3 where harness.machines[nodeIndex].core == nil && round % 10 == 8
            {
                harness.start(nodeIndex)
            }
        }
        #expect(
            last > 0 && harness.run { harness.sequence(.last(subject: "news.a"), at: 0) == last }
        )
    }
}
