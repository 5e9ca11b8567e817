import WiberBase
import WiberConsumer
import WiberJetStream

/// A set of the subjects of one simulated topic.
struct SubjectSet: OptionSet {
    let rawValue: UInt8
}

extension SubjectSet {
    /// Creates the set of one subject: `keys.0` to `keys.5`, or a topic's name.
    init(subject: some BidirectionalCollection<UInt8>) {
        let digit = (subject.last ?? 0) &- UInt8(ascii: "0")
        self.init(rawValue: digit < Settings.subjects ? 1 << digit : 1 << 7)
    }

    /// Creates the set that a consumer's filters match.
    init(filters: [ByteString]) {
        let isAll = filters.isEmpty || filters.contains { "*>".utf8.contains($0.utf8.last ?? 0) }
        self = isAll ? Self(rawValue: .max) : Self(filters.map { Self(subject: $0.utf8) })
    }
}

/// The committed messages of a topic, with the entries that added and deleted them.
struct MessageLedger {
    struct Row {
        let subject: SubjectSet
        let addedAt: LogIndex
        /// Whether the server has added the message, which may then be meant for one consumer.
        let isInternal: Bool
        let priority: MessagePriority
        var deletedAt = LogIndex(.max)

        var isLive: Bool { deletedAt == LogIndex(.max) }
    }

    /// The messages, from sequence 1.
    private var rows: [Row]
    private var first: UInt64 = 1
    private(set) var deletedCount: UInt64 = 0
    /// The last committed entry.
    private(set) var lastEntry = EntryID.zero

    init(_ rows: [Row] = []) { self.rows = rows }

    /// The sequence after the last message.
    var end: UInt64 { UInt64(rows.count) + 1 }

    /// - Precondition: The message is committed.
    subscript(sequence: UInt64) -> Row { rows[Int(sequence) - 1] }

    mutating func apply(_ chunk: Chunk) {
        let index = chunk.header.index
        lastEntry = chunk.id
        chunk.forEachMessage { message in
            let subject = message.body.subject.map(SubjectSet.init) ?? SubjectSet(subject: [])
            let isInternal = message.body.internalID != nil
            let priority = MessagePriority(headers: message.body.headers)
            rows.append(
                Row(subject: subject, addedAt: index, isInternal: isInternal, priority: priority)
            )
            return true
        }
        let head = first..<max(first, chunk.header.firstSequence.rawValue)
        first = head.upperBound
        for range in [head] + chunk.removals.map({ $0.first.rawValue..<$0.end.rawValue }) {
            for sequence in existing(range) where self[sequence].isLive {
                rows[Int(sequence) - 1].deletedAt = index
                deletedCount += 1
            }
        }
    }

    /// Returns the part of a range whose messages are committed.
    func existing(_ range: Range<UInt64>) -> Range<UInt64> { range.clamped(to: 1..<end) }

    /// Returns the messages of some subjects that are not deleted.
    func live(in range: Range<UInt64>, of subjects: SubjectSet) -> [UInt64] {
        existing(range).filter { self[$0].isLive && subjects.contains(self[$0].subject) }
    }
}
