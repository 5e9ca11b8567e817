public import WiberBase

/// A committed request to erase message bodies from this replica's disk
/// (docs/design/segments.md#erasure).
public struct Erasure: Equatable, Sendable {
    /// The first sequence of the range.
    public var first: Sequence
    /// The sequence after the range, in which only deleted messages are erased.
    public var end: Sequence
    /// The index of the log entry that requested the erasure.
    public var entry: LogIndex

    /// Creates an erasure of `first..<end`.
    public init(first: Sequence, end: Sequence, entry: LogIndex) {
        self.first = first
        self.end = end
        self.entry = entry
    }

    /// Widens the range to cover `other` too, at the cost of checking the segments in between.
    public mutating func join(_ other: Erasure) {
        first = min(first, other.first)
        end = max(end, other.end)
        entry = max(entry, other.entry)
    }
}

/// A list of committed erasures, oldest first.
struct Erasures {
    /// The maximum number of separate erasures; further ones are merged into the last.
    static let countMax = 4_096
    private var list: [Erasure] = []
    var isEmpty: Bool { list.isEmpty }

    mutating func add(_ removal: Removal, _ entry: LogIndex) {
        guard removal.isErasing else { return }
        let erasure = Erasure(first: removal.first, end: removal.end, entry: entry)
        if list.count < Self.countMax {
            list.append(erasure)
        } else {
            list[list.count - 1].join(erasure)
        }
    }

    /// Forgets the erasures whose entries precede `index`.
    mutating func drop(before index: LogIndex) { list.removeAll { $0.entry < index } }

    mutating func take() -> [Erasure] {
        defer { list = [] }
        return list
    }
}

/// The encoding in a ``TopicCheckpoint``.
extension Erasures {
    var count: Int { list.count }

    init(from reader: inout ByteReader) throws(CodecError) {
        self.init()
        for _ in 0..<(try reader.integer(UInt16.self)) {
            let range = try reader.sequences()
            let entry = try reader.identifier(LogIndex.self)
            list.append(Erasure(first: range.lowerBound, end: range.upperBound, entry: entry))
        }
    }

    func encode(into bytes: inout [UInt8]) {
        bytes.appendInteger(UInt16(list.count))
        for erasure in list {
            bytes.appendInteger(erasure.first.rawValue)
            bytes.appendInteger(erasure.end.rawValue)
            bytes.appendInteger(erasure.entry.rawValue)
        }
    }
}
