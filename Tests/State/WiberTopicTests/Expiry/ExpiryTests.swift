import Testing
import WiberBase
import WiberSubject

@testable import WiberTopic

@Suite("Messages with a time to live")
struct ExpiryTests {
    private var configuration: TopicConfiguration {
        var configuration = WiberTopicTests.configuration()
        configuration.allowsTimeToLive = true
        return configuration
    }

    private func trim(_ topic: inout TopicState, at index: UInt64, _ time: UInt64) -> Chunk? {
        _ = topic.expireMessages(at: Timestamp(time))
        let chunk = topic.trimChunk(
            group: GroupID(7),
            entry: EntryID(index: LogIndex(index), term: Term(1)),
            wall: Timestamp(time),
            expiry: .zero
        )
        if let chunk { topic.appended(chunk) }
        return chunk
    }

    @Test func `a message expires once it is older than its TTL, even in the middle`() {
        var topic = TopicState(configuration: configuration)
        for timeToLive in [nil, 5, 9, nil] as [UInt64?] {
            _ = topic.publish("x", timeToLive: timeToLive, wall: 10)
        }
        topic.applied(topic.finished(at: 1))
        // The timestamps are 10, 11, 12 and 13.
        #expect(trim(&topic, at: 2, 16) == nil)
        let chunk = trim(&topic, at: 2, 17)
        #expect(chunk?.removals == [Removal(first: Sequence(2), count: 1)])
        #expect(chunk?.header.liveMessages == 3 && chunk?.header.firstSequence == Sequence(1))
        #expect(topic.isRemoved(Sequence(2)) == false)
        if let chunk { topic.applied(chunk) }
        #expect(topic.isRemoved(Sequence(2)) && topic.deadlineCount == 1)
        #expect(trim(&topic, at: 3, 22)?.removals == [Removal(first: Sequence(3), count: 1)])
    }

    @Test func `expiry of the oldest messages advances the first sequence`() {
        var topic = TopicState(configuration: configuration)
        for timeToLive in [1, 1, nil] as [UInt64?] {
            _ = topic.publish("x", timeToLive: timeToLive, wall: 10)
        }
        topic.applied(topic.finished(at: 1))
        let chunk = trim(&topic, at: 2, 90)
        #expect(chunk?.removals == [Removal(first: Sequence(1), count: 2)])
        #expect(chunk?.header.firstSequence == Sequence(3))
    }

    @Test func `followers and restarted replicas rebuild the expiry times`() {
        var leader = TopicState(configuration: configuration)
        var follower = TopicState(configuration: configuration)
        var chunks: [Chunk] = []
        for index in 1...5 as ClosedRange<UInt64> {
            for timeToLive in [nil, 5 + index] as [UInt64?] {
                _ = leader.publish("x", timeToLive: timeToLive, wall: 10)
            }
            chunks.append(leader.finished(at: index))
            leader.applied(chunks[chunks.count - 1])
            follower.follow(chunks[chunks.count - 1])
        }
        #expect(leader.areDeadlinesComplete && leader.deadlineCount == 5)
        // A restarted replica reads the expiry times from its log.
        var started = TopicState(configuration: configuration)
        for chunk in chunks { started.recovered(chunk) }
        for topic in [follower, started] {
            var topic = topic
            while let next = IndexFeed.prepareRead(in: &topic) {
                IndexFeed.add(chunks[Int(next.rawValue - 1) / 2], in: &topic)
            }
            #expect(topic.areDeadlinesComplete && topic.deadlineCount == 5)
            #expect(topic.expireMessages(at: Timestamp(1_000)) == 5)
        }
    }

    @Test func `one pass over the log feeds both the index and the expiry times`() {
        var leader = TopicState(configuration: WiberTopicTests.configuration())
        var chunks: [Chunk] = []
        for index in 1...6 as ClosedRange<UInt64> {
            _ = leader.publish("x", subject: "t.\(index % 2)", timeToLive: 3, wall: 10)
            chunks.append(leader.finished(at: index))
            leader.applied(chunks[chunks.count - 1])
        }
        var topic = TopicState(configuration: configuration)
        for chunk in chunks { topic.recovered(chunk) }
        #expect(IndexFeed.prepareRead(in: &topic) == Sequence(1))
        for chunk in chunks[..<3] { IndexFeed.add(chunk, in: &topic) }
        #expect(IndexFeed.prepareRead(in: &topic) == Sequence(4))
        topic.askForIndex()
        #expect(IndexFeed.prepareRead(in: &topic) == Sequence(1))
        while let next = IndexFeed.prepareRead(in: &topic) {
            IndexFeed.add(chunks[Int(next.rawValue) - 1], in: &topic)
        }
        #expect(topic.isIndexComplete && topic.areDeadlinesComplete && !topic.lacksMessages)
        #expect(topic.subjectCount == 2 && topic.deadlineCount == 6)
    }

    /// A restarted topic with six expiring messages, whose index files end before the fifth.
    private func restarted(subjectMemory: Int) -> (topic: TopicState, log: [Chunk]) {
        var leader = TopicState(configuration: configuration)
        let budget = SubjectBudget(limit: subjectMemory)
        var topic = TopicState(configuration: configuration, subjects: budget)
        var log: [Chunk] = []
        for index in 1...6 as ClosedRange<UInt64> {
            _ = leader.publish("x", subject: "t.\(index)", timeToLive: 3, wall: 10)
            log.append(leader.finished(at: index))
            topic.recovered(log[log.count - 1])
        }
        topic.askForIndex()
        topic.useStoredRows(MemoryStoredRows(rowsMax: 3), before: Sequence(5))
        return (topic, log)
    }

    /// Feeds a topic from chunks of one message each, and returns the sequences that it asked for.
    @discardableResult
    private func load(_ topic: inout TopicState, _ log: [Chunk], singly: Bool = false) -> [UInt64] {
        var asked: [UInt64] = []
        while asked.count < 1_000, let next = IndexFeed.prepareRead(in: &topic) {
            asked.append(next.rawValue)
            let chunk = log[Int(next.rawValue) - 1]
            guard singly else {
                IndexFeed.add(chunk, from: next, in: &topic)
                continue
            }
            chunk.forEachMessage(from: next) { message in
                IndexFeed.add(message, from: next, in: &topic)
                return true
            }
            IndexFeed.finish(from: next, before: next.next, in: &topic)
        }
        return asked
    }

    @Test(arguments: [false, true])
    func `an index with files is complete before the expiry times are read`(singly: Bool) {
        var (topic, log) = restarted(subjectMemory: 1 << 20)
        #expect(load(&topic, log, singly: singly) == [5, 6, 1, 2, 3, 4, 5, 6])
        #expect(!topic.lacksMessages)
        #expect(topic.deadlineCount == 6)
    }

    @Test(arguments: [false, true])
    func `expiry times are read while the index waits for a file`(singly: Bool) {
        var (topic, log) = restarted(subjectMemory: 0)
        #expect(load(&topic, log, singly: singly) == [5, 1, 2, 3, 4, 5, 6])
        #expect(topic.index?.next == Sequence(6))
        #expect(topic.deadlineCount == 6)
    }

    @Test func `an uncommitted expiry is repeated after a leader change`() {
        var topic = TopicState(configuration: configuration)
        _ = topic.publish("x", timeToLive: 1, wall: 10)
        let first = topic.finished(at: 1)
        topic.applied(first)
        #expect(trim(&topic, at: 2, 90) != nil)
        topic.truncated(from: LogIndex(2), last: first)
        #expect(topic.isLive(Sequence(1)))
        #expect(trim(&topic, at: 2, 91)?.removals == [Removal(first: Sequence(1), count: 1)])
        // The same holds if the leader steps down before the removal is in the log.
        var other = TopicState(configuration: configuration)
        other.follow(first)
        while IndexFeed.prepareRead(in: &other) != nil { IndexFeed.add(first, in: &other) }
        #expect(other.expireMessages(at: Timestamp(90)) == 1)
        other.discardBuilder()
        #expect(other.expireMessages(at: Timestamp(90)) == 1)
    }

    @Test func `the TTL of a discarded message is forgotten`() {
        var topic = TopicState(configuration: configuration)
        _ = topic.publish("x", timeToLive: 1, wall: 10)
        topic.discardBuilder()
        #expect(topic.deadlineCount == 0)
        _ = topic.publish("y", wall: 10)
        topic.applied(topic.finished(at: 1))
        #expect(trim(&topic, at: 2, 90) == nil)
    }

    @Test func `pinned entries refuse TTLs only in their own topic`() {
        let budget = DeadlineBudget(limit: 128 * Deadlines.entrySize)
        var topic = TopicState(configuration: configuration, deadlines: budget)
        var other = TopicState(configuration: configuration, deadlines: budget)
        let never = MessageBody.timeToLiveMax
        for _ in 0..<128 { _ = topic.publish("x", timeToLive: never, wall: 10) }
        #expect(topic.publish("x", timeToLive: never, wall: 10) == .refused(.deadlineMemoryFull))
        let expiring = topic.publish("y", timeToLive: 1_000_000, wall: 10)
        #expect(expiring == .accepted(Sequence(129), Timestamp(138)))
        for timeToLive in [never, never, 1] {
            _ = other.publish("x", timeToLive: timeToLive, wall: 10)
        }
        #expect(other.deadlineCount == 3)
        topic.applied(topic.finished(at: 1))
        topic.configure(WiberTopicTests.configuration())
        #expect(budget.used == 3 * Deadlines.entrySize)
    }

    @Test func `a topic with ten times more TTLs than memory expires each in time`() {
        let budget = DeadlineBudget(limit: 800 * Deadlines.entrySize)
        var topic = TopicState(configuration: configuration, deadlines: budget)
        var chunks: [Chunk] = []
        var expiries: [UInt64] = []
        var index: UInt64 = 1
        for number in 0..<8_000 as Range<UInt64> {
            let timeToLive = 10_000 + number * 7_919 % 20_000
            _ = topic.publish("x", timeToLive: timeToLive, wall: 10)
            expiries.append(10 + number + timeToLive)
            guard number % 100 == 99 else { continue }
            chunks.append(topic.finished(at: index))
            topic.applied(chunks[chunks.count - 1])
            index += 1
        }
        for time in stride(from: 10_000 as UInt64, through: 40_000, by: 1_000) {
            for _ in 0..<20 {
                while let next = IndexFeed.prepareRead(in: &topic) {
                    IndexFeed.add(chunks[Int(next.rawValue - 1) / 100], in: &topic)
                }
                #expect(budget.used <= budget.limit)
                guard let chunk = trim(&topic, at: index, time) else { continue }
                topic.applied(chunk)
                index += 1
            }
            #expect(Int(topic.liveMessages) == expiries.count { $0 >= time })
        }
        #expect(topic.deadlineCount == 0)
    }

    @Test func `a truncation while entries are read again loses and repeats none`() {
        var deadlines = Deadlines(from: Sequence(1))
        func append(through last: UInt64, expiry: (UInt64) -> UInt64) {
            for number in deadlines.next.rawValue...last {
                deadlines.append(Sequence(number), .zero, expiry(number), 1)
            }
        }
        var expired: [UInt64] = []
        func expire() {
            while let due = deadlines.popDue(before: Timestamp(9_000)) {
                expired.append(due.sequence.rawValue)
            }
        }
        append(through: 1_000) { $0 }
        deadlines.shed(over: 512)
        expire()
        #expect(deadlines.nextTime == Timestamp(UInt64(expired.count + 1)))
        deadlines.rewind()
        deadlines.truncate(from: Sequence(901))
        append(through: 1_000) { $0 > 900 ? 1 : $0 }
        expire()
        #expect(expired.sorted() == Array(1...1_000))
    }

    /// Commits 200 chunks of one message each.
    private func fill(_ topic: inout TopicState, timeToLive: UInt64) -> [Chunk] {
        (1...200 as ClosedRange<UInt64>).map { index in
            _ = topic.publish("x", timeToLive: timeToLive, wall: 10)
            let chunk = topic.finished(at: index)
            topic.applied(chunk)
            return chunk
        }
    }

    @Test(arguments: [false, true])
    func `a hold or a clock step does not load all forgotten entries`(isHeld: Bool) {
        let budget = DeadlineBudget(limit: 32 * Deadlines.entrySize)
        var settings = configuration
        settings.keepFrom = isHeld ? 1 : nil
        var topic = TopicState(configuration: settings, deadlines: budget)
        let log = fill(&topic, timeToLive: 1)
        func expire(agingTime: UInt64) -> Int {
            (0..<60).reduce(0) { count, _ in
                load(&topic, log)
                return count
                    + topic.expireMessages(at: Timestamp(900)) { _ in Timestamp(agingTime) }
            }
        }
        #expect(expire(agingTime: isHeld ? 900 : 0) == 0)
        #expect(budget.used <= 2 * budget.limit)
        topic.configure(configuration)
        #expect(expire(agingTime: 900) == 200)
    }

    @Test func `forgotten timers are read again without a further change of the log`() {
        var settings = configuration
        settings.stream.isDelayQueue = true
        var topic = TopicState(configuration: settings, deadlines: DeadlineBudget(limit: 512))
        let log = fill(&topic, timeToLive: 1 << 63 | 5)
        while topic.popTimer(at: Timestamp(900)) != nil {}
        #expect(topic.lacksMessages)
        #expect(load(&topic, log).count == 200)
        #expect(topic.nextTimer != nil)
    }

    @Test func `a message that waits for its marker expires again after a time as standby`() {
        var active = configuration
        active.stream.deleteMarkerTimeToLive = 1_000_000_000
        var standby = active
        standby.phase = .migrating(active, remote: "east", verifiedBefore: .zero)
        var topic = TopicState(configuration: active)
        _ = topic.publish("x", timeToLive: 1, wall: 10)
        topic.applied(topic.finished(at: 1))
        #expect(topic.expireMessages(at: Timestamp(90)) == 1)
        topic.configure(standby)
        topic.configure(active)
        #expect(topic.expireMessages(at: Timestamp(90)) == 1)
        #expect(topic.nextExpired(at: Timestamp(90)) == Sequence(1))
    }

    @Test func `a held message expires once the retention hold is lifted`() {
        var limited = configuration
        limited.keepFrom = 2
        var topic = TopicState(configuration: limited)
        for _ in 0..<3 { _ = topic.publish("x", timeToLive: 1, wall: 10) }
        topic.applied(topic.finished(at: 1))
        let chunk = trim(&topic, at: 2, 90)
        #expect(chunk?.removals == [Removal(first: Sequence(1), count: 1)])
        if let chunk { topic.applied(chunk) }
        #expect(trim(&topic, at: 3, 95) == nil)
        limited.keepFrom = 3
        topic.configure(limited)
        #expect(trim(&topic, at: 3, 96)?.removals == [Removal(first: Sequence(2), count: 1)])
        limited.keepFrom = nil
        topic.configure(limited)
        #expect(trim(&topic, at: 4, 97)?.removals == [Removal(first: Sequence(3), count: 1)])
    }
}
