import Testing
import WiberBase
import WiberSubject

@testable import WiberTopic

@Suite("Lookups by subject")
struct SubjectLookupTests {
    private func newest(_ subject: String, _ topic: TopicState) -> UInt64? {
        find(.newest, subject, from: 0, topic)
    }

    private func first(_ subject: String, from start: UInt64, _ topic: TopicState) -> UInt64? {
        find(.oldest, subject, from: start, topic)
    }

    private func find(
        _ goal: MessageSearch.Goal,
        _ subject: String,
        from start: UInt64,
        _ topic: TopicState
    ) -> UInt64? {
        let walk = SubjectWalk(pattern: Array(subject.utf8))
        var search = MessageSearch(goal, walks: [walk], in: Sequence(start)..<Sequence(.max))
        _ = search.advance(in: topic, most: 1_000)
        #expect(search.isDone)
        return search.popFirst()?.rawValue
    }

    @Test func `lookups ignore uncommitted messages and removals`() {
        var topic = TopicState(configuration: configuration(.init(maxPerSubject: 1)))
        _ = topic.publish("x", subject: "t.a", wall: 1)
        #expect(newest("t.a", topic) == nil)
        topic.applied(topic.finished(at: 1))
        #expect(newest("t.a", topic) == 1 && first("t.a", from: 0, topic) == 1)
        _ = topic.publish("x", subject: "t.a", wall: 2)
        #expect(newest("t.a", topic) == 1 && first("t.a", from: 0, topic) == 1)
        let chunk = topic.finished(at: 2)
        #expect(newest("t.a", topic) == 1)
        topic.applied(chunk)
        #expect(newest("t.a", topic) == 2 && first("t.a", from: 0, topic) == 2)
        #expect(first("t.a", from: 3, topic) == nil && first("t.a", from: .max, topic) == nil)
        #expect(newest("t.b", topic) == nil)
    }

    @Test(arguments: 1...40 as ClosedRange<UInt64>)
    func `lookups agree with a scan of all messages`(seed: UInt64) {
        var random = RandomSource(seed: seed)
        var topic = TopicState(configuration: configuration(.init(maxPerSubject: 12)))
        var subjects: [Sequence: String] = [:]
        for round in 1...60 as ClosedRange<UInt64> {
            for _ in 0..<Int.random(in: 1...4, using: &random) {
                let subject = "t.\(Int.random(in: 0..<3, using: &random))"
                subjects[topic.openChunk.next] = subject
                _ = topic.publish("x", subject: subject, wall: round)
            }
            let some = UInt64.random(in: 1...topic.openChunk.next.rawValue, using: &random)
            if round.isMultiple(of: 3) { topic.remove(Sequence(some), length: 6) }
            topic.applied(topic.finished(at: round))
            if round.isMultiple(of: 5) { _ = topic.sweepSubjects(most: 8, isLeader: true) }
            for subject in ["t.0", "t.1", "t.2", "t.3"] {
                let there = subjects.keys.sorted().filter {
                    subjects[$0] == subject && !topic.isRemoved($0)
                        && $0 < topic.appliedNextSequence
                }
                #expect(newest(subject, topic) == there.last?.rawValue)
                let next = there.first { $0.rawValue >= some }?.rawValue
                #expect(first(subject, from: some, topic) == next)
            }
        }
    }
}
