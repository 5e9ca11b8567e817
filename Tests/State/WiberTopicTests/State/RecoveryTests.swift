import Testing
import WiberBase

@testable import WiberTopic

@Suite("A topic after a restart or a failover")
struct RecoveryTests {
    @Test func `a new leader knows the IDs in its uncommitted tail`() {
        var leader = TopicState(configuration: configuration())
        var follower = leader
        _ = leader.publish("a", id: "x", wall: 50)
        follower.appended(leader.finished(at: 1))
        #expect(
            follower.publish("a", id: "x", wall: 60) == .duplicate(of: Sequence(1), at: LogIndex(1))
        )
    }

    @Test func `a truncated ID can be stored again`() {
        var leader = TopicState(configuration: configuration())
        var follower = TopicState(configuration: configuration())
        _ = leader.publish("a", id: "x", wall: 50)
        follower.appended(leader.finished(at: 1))
        follower.truncated(from: LogIndex(1), last: nil)
        #expect(follower.tail == Tail())
        #expect(follower.publish("a", id: "x", wall: 20) == .accepted(Sequence(1), Timestamp(20)))
    }

    @Test func `truncating a reused ID restores its earlier entry`() {
        var topic = TopicState(configuration: configuration(window: 100))
        _ = topic.publish("a", id: "x", wall: 50)
        let first = topic.finished(at: 1)
        topic.applied(first)
        #expect(topic.publish("b", id: "x", wall: 200) == .accepted(Sequence(2), Timestamp(200)))
        _ = topic.finished(at: 2)
        topic.truncated(from: LogIndex(2), last: first)
        #expect(
            topic.publish("c", id: "x", wall: 100) == .duplicate(of: Sequence(1), at: LogIndex(1))
        )
    }

    @Test func `a restart replays only the deduplication window`() {
        var topic = TopicState(configuration: configuration(window: 100))
        _ = topic.publish("a", id: "x", wall: 1_000)
        let chunk = topic.finished(at: 1)
        #expect(topic.recoveryNeeds(committed: chunk.header) == Timestamp(900))
        let without = TopicState(configuration: configuration(dedup: .none))
        #expect(without.recoveryNeeds(committed: chunk.header) == nil)

        var restarted = TopicState(configuration: configuration(window: 100))
        restarted.follow(chunk)
        #expect(
            restarted.publish("a", id: "x", wall: 1_050)
                == .duplicate(of: Sequence(1), at: LogIndex(1))
        )
    }

    @Test func `the topic reports the sequence of its oldest remembered ID`() {
        var topic = TopicState(configuration: configuration(window: 100))
        #expect(topic.ids.oldestSequence == nil)
        _ = topic.publish("a", id: "x", wall: 50)
        topic.applied(topic.finished(at: 1))
        _ = topic.publish("a", id: "y", wall: 60)
        topic.applied(topic.finished(at: 2))
        #expect(topic.ids.oldestSequence == Sequence(1))
        _ = topic.publish("a", wall: 155)
        topic.applied(topic.finished(at: 3))
        #expect(topic.ids.oldestSequence == Sequence(2))
    }

    @Test func `a chunk without IDs stores no digests`() {
        var leader = TopicState(configuration: configuration())
        _ = leader.publish("a", wall: 50)
        #expect(!leader.finished(at: 1).header.hasDigests)
    }

    @Test func `a follower learns the digests from a chunk that has lost its bodies`() throws {
        var leader = TopicState(configuration: configuration(dedup: .content))
        _ = leader.publish("a", wall: 50)
        let chunk = leader.finished(at: 1)
        var follower = TopicState(configuration: configuration(dedup: .content))
        follower.appended(try #require(chunk.erasing { _ in true }))
        #expect(leader.ids.count == 1)
        #expect(follower.publish("a", wall: 60) == .duplicate(of: Sequence(1), at: LogIndex(1)))
    }
}
