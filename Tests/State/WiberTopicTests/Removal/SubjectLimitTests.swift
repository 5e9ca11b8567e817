import Testing
import WiberBase

@testable import WiberTopic

@Suite("Per-subject limits")
struct SubjectLimitTests {
    private func topic(_ limit: UInt64) -> TopicState {
        TopicState(configuration: configuration(.init(maxPerSubject: limit)))
    }

    @Test func `a publish over the limit deletes its subject's oldest message`() {
        var topic = topic(1)
        for subject in ["t.a", "t.b", "t.a"] { _ = topic.publish("x", subject: subject, wall: 1) }
        let chunk = topic.finished(at: 1)
        #expect(chunk.removals == [Removal(first: Sequence(1), count: 1)])
        #expect(chunk.header.liveMessages == 2 && chunk.header.firstSequence == Sequence(2))
        topic.applied(chunk)
        #expect(topic.isRemoved(Sequence(1)) && !topic.isRemoved(Sequence(2)))
    }

    @Test func `a message with a pending removal does not count`() {
        var topic = topic(2)
        for _ in 0..<2 { _ = topic.publish("x", subject: "t.a", wall: 1) }
        topic.applied(topic.finished(at: 1))
        topic.remove(Sequence(2), length: 6)
        _ = topic.publish("x", subject: "t.a", wall: 2)
        let chunk = topic.finished(at: 2)
        #expect(chunk.removals == [Removal(first: Sequence(2), count: 1)])
        #expect(chunk.header.liveMessages == 2)
    }

    @Test func `a message removed before the index was built does not count`() {
        var topic = topic(2)
        for _ in 0..<2 { _ = topic.publish("x", subject: "t.a", wall: 1) }
        var chunks = [topic.finished(at: 1)]
        topic.applied(chunks[0])
        topic.remove(Sequence(2), length: 6)
        let entry = EntryID(index: LogIndex(2), term: Term(1))
        let trim = topic.trimChunk(
            group: GroupID(7),
            entry: entry,
            wall: Timestamp(2),
            expiry: .zero
        )
        chunks += trim.map { [$0] } ?? []
        var other = TopicState(configuration: topic.configuration)
        for chunk in chunks { other.follow(chunk) }
        while IndexFeed.prepareRead(in: &other) != nil { IndexFeed.add(chunks[0], in: &other) }
        _ = other.publish("x", subject: "t.a", wall: 3)
        #expect(other.finished(at: 3).removals == [])
        #expect(other.tail.liveMessages == 2)
    }

    @Test func `a truncation undoes the removals of a deposed leader`() {
        var topic = topic(1)
        _ = topic.publish("x", subject: "t.a", wall: 1)
        let first = topic.finished(at: 1)
        topic.applied(first)
        _ = topic.publish("x", subject: "t.a", wall: 2)
        _ = topic.finished(at: 2)
        #expect(!topic.isLive(Sequence(1)))
        topic.truncated(from: LogIndex(2), last: first)
        #expect(topic.isLive(Sequence(1)) && topic.tail.liveMessages == 1)
        _ = topic.publish("y", subject: "t.b", wall: 3)
        #expect(topic.finished(at: 2, term: 2).removals == [])
        _ = topic.publish("z", subject: "t.a", wall: 4)
        #expect(topic.finished(at: 3, term: 2).removals == [Removal(first: Sequence(1), count: 1)])
    }

    @Test func `a full memory budget refuses no subject`() {
        let subjects = SubjectBudget(limit: 1_000)
        var topic = TopicState(
            configuration: configuration(.init(maxPerSubject: 1)),
            subjects: subjects
        )
        for number in 0..<20 { _ = topic.publish("x", subject: "t.\(number)", wall: 1) }
        #expect(topic.admittedNextSequence == Sequence(21))
        #expect(subjects.used > subjects.limit)
        topic.truncated(from: LogIndex(1), last: nil)
        #expect(subjects.used == 0)
    }

    @Test(arguments: [false, true])
    func `only a temporary index is dropped if it exceeds the budget`(isLasting: Bool) {
        let subjects = SubjectBudget(limit: 1_000)
        var topic = TopicState(configuration: configuration(), subjects: subjects)
        for number in 0..<20 { _ = topic.publish("x", subject: "t.\(number)", wall: 1) }
        let chunk = topic.finished(at: 1)
        topic.applied(chunk)
        if isLasting { topic.askForIndex() } else { topic.askForIndexIfSmall() }
        #expect(IndexFeed.prepareRead(in: &topic) == Sequence(1))
        IndexFeed.add(chunk, in: &topic)
        #expect(topic.isIndexComplete == isLasting)
        #expect((subjects.used > 0) == isLasting)
        #expect(IndexFeed.prepareRead(in: &topic) == nil)
    }

    @Test func `a purge of many subjects runs in batches`() {
        var topic = topic(5)
        var chunks: [Chunk] = []
        for number in 0..<10_000 {
            if !topic.fits(length: 64, wall: Timestamp(1)) {
                chunks.append(topic.finished(at: UInt64(chunks.count + 1)))
                topic.applied(chunks[chunks.count - 1])
            }
            _ = topic.publish("x", subject: "t.\(number % 9_000)", wall: 1)
        }
        chunks.append(topic.finished(at: UInt64(chunks.count + 1)))
        topic.applied(chunks[chunks.count - 1])
        let end = topic.tail.nextSequence
        let purge = SubjectPurge(pattern: Array("t.*".utf8), before: end, keep: 1)
        var progress = SubjectPurge.Progress()
        var steps = 0
        while !progress.isDecided {
            topic.purge(purge, &progress)
            steps += 1
        }
        #expect(steps == 3 && topic.removalQueueCount == 1_000)
        var rest = SubjectPurge.Progress()
        topic.purge(SubjectPurge(pattern: Array("t.0".utf8), before: end, keep: 0), &rest)
        #expect(rest.isDecided && rest.last == Sequence(9_001))
        topic.purge(SubjectPurge(pattern: Array("nobody".utf8), before: end, keep: 0), &rest)
        #expect(rest.last == Sequence(9_001))
    }

    @Test func `a purge ends only after earlier pending removals are committed`() {
        var topic = topic(1)
        _ = topic.publish("x", subject: "t.a", wall: 1)
        topic.applied(topic.finished(at: 1))
        _ = topic.publish("y", subject: "t.a", wall: 2)
        let chunk = topic.finished(at: 2)
        var progress = SubjectPurge.Progress()
        let end = Sequence(2)
        topic.purge(SubjectPurge(pattern: Array("t.a".utf8), before: end, keep: 0), &progress)
        #expect(progress.isDecided && progress.last == .zero)
        #expect(!topic.hasEnded(progress))
        topic.applied(chunk)
        #expect(topic.hasEnded(progress))
    }
}
