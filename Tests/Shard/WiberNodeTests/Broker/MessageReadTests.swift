import Testing
import WiberBase
import WiberTopic

@testable import WiberNode
@testable import WiberShardContext

@Suite("Single-message reads")
struct MessageReadTests {
    private func at(_ sequence: UInt64) -> MessageQuery { .at(Sequence(sequence)) }

    private func remove(_ sequences: [UInt64], _ harness: NodeHarness) {
        for sequence in sequences {
            #expect(harness.administer(at: 0, .remove(topic: "news", Sequence(sequence))) == .done)
        }
    }

    /// The reset happens this many microseconds after the client has sent its request.
    @Test(arguments: [0, 100, 200, 400, 800, 1_600] as [UInt64], [false, true])
    func `a read survives a reset of a link to the leader`(delay: UInt64, isReply: Bool) throws {
        let harness = NodeHarness.news()
        #expect(harness.publish(node: 0, "news", "one") == 1)
        let leader = try #require(harness.leader("news"))
        let follower = (leader + 1) % 3
        let client = harness.connect(to: follower)
        harness.run(for: .seconds(2))
        harness.ask(client, "HISTORY news")
        harness.run(for: .init(nanoseconds: delay * 1_000))
        harness.resetLinks(from: isReply ? leader : follower, to: isReply ? follower : leader)
        let reply = try #require(harness.answers(client).last)
        #expect(reply.hasPrefix("OK {"))
    }

    @Test(arguments: 0..<3)
    func `a message has the format of HISTORY, from memory and from disk`(nodeIndex: Int) {
        let harness = NodeHarness.news()
        harness.fill("news")
        harness.ask(node: nodeIndex, "PUBID news.eu id1 with an id", "PUB news.eu \u{1}é")
        #expect(harness.isCold("news", nodeIndex))
        for sequence in [1, 2, 450, 900, 901, 902] as [UInt64] {
            let message = harness.message(at(sequence), at: nodeIndex)
            #expect(message.hasPrefix("{\"sequence\":\(sequence),"))
            #expect(message == harness.historyMessage(sequence, at: nodeIndex))
        }
        #expect(harness.counter("message_reads", nodeIndex) == 6)
        #expect(harness.machines[nodeIndex].core?.metric("wiber_message_reads_open") == 0)
    }

    @Test func `an acknowledged message is readable on every other node`() {
        let harness = NodeHarness.news()
        for number in 1...30 as ClosedRange<UInt64> {
            let nodeIndex = Int(number % 3)
            #expect(harness.publish(node: nodeIndex, "news.a", "\(number)") == number)
            #expect(harness.sequence(at(number), at: (nodeIndex + 1) % 3) == number)
            #expect(harness.sequence(.last(subject: "news.a"), at: (nodeIndex + 2) % 3) == number)
        }
    }

    @Test func `deleted and future sequences get different errors`() {
        let harness = NodeHarness.news()
        for number in 1...6 { harness.ask(node: 0, "PUB news \(number)") }
        #expect(harness.administer(at: 0, .purge(topic: "news", before: Sequence(3))) == .done)
        remove([4], harness)
        for nodeIndex in 0..<3 {
            for sequence in [1, 2, 4] as [UInt64] {
                let gone =
                    "NO_MESSAGE: Message \(sequence) of topic news has expired or was removed"
                #expect(harness.message(at(sequence), at: nodeIndex).hasPrefix(gone))
            }
            for sequence in [7, 8, .max] as [UInt64] {
                let text = "NO_MESSAGE: Message \(sequence) of topic news does not exist yet. "
                #expect(harness.message(at(sequence), at: nodeIndex).hasPrefix(text))
            }
            #expect(
                harness.message(at(0), at: nodeIndex).hasPrefix("BAD_ARGUMENTS: Invalid sequence 0")
            )
            #expect(
                harness.sequence(at(3), at: nodeIndex) == 3
                    && harness.sequence(at(5), at: nodeIndex) == 5
            )
        }
    }

    @Test func `the last message of a subject is found after removals and restarts`()
        throws
    {
        let harness = NodeHarness.news()
        harness.fill("news")
        for round in 0..<5 { harness.ask(node: 1, "PUB news.a \(round)", "PUB news.b \(round)") }
        remove([909, 907], harness)
        for nodeIndex in 0..<3 {
            #expect(harness.sequence(.last(subject: "news.a"), at: nodeIndex) == 905)
            #expect(harness.sequence(.last(subject: "news.b"), at: nodeIndex) == 910)
            #expect(harness.sequence(.last(subject: "news"), at: nodeIndex) == 900)
            let none = harness.message(.last(subject: "news.c"), at: nodeIndex)
            #expect(none == "NO_MESSAGE: Topic news has no matching message on this subject.")
        }
        remove([901, 903, 905], harness)
        #expect(harness.message(.last(subject: "news.a"), at: 2).hasPrefix("NO_MESSAGE: "))
        for nodeIndex in 0..<3 {
            harness.kill(nodeIndex)
            harness.start(nodeIndex)
            #expect(harness.run { harness.isSettled("news") })
            #expect(harness.sequence(.last(subject: "news.b"), at: nodeIndex) == 910)
            #expect(
                harness.message(.last(subject: "news.a"), at: nodeIndex).hasPrefix("NO_MESSAGE: ")
            )
        }
    }

    @Test func `the next message of a subject skips deleted ones`() {
        let harness = NodeHarness.news()
        for round in 0..<5 { harness.ask(node: 1, "PUB news.a \(round)", "PUB news.b \(round)") }
        remove([5], harness)
        func next(_ from: UInt64, _ nodeIndex: Int) -> UInt64? {
            harness.sequence(.next(subject: "news.a", from: Sequence(from)), at: nodeIndex)
        }
        for nodeIndex in 0..<3 {
            #expect(next(0, nodeIndex) == 1 && next(1, nodeIndex) == 1 && next(2, nodeIndex) == 3)
            #expect(next(4, nodeIndex) == 7 && next(9, nodeIndex) == 9)
            #expect(next(10, nodeIndex) == nil && next(.max, nodeIndex) == nil)
        }
        #expect(harness.administer(at: 0, .purge(topic: "news", before: Sequence(8))) == .done)
        for nodeIndex in 0..<3 { #expect(next(1, nodeIndex) == 9) }
    }

    @Test func `an invalid or wildcard subject is refused`() {
        let harness = NodeHarness.news()
        for subject in ["", "news.*", ">", "news..a", "news.>.a", "a b", "news.\n"] {
            let text = harness.message(.last(subject: subject), at: 1)
            #expect(text.hasPrefix("BAD_ARGUMENTS: Invalid subject: use one subject"), "\(subject)")
        }
    }

    @Test func `an empty topic and a missing topic have no messages`() {
        let harness = NodeHarness.news()
        #expect(
            harness.message(at(1), at: 0).hasPrefix("NO_MESSAGE: Message 1 of topic news does not")
        )
        #expect(harness.message(.last(subject: "news"), at: 0).hasPrefix("NO_MESSAGE: "))
        guard case .failed(.noTopic, let text)? = harness.read(at(1), at: 0, topic: "nothing")
        else {
            Issue.record("there is no such topic")
            return
        }
        #expect(text.contains("Topic 'nothing' does not exist"))
    }

    @Test func `a node without a replica redirects to a running replica`() throws {
        let harness = NodeHarness(nodes: 5)
        #expect(harness.run { harness.ask(node: 0, "PUB news x").first?.hasPrefix("OK") == true })
        #expect(harness.run { harness.isSettled("news") })
        let replicas = harness.replicas("news")
        let others = (0..<5).filter { !replicas.contains($0) }
        for nodeIndex in others {
            guard case .elsewhere(let host, let port)? = harness.read(at(1), at: nodeIndex) else {
                Issue.record("another node has the topic")
                continue
            }
            #expect(replicas.contains { "n\($0 + 1)" == host && port == 8_000 + $0 })
        }
        let down = try #require(replicas.first)
        harness.kill(down)
        #expect(harness.run { harness.leader("news") != nil })
        harness.run(for: .seconds(5))
        for nodeIndex in others {
            let answer = harness.message(at(1), at: nodeIndex)
            #expect(answer.hasPrefix("elsewhere: ") && answer != "elsewhere: n\(down + 1)")
        }
    }

    /// The time of a message, as a read reports it.
    private func time(
        _ sequence: UInt64,
        _ harness: NodeHarness,
        _ nodeIndex: Int
    ) throws -> Timestamp {
        let parts = harness.message(at(sequence), at: nodeIndex).split(
            separator: "\"time\":\"",
            maxSplits: 1
        )
        return try #require(parts.last.flatMap { Timestamp(rfc3339: String($0.prefix(30))) })
    }

    @Test(arguments: 0..<3)
    func `a read by time finds the first message, in memory and on disk`(nodeIndex: Int) throws {
        let harness = NodeHarness.news()
        harness.fill("news")
        #expect(harness.isCold("news", nodeIndex))
        for sequence in [1, 2, 17, 449, 450, 451, 899, 900] as [UInt64] {
            let own = try time(sequence, harness, nodeIndex)
            #expect(harness.sequence(.since(own), at: nodeIndex) == sequence)
            let later = harness.sequence(.since(Timestamp(own.rawValue + 1)), at: nodeIndex)
            #expect(later == (sequence == 900 ? nil : sequence + 1))
        }
        #expect(harness.sequence(.since(.zero), at: nodeIndex) == 1)
        #expect(
            harness.message(.since(Timestamp(.max)), at: nodeIndex).hasPrefix(
                "NO_MESSAGE: Topic news has"
            )
        )
        #expect(harness.machines[nodeIndex].core?.metric("wiber_message_reads_open") == 0)
    }

    @Test func `a read by time skips deleted messages`() throws {
        let harness = NodeHarness.news()
        harness.fill("news")
        let gone = try (300...305 as ClosedRange<UInt64>).map { try time($0, harness, 1) }
        remove(Array(300...305) + [900], harness)
        #expect(harness.administer(at: 0, .purge(topic: "news", before: Sequence(100))) == .done)
        for nodeIndex in 0..<3 {
            for time in gone { #expect(harness.sequence(.since(time), at: nodeIndex) == 306) }
            #expect(harness.sequence(.since(.zero), at: nodeIndex) == 100)
        }
        let last = try time(899, harness, 0)
        #expect(harness.sequence(.since(Timestamp(last.rawValue + 1)), at: 0) == nil)
    }
}
