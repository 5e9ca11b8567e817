import Testing
import WiberBase
import WiberTopic

@testable import WiberNode
@testable import WiberShard

@Suite("One message of a topic is read at any node")
struct MessageReadTests {
    private func at(_ sequence: UInt64) -> MessageQuery { .at(Sequence(sequence)) }

    private func remove(_ sequences: [UInt64], _ harness: NodeHarness) {
        for sequence in sequences {
            #expect(harness.administer(at: 0, .remove(topic: "news", Sequence(sequence))) == .done)
        }
    }

    @Test(arguments: 0..<3)
    func `it is written as HISTORY writes it, from memory and from disk`(place: Int) {
        let harness = NodeHarness.news()
        harness.fill("news")
        harness.ask(node: place, "PUBID news.eu id1 with an id", "PUB news.eu \u{1}é")
        #expect(harness.isCold("news", place))
        for sequence in [1, 2, 450, 900, 901, 902] as [UInt64] {
            let message = harness.message(at(sequence), at: place)
            #expect(message.hasPrefix("{\"sequence\":\(sequence),"))
            #expect(message == harness.historyMessage(sequence, at: place))
        }
        #expect(harness.counter("message_reads", place) == 6)
        #expect(harness.machines[place].core?.metric("wiber_message_reads_open") == 0)
    }

    @Test func `what is acknowledged at one node is there at every other`() {
        let harness = NodeHarness.news()
        for number in 1...30 as ClosedRange<UInt64> {
            let place = Int(number % 3)
            #expect(harness.publish(node: place, "news.a", "\(number)") == number)
            #expect(harness.sequence(at(number), at: (place + 1) % 3) == number)
            #expect(harness.sequence(.last(subject: "news.a"), at: (place + 2) % 3) == number)
        }
    }

    @Test func `one that is gone and one that is not there yet are told apart`() {
        let harness = NodeHarness.news()
        for number in 1...6 { harness.ask(node: 0, "PUB news \(number)") }
        #expect(harness.administer(at: 0, .purge(topic: "news", before: Sequence(3))) == .done)
        remove([4], harness)
        for place in 0..<3 {
            for sequence in [1, 2, 4] as [UInt64] {
                let gone = "missing: Message \(sequence) of topic news has expired or was removed"
                #expect(harness.message(at(sequence), at: place).hasPrefix(gone))
            }
            for sequence in [7, 8, .max] as [UInt64] {
                let text = "missing: Message \(sequence) of topic news does not exist yet. "
                #expect(harness.message(at(sequence), at: place).hasPrefix(text))
            }
            #expect(harness.message(at(0), at: place).hasPrefix("refused: Invalid sequence 0"))
            #expect(
                harness.sequence(at(3), at: place) == 3 && harness.sequence(at(5), at: place) == 5
            )
        }
    }

    @Test func `the newest of a subject is found after removals, and where the node just started`()
        throws
    {
        let harness = NodeHarness.news()
        harness.fill("news")
        for round in 0..<5 { harness.ask(node: 1, "PUB news.a \(round)", "PUB news.b \(round)") }
        remove([909, 907], harness)
        for place in 0..<3 {
            #expect(harness.sequence(.last(subject: "news.a"), at: place) == 905)
            #expect(harness.sequence(.last(subject: "news.b"), at: place) == 910)
            #expect(harness.sequence(.last(subject: "news"), at: place) == 900)
            let none = harness.message(.last(subject: "news.c"), at: place)
            #expect(none == "missing: Topic news has no matching message on this subject.")
        }
        remove([901, 903, 905], harness)
        #expect(harness.message(.last(subject: "news.a"), at: 2).hasPrefix("missing: "))
        for place in 0..<3 {
            harness.kill(place)
            harness.start(place)
            #expect(harness.run { harness.isSettled("news") })
            #expect(harness.sequence(.last(subject: "news.b"), at: place) == 910)
            #expect(harness.message(.last(subject: "news.a"), at: place).hasPrefix("missing: "))
        }
    }

    @Test func `the next of a subject is the first one that is there`() {
        let harness = NodeHarness.news()
        for round in 0..<5 { harness.ask(node: 1, "PUB news.a \(round)", "PUB news.b \(round)") }
        remove([5], harness)
        func next(_ from: UInt64, _ place: Int) -> UInt64? {
            harness.sequence(.next(subject: "news.a", from: Sequence(from)), at: place)
        }
        for place in 0..<3 {
            #expect(next(0, place) == 1 && next(1, place) == 1 && next(2, place) == 3)
            #expect(next(4, place) == 7 && next(9, place) == 9)
            #expect(next(10, place) == nil && next(.max, place) == nil)
        }
        #expect(harness.administer(at: 0, .purge(topic: "news", before: Sequence(8))) == .done)
        for place in 0..<3 { #expect(next(1, place) == 9) }
    }

    @Test func `a subject that is none, or many, is refused`() {
        let harness = NodeHarness.news()
        for subject in ["", "news.*", ">", "news..a", "news.>.a", "a b", "news.\n"] {
            let text = harness.message(.last(subject: subject), at: 1)
            #expect(text.hasPrefix("refused: Invalid subject: use one subject"), "\(subject)")
        }
    }

    @Test func `an empty topic and a topic that there is not have no messages`() {
        let harness = NodeHarness.news()
        #expect(
            harness.message(at(1), at: 0).hasPrefix("missing: Message 1 of topic news does not")
        )
        #expect(harness.message(.last(subject: "news"), at: 0).hasPrefix("missing: "))
        guard case .missing(let text)? = harness.read(at(1), at: 0, topic: "nothing") else {
            Issue.record("there is no such topic")
            return
        }
        #expect(text.contains("Topic 'nothing' does not exist"))
    }

    @Test func `a node without a replica names one that has it, also after a move`() throws {
        let harness = NodeHarness(nodes: 5)
        #expect(harness.run { harness.ask(node: 0, "PUB news x").first?.hasPrefix("OK") == true })
        #expect(harness.run { harness.isSettled("news") })
        let replicas = harness.replicas("news")
        let others = (0..<5).filter { !replicas.contains($0) }
        for place in others {
            guard case .elsewhere(let host, let port)? = harness.read(at(1), at: place) else {
                Issue.record("another node has the topic")
                continue
            }
            #expect(replicas.contains { "n\($0 + 1)" == host && port == 8_000 + $0 })
        }
        let down = try #require(replicas.first)
        harness.kill(down)
        #expect(harness.run { harness.leader("news") != nil })
        harness.run(for: .seconds(5))
        for place in others {
            let answer = harness.message(at(1), at: place)
            #expect(answer.hasPrefix("elsewhere: ") && answer != "elsewhere: n\(down + 1)")
        }
    }

    /// The time of a message as the answer has it.
    private func time(_ sequence: UInt64, _ harness: NodeHarness, _ place: Int) throws -> Timestamp
    {
        let parts = harness.message(at(sequence), at: place).split(
            separator: "\"time\":\"",
            maxSplits: 1
        )
        return try #require(parts.last.flatMap { Timestamp(rfc3339: String($0.prefix(30))) })
    }

    @Test(arguments: 0..<3)
    func `the first from a time on is found, in memory and on disk`(place: Int) throws {
        let harness = NodeHarness.news()
        harness.fill("news")
        #expect(harness.isCold("news", place))
        for sequence in [1, 2, 17, 449, 450, 451, 899, 900] as [UInt64] {
            let own = try time(sequence, harness, place)
            #expect(harness.sequence(.since(own), at: place) == sequence)
            let later = harness.sequence(.since(Timestamp(own.rawValue + 1)), at: place)
            #expect(later == (sequence == 900 ? nil : sequence + 1))
        }
        #expect(harness.sequence(.since(.zero), at: place) == 1)
        #expect(
            harness.message(.since(Timestamp(.max)), at: place).hasPrefix("missing: Topic news has")
        )
        #expect(harness.machines[place].core?.metric("wiber_message_reads_open") == 0)
    }

    @Test func `by time what has gone is passed over`() throws {
        let harness = NodeHarness.news()
        harness.fill("news")
        let gone = try (300...305 as ClosedRange<UInt64>).map { try time($0, harness, 1) }
        remove(Array(300...305) + [900], harness)
        #expect(harness.administer(at: 0, .purge(topic: "news", before: Sequence(100))) == .done)
        for place in 0..<3 {
            for time in gone { #expect(harness.sequence(.since(time), at: place) == 306) }
            #expect(harness.sequence(.since(.zero), at: place) == 100)
        }
        let last = try time(899, harness, 0)
        #expect(harness.sequence(.since(Timestamp(last.rawValue + 1)), at: 0) == nil)
    }
}
