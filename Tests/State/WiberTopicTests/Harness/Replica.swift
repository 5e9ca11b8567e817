import Testing
import WiberBase

@testable import WiberTopic

/// A topic on one node, with a simple model that keeps every message of its log in an array.
struct Replica {
    /// A message in the model.
    struct Row {
        var sequence: Sequence
        var time: Timestamp
        var length: UInt64
        var digest: Digest128?
        var index: LogIndex
        var subject = "t"
        /// The log time after which the message expires.
        var end: UInt64?
        /// The index of the chunk that removed the message from the middle.
        var goneAt: LogIndex?
    }

    var topic: TopicState
    /// The chunks that are still on disk.
    var log: [Chunk] = []
    /// The number of chunks that were deleted from disk.
    var cut = 0
    /// The last index that was already deleted at the last restart.
    ///
    /// The IDs of those chunks had expired by committed log time, but just after a restart the node
    /// may not know that this time is committed.
    var forgotten = LogIndex.zero
    /// Every message of the log, including deleted ones.
    var rows: [Row] = []
    /// The messages in the open chunk.
    var open: [Row] = []
    /// The messages that this leader was asked to remove.
    var asked: Set<Sequence> = []
    /// The open message that rolls up the entire topic.
    var rollup = Sequence.zero
    var applied = LogIndex.zero
    /// This node's clock.
    var wall: UInt64

    init(configuration: TopicConfiguration, wall: UInt64) {
        topic = TopicState(configuration: configuration)
        self.wall = wall
    }

    var lastIndex: LogIndex { LogIndex(UInt64(cut + log.count)) }
    var lastEntry: EntryID { log.last?.id ?? .zero }
    /// The index of the first chunk that is still on disk.
    var firstIndex: LogIndex { LogIndex(UInt64(cut + 1)) }

    func chunk(at index: LogIndex) -> Chunk? {
        let position = Int(index.rawValue) - cut - 1
        return log.indices.contains(position) ? log[position] : nil
    }

    mutating func append(_ chunk: Chunk) {
        topic.appended(chunk)
        log.append(chunk)
        chunk.forEachMessage { message in
            rows.append(
                Row(
                    sequence: message.sequence,
                    time: message.time,
                    length: UInt64(message.length),
                    digest: topic.configuration.dedupKey.digest(of: message.body, digester),
                    index: chunk.header.index,
                    subject: message.body.subject.map { String(decoding: $0, as: UTF8.self) }
                        ?? "t",
                    end: message.body.timeToLive.map { message.time.rawValue + $0 }
                )
            )
            return true
        }
        take(chunk.removals, at: chunk.header.index)
    }

    /// Applies a chunk's removals, and checks that each of the messages still existed.
    private mutating func take(_ removals: [Removal], at index: LogIndex) {
        guard !removals.isEmpty else { return }
        let first = rows.first?.sequence ?? .zero
        for removal in removals {
            for value in removal.first.rawValue..<removal.end.rawValue {
                let position = Int(value - first.rawValue)
                #expect(rows[position].sequence == Sequence(value) && rows[position].goneAt == nil)
                rows[position].goneAt = index
            }
        }
    }

    mutating func truncate(from index: LogIndex) {
        log.removeSubrange((Int(index.rawValue) - cut - 1)...)
        rows.removeAll { $0.index >= index }
        for position in rows.indices where rows[position].goneAt.map({ $0 >= index }) ?? false {
            rows[position].goneAt = nil
        }
        discardPending()
        topic.truncated(from: index, last: log.last)
    }

    mutating func apply(through index: LogIndex) {
        while applied < min(index, lastIndex), let chunk = chunk(at: applied.next) {
            applied = applied.next
            topic.applied(chunk)
        }
    }

    mutating func stepDown() {
        discardPending()
        topic.discardBuilder()
    }

    private mutating func discardPending() {
        open = []
        asked = []
        rollup = .zero
    }

    /// The messages that remain after all pending removals, ignoring per-subject limits.
    var live: [Row] {
        let first = max(log.last?.header.firstSequence ?? Sequence(1), rollup)
        return (rows + open).filter {
            $0.sequence >= first && $0.goneAt == nil && !asked.contains($0.sequence)
        }
    }

    /// Whether a message has expired and is not under the retention hold.
    func hasExpired(_ row: Row, _ time: UInt64) -> Bool {
        row.end ?? .max < time && row.sequence < topic.floor
    }

    // MARK: The model's predictions

    func admission(
        _ digest: Digest128?,
        _ subject: String,
        _ conditions: PublishConditions,
        length: UInt64
    ) -> Admission {
        let lastTime = open.last?.time ?? log.last?.lastTime ?? .zero
        let time = max(Timestamp(wall), lastTime.next)
        let window = topic.configuration.dedupWindow
        let first = (rows + open).last {
            digest != nil && $0.digest == digest && $0.time.rawValue + window >= time.rawValue
        }
        if let first { return .duplicate(of: first.sequence, at: first.index) }
        let newest = open.last?.sequence ?? rows.last?.sequence ?? .zero
        let isEmpty = topic.committed.firstSequence == newest.next
        if conditions.needsIndex, !topic.isIndexComplete, !isEmpty {
            return .refused(.subjectsUnknown)
        }
        let last = live.last { $0.subject == subject }?.sequence ?? .zero
        if let expected = conditions.lastSubjectSequence, expected != last.rawValue {
            return .conflict(actual: last)
        }
        if let expected = conditions.lastSequence, expected != newest.rawValue {
            return .conflict(actual: newest)
        }
        switch conditions.rollup {
        case .all where newest >= topic.floor: return .refused(.kept)
        case .subject where last >= topic.floor: return .refused(.kept)
        case .all, .subject, nil: break
        }
        return excess(subject, conditions, length).map { .refused($0) }
            ?? .accepted(newest.next, time)
    }

    /// The quota that a new message of `length` bytes would exceed, after its own deletions.
    private func excess(
        _ subject: String,
        _ conditions: PublishConditions,
        _ length: UInt64
    ) -> AdmissionRefusal? {
        let (quota, retention) = (topic.configuration.quota, topic.configuration.retention)
        let stay = live.filter { row in
            conditions.rollup == nil || conditions.rollup == .subject && row.subject != subject
        }
        var messages = UInt64(stay.count) + 1
        var bytes = stay.reduce(length) { $0 + $1.length }
        // A new leader counts only the oldest messages that it has loaded.
        let loaded = Set((0..<topic.head.count).map { topic.head[$0].sequence })
        for oldest in stay where loaded.contains(oldest.sequence) {
            guard messages > retention.maxMessages ?? .max || bytes > retention.maxBytes ?? .max
            else { break }
            messages -= 1
            bytes -= oldest.length
        }
        messages = min(messages, retention.maxMessages ?? .max)
        bytes = min(bytes, retention.maxBytes ?? .max)
        if messages > quota.messages ?? .max { return .quotaOfMessages }
        return bytes > quota.bytes ?? .max ? .quotaOfBytes : nil
    }

    /// The first sequence that the limits require after the last chunk, starting from `before`.
    func firstSequence(expiry: UInt64, after before: Sequence) -> Sequence {
        let limits = topic.configuration.retention
        var first = before
        var live = rows.filter { $0.sequence >= before && $0.goneAt == nil }[...]
        var bytes = live.reduce(0) { $0 + $1.length }
        func skipGone() {
            guard let last = rows.last?.sequence else { return }
            while first <= last, live.first?.sequence != first { first = first.next }
        }
        skipGone()
        while let oldest = live.first {
            let isDue =
                live.count > limits.maxMessages ?? .max || bytes > limits.maxBytes ?? .max
                || oldest.time.rawValue + (limits.maxAge ?? .max / 2) < expiry
            guard isDue, oldest.sequence < topic.floor else { return first }
            live.removeFirst()
            bytes -= oldest.length
            first = oldest.sequence.next
            skipGone()
        }
        return first
    }

    /// Compares the state with the model.
    func check(_ comment: Comment) {
        #expect(topic.tail == expected(through: lastIndex), comment)
        #expect(topic.committed == expected(through: applied), comment)
        let start = topic.ids.windowStart(topic.committed.lastTime)
        // Without optimization, a closure that uses `self` copies the whole replica for each row.
        let remembered = rows.count { [forgotten] in
            $0.digest != nil && $0.time >= start && $0.index > forgotten
        }
        checkRemovals(comment)
        #expect(topic.ids.count == remembered + open.count { $0.digest != nil }, comment)
    }

    /// Checks the removals, except in files that were already deleted at the last restart.
    private func checkRemovals(_ comment: Comment) {
        let start = topic.firstSequence
        let applied = applied
        let committed = rows.filter { $0.sequence >= start && $0.index <= applied }
        for row in committed.suffix(40) where row.index > forgotten {
            let isGone = row.goneAt.map { $0 <= applied } ?? false
            #expect(topic.isRemoved(row.sequence) == isGone, comment)
        }
        let there = committed.filter { !($0.goneAt.map { $0 <= applied } ?? false) }
        for count in 1...4 where count <= there.count {
            guard let first = there.suffix(count).first, first.index > forgotten else { return }
            #expect(topic.start(ofNewest: UInt64(count)) == first.sequence, comment)
        }
    }

    private func expected(through index: LogIndex) -> Tail {
        guard let header = chunk(at: index)?.header else { return Tail() }
        var tail = Tail()
        let live = rows.filter {
            [start = header.firstSequence] in
            $0.sequence >= start && $0.index <= index
                && !($0.goneAt.map { $0 <= index } ?? false)
        }
        tail.nextSequence = (rows.last { $0.index <= index }?.sequence ?? .zero).next
        tail.firstSequence = header.firstSequence
        tail.lastTime = chunk(at: index)?.lastTime ?? .zero
        tail.nextLamport = header.baseLamport + UInt64(max(1, header.count))
        tail.liveMessages = UInt64(live.count)
        tail.liveBytes = live.reduce(0) { $0 + $1.length }
        tail.checksum = header.checksum
        tail.followsDigests = header.followsDigests || header.hasDigests
        return tail
    }
}
