import Testing
import WiberBase

@testable import WiberTopic

@Suite("Admission")
struct AdmissionTests {
    @Test func `sequences start at 1 and timestamps never repeat`() {
        var topic = TopicState(configuration: configuration())
        #expect(topic.publish("a", wall: 50) == .accepted(Sequence(1), Timestamp(50)))
        #expect(topic.publish("b", wall: 50) == .accepted(Sequence(2), Timestamp(51)))
        #expect(topic.publish("c", wall: 10) == .accepted(Sequence(3), Timestamp(52)))
    }

    @Test func `a duplicate gets the original sequence, even from the open chunk`() {
        var topic = TopicState(configuration: configuration())
        _ = topic.publish("a", id: "x", wall: 50)
        #expect(
            topic.publish("b", id: "x", wall: 51)
                == .duplicate(of: Sequence(1), at: TopicState.open)
        )
        _ = topic.finished(at: 1)
        #expect(
            topic.publish("c", id: "x", wall: 52) == .duplicate(of: Sequence(1), at: LogIndex(1))
        )
    }

    @Test func `a message without an ID is never a duplicate`() {
        var topic = TopicState(configuration: configuration())
        _ = topic.publish("a", wall: 50)
        #expect(topic.publish("a", wall: 51) == .accepted(Sequence(2), Timestamp(51)))
    }

    @Test func `deduplication by content compares payloads and ignores IDs`() {
        var topic = TopicState(configuration: configuration(dedup: .content))
        _ = topic.publish("a", id: "x", wall: 50)
        #expect(topic.publish("b", id: "x", wall: 51) == .accepted(Sequence(2), Timestamp(51)))
        #expect(
            topic.publish("a", wall: 52) == .duplicate(of: Sequence(1), at: TopicState.open)
        )
    }

    @Test func `an ID is a duplicate until just after the window`() {
        var topic = TopicState(configuration: configuration(window: 100))
        _ = topic.publish("a", id: "x", wall: 50)
        #expect(
            topic.publish("a", id: "x", wall: 150)
                == .duplicate(of: Sequence(1), at: TopicState.open)
        )
        #expect(topic.publish("a", id: "x", wall: 151) == .accepted(Sequence(2), Timestamp(151)))
    }

    @Test func `a discarded message leaves no trace`() {
        var topic = TopicState(configuration: configuration())
        _ = topic.publish("a", id: "x", wall: 50)
        topic.discardBuilder()
        #expect(topic.isBuilderEmpty)
        #expect(topic.publish("a", id: "x", wall: 40) == .accepted(Sequence(1), Timestamp(40)))
    }

    @Test func `a message that is too large for a chunk is refused`() {
        var topic = TopicState(configuration: configuration())
        let text = String(repeating: "x", count: TopicState.bodyLengthMax)
        #expect(topic.publish(text, id: nil, wall: 50) == .refused(.tooLarge))
        let longest = String(text.dropLast())
        #expect(topic.publish(longest, wall: 50) == .accepted(Sequence(1), Timestamp(50)))
        #expect(!topic.fits(length: 1, wall: Timestamp(50)))
        #expect(
            Int(topic.finished(at: 1).header.length) == ChunkHeader.lengthMax - Relocation.overhead
                - Digest128.size
        )
    }

    @Test func `an ID that overflows its length field is refused`() {
        var topic = TopicState(configuration: configuration())
        let id = String(repeating: "x", count: 65_536)
        #expect(topic.publish("a", id: id, wall: 50) == .refused(.fieldTooLong))
        #expect(topic.ids.count == 0)
    }

    @Test func `only a topic with more than its share waits for the memory budget`() {
        let budget = DedupBudget(limit: 16 * DedupBudget.bytesPerID)
        var one = TopicState(configuration: configuration(), budget: budget)
        var two = TopicState(configuration: configuration(), budget: budget)
        _ = two.publish("a", id: "x", wall: 50)
        for number in 1...7 {
            #expect(one.ids.hasSpace)
            _ = one.publish("a", id: "\(number)", wall: 50)
        }
        #expect(!budget.hasSpace && !one.ids.hasSpace && two.ids.hasSpace)
        one.discardBuilder()
        #expect(budget.used == DedupBudget.bytesPerID && one.ids.hasSpace)
    }

    @Test func `a control chunk's timestamp does not pass those of open messages`() {
        var topic = TopicState(configuration: configuration())
        _ = topic.publish("a", wall: 50)
        let chunk = topic.control(
            .configuration,
            [1],
            group: GroupID(7),
            entry: EntryID(index: LogIndex(1), term: Term(1)),
            wall: Timestamp(90)
        )
        topic.follow(chunk)
        #expect(chunk.header.baseTime == .zero)
        let messages = topic.finished(at: 2)
        #expect(messages.header.baseTime == Timestamp(50))
        #expect(messages.header.baseSequence == Sequence(1))
        #expect(messages.header.baseLamport > chunk.header.baseLamport)
        #expect(messages.header.previousChecksum == chunk.header.checksum)
    }
}
