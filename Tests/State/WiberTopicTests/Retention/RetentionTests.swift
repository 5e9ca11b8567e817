import Testing
import WiberBase

@testable import WiberTopic

@Suite("Retention")
struct RetentionTests {
    /// Builds the trim chunk that a leader would write at `time`.
    private func trim(_ topic: inout TopicState, at time: UInt64, entry: UInt64 = 2) -> Chunk? {
        topic.trimChunk(
            group: GroupID(7),
            entry: EntryID(index: LogIndex(entry), term: Term(1)),
            wall: Timestamp(time),
            expiry: Timestamp(time)
        )
    }

    @Test func `limits also delete messages of the open chunk`() {
        var topic = TopicState(configuration: configuration(.init(maxMessages: 3)))
        for wall in UInt64(1)...10 { _ = topic.publish("a", wall: wall) }
        let header = topic.finished(at: 1).header
        #expect(header.firstSequence == Sequence(8))
        #expect(header.liveMessages == 3)
        #expect(header.liveBytes == 6)
    }

    @Test func `the byte limit counts message bodies`() {
        var topic = TopicState(configuration: configuration(.init(maxBytes: 10)))
        _ = topic.publish("1234", wall: 1)
        _ = topic.publish("1234", wall: 2)
        #expect(topic.finished(at: 1).header.firstSequence == Sequence(1))
        _ = topic.publish("", wall: 3)
        let header = topic.finished(at: 2).header
        #expect(header.firstSequence == Sequence(2))
        #expect(header.liveBytes == 6)
    }

    @Test func `a message stays until it is older than the limit`() {
        var topic = TopicState(configuration: configuration(.init(maxAge: 100)))
        _ = topic.publish("a", wall: 50)
        topic.applied(topic.finished(at: 1))
        #expect(trim(&topic, at: 150) == nil)
        let chunk = trim(&topic, at: 151)
        #expect(chunk?.header.kind == .trim)
        #expect(chunk?.header.firstSequence == Sequence(2))
        #expect(chunk?.header.liveMessages == 0)
        #expect(chunk?.header.liveBytes == 0)
    }

    @Test func `a limit of zero messages keeps none`() {
        var topic = TopicState(configuration: configuration(.init(maxMessages: 0)))
        _ = topic.publish("a", wall: 50)
        let header = topic.finished(at: 1).header
        #expect(header.firstSequence == Sequence(2))
        #expect(header.liveMessages == 0)
    }

    @Test func `a follower adopts the statistics in the header`() {
        let limits = TopicConfiguration.Retention(maxMessages: 2)
        var leader = TopicState(configuration: configuration(limits))
        var follower = TopicState(configuration: configuration(limits))
        for wall in UInt64(1)...5 {
            _ = leader.publish("a", wall: wall)
            let chunk = leader.finished(at: wall)
            leader.applied(chunk)
            follower.follow(chunk)
            #expect(follower.committed == leader.committed)
        }
        #expect(follower.firstSequence == Sequence(4))
    }

    @Test func `a new leader trims once it has loaded the oldest messages`() {
        let limits = TopicConfiguration.Retention(maxMessages: 2)
        var leader = TopicState(configuration: configuration(limits))
        var follower = TopicState(configuration: configuration(limits))
        for wall in UInt64(1)...2 { _ = leader.publish("a", wall: wall) }
        let old = leader.finished(at: 1)
        follower.follow(old)

        _ = follower.publish("a", wall: 3)
        let unaware = follower.finished(at: 2, term: 2)
        #expect(unaware.header.firstSequence == Sequence(1))
        follower.applied(unaware)
        #expect(follower.headNeeds == Sequence(1))
        follower.feedHead(old)
        #expect(follower.headNeeds == Sequence(3))
        follower.feedHead(unaware)
        #expect(follower.headNeeds == nil)
        _ = follower.publish("a", wall: 4)
        #expect(follower.finished(at: 3, term: 2).header.firstSequence == Sequence(3))
    }

    @Test func `messages admitted while the head is loading are trimmed too`() {
        let limits = TopicConfiguration.Retention(maxMessages: 1)
        var topic = TopicState(configuration: configuration(limits))
        var other = TopicState(configuration: configuration(limits))
        for wall in UInt64(1)...3 { _ = other.publish("a", wall: wall) }
        // Simulate a leader that had not loaded the oldest messages.
        other.head.reset()
        let old = other.finished(at: 1)
        topic.follow(old)
        _ = topic.publish("b", wall: 4)
        topic.feedHead(old)
        #expect(topic.finished(at: 2).header.firstSequence == Sequence(4))
    }

    @Test func `a long topic loads its oldest messages incrementally`() {
        let limits = TopicConfiguration.Retention(maxMessages: 20_000)
        var topic = TopicState(configuration: configuration(limits))
        var chunks: [Chunk] = []
        for index in UInt64(1)...10 {
            for position in UInt64(0)..<4_000 {
                _ = topic.publish("a", wall: index * 5_000 + position)
            }
            let chunk = topic.finished(at: index)
            topic.applied(chunk)
            chunks.append(chunk)
            #expect(topic.head.count <= HeadCursor.rowsMax + ChunkHeader.countMax)
            #expect(topic.head.aheadCount == 0)
            while let sequence = topic.headNeeds,
                let chunk = chunks.first(where: { $0.header.nextSequence > sequence })
            {
                topic.feedHead(chunk)
            }
        }
        #expect(topic.liveMessages == 20_000)
        #expect(topic.firstSequence == Sequence(20_001))
        #expect(topic.liveBytes == 40_000)
    }

    @Test func `an idle topic writes an entry to expire its IDs`() {
        var topic = TopicState(configuration: configuration(window: 100))
        _ = topic.publish("a", id: "x", wall: 50)
        topic.applied(topic.finished(at: 1))
        #expect(trim(&topic, at: 150) == nil)
        // While retention is paused no ID expires, so each entry would cause another one.
        topic.limitsWait = true
        #expect(trim(&topic, at: 151) == nil)
        topic.limitsWait = false
        if let due = trim(&topic, at: 151) { topic.follow(due) }
        #expect(topic.ids.count == 0)
        #expect(topic.firstSequence == Sequence(1))
        #expect(trim(&topic, at: 900, entry: 3) == nil)
    }

    @Test func `the first timestamp is known once its row is loaded`() {
        var topic = TopicState(configuration: configuration(.init(maxMessages: 1)))
        #expect(topic.firstTime == nil)
        _ = topic.publish("a", wall: 50)
        _ = topic.publish("a", wall: 60)
        topic.applied(topic.finished(at: 1))
        #expect(topic.firstTime == Timestamp(60))
    }
}
