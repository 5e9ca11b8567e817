import Testing
import WiberBase
import WiberSubject

@testable import WiberTopic

@Suite("The per-subject limit for subjects in files")
final class LimitSweepTests {
    private let files = MemoryStoredRows()
    private var settings = configuration(.init(maxPerSubject: 4))
    private var topic: TopicState
    private var log: [Chunk] = []

    /// Stores the messages 1 to 4 of one subject and 5 to 8 of another, and sweeps them.
    init() {
        topic = TopicState(configuration: settings)
        var rows = SubjectRows()
        for sequence in UInt64(1)...8 {
            let subject = sequence <= 4 ? "s.a" : "s.b"
            _ = topic.publish("x", subject: subject, wall: 1)
            let row = MessageIndex.Row(sequence: Sequence(sequence), length: 1)
            Array(subject.utf8).withUnsafeBytes {
                if sequence % 4 == 1 { rows.append($0, row) } else { rows.append(row) }
            }
        }
        commit()
        files.add(rows)
        elect()
        #expect(hasWork)
        sweep()
    }

    private var hasWork: Bool { LimitSweep.hasWork(in: topic) }
    private var live: [UInt64] { (1...8).filter { !topic.isRemoved(Sequence($0)) } }
    private var entry: EntryID { EntryID(index: LogIndex(UInt64(log.count) + 1), term: Term(1)) }

    private func append(_ chunk: Chunk?) {
        guard let chunk else { return }
        topic.follow(chunk)
        log.append(chunk)
    }

    private func commit() { append(topic.finish(group: GroupID(7), entry: entry, expiry: .zero)) }

    /// Replaces the leader with a replica that has just started.
    private func elect() {
        let budget = SubjectBudget()
        topic = TopicState(configuration: settings, subjects: budget)
        for chunk in log { topic.recovered(chunk) }
        topic.useStoredRows(files, before: Sequence(9))
        for chunk in log { IndexFeed.add(chunk, in: &topic) }
        topic.beginLeading()
    }

    private func configure(limit: UInt64, hold: UInt64? = nil) {
        settings.retention.maxPerSubject = limit
        settings.keepFrom = hold
        topic.configure(settings)
    }

    private func sweep() {
        for _ in 0..<100 where hasWork {
            _ = LimitSweep.advance(in: &topic)
            files.answerAll()
            append(topic.trimChunk(group: GroupID(7), entry: entry, wall: .zero, expiry: .zero))
            append(LimitSweep.record(for: topic, group: GroupID(7), entry: entry))
        }
        #expect(!hasWork)
    }

    @Test func `a new leader does not repeat a sweep`() {
        elect()
        #expect(!hasWork)
        // Without files, the replica indexes the whole log in memory.
        topic.useStoredRows(nil, before: .zero)
        _ = IndexFeed.prepareRead(in: &topic)
        for chunk in log { IndexFeed.add(chunk, in: &topic) }
        for _ in 0..<6 { _ = topic.publish("x", subject: "s.c", wall: 1) }
        commit()
        elect()
        #expect(!hasWork)
    }

    @Test func `a higher limit is logged without a read`() {
        let count = files.readCount
        configure(limit: 5)
        sweep()
        #expect(files.readCount == count)
        configure(limit: 4)
        #expect(hasWork)
    }

    @Test(arguments: [false, true])
    func `a lower limit is enforced`(byNewLeader: Bool) {
        configure(limit: 1)
        if byNewLeader { elect() }
        sweep()
        #expect(live == [4, 8])
    }

    @Test func `held messages count, and are deleted once the hold ends`() {
        configure(limit: 1, hold: 3)
        sweep()
        #expect(live == [3, 4, 5, 6, 7, 8])
        configure(limit: 1)
        sweep()
        #expect(live == [4, 8])
    }

    @Test func `a publish without the limit makes the next leader sweep`() {
        topic.limitsWait = true
        _ = topic.publish("x", subject: "s.b", wall: 1)
        commit()
        elect()
        sweep()
        #expect(live == [1, 2, 3, 4, 6, 7, 8])
    }
}
