public import WiberBase

/// The point up to which a mirror or a source has read its origin.
public struct CopyPosition: Equatable, Sendable {
    /// The time at which the origin was created, which tells it from other topics of its name.
    public var origin: Timestamp
    /// The first sequence of the origin that has not been examined.
    public var next: Sequence
    /// The time of the last message that was examined; zero if there was none.
    public var lastTime: Timestamp

    /// Creates a position.
    public init(origin: Timestamp = .zero, next: Sequence = .zero, lastTime: Timestamp = .zero) {
        self.origin = origin
        self.next = next
        self.lastTime = lastTime
    }
}

/// The positions of a topic's mirror or sources, by the key of their origin
/// (docs/design/copies.md#logged-positions).
///
/// A position that belongs to copied messages is logged directly before their chunk. It counts only
/// if the next entry has the same term, because that entry is then the chunk.
public struct CopyPositions: Sendable {
    /// The maximum number of positions, which includes those of sources that were removed.
    public static let countMax = 2 * TopicConfiguration.Copying.sourcesMax

    private var positions: [UInt64: CopyPosition] = [:]
    /// The position that waits for its chunk.
    private var pending: (key: UInt64, position: CopyPosition)?
    private var lastEntry = EntryID.zero

    /// Creates a table without positions.
    public init() {}

    /// The number of positions.
    public var count: Int { positions.count }
    /// The keys of all positions, sorted.
    public var keys: [UInt64] { positions.keys.sorted() }

    /// The position for an origin.
    ///
    /// Setting a position with no sequence removes it. A full table takes no new keys.
    public subscript(key: UInt64) -> CopyPosition? {
        get { positions[key] }
        set {
            guard count < Self.countMax || positions[key] != nil else { return }
            positions[key] = newValue?.next == .zero ? nil : newValue
        }
    }

    /// The records that state all positions again.
    public var restated: [UInt8] {
        keys.flatMap { Self.record(positions[$0] ?? CopyPosition(), for: $0, awaitsChunk: false) }
    }

    /// Encodes the record for one position.
    public static func record(
        _ position: CopyPosition,
        for key: UInt64,
        awaitsChunk: Bool
    ) -> [UInt8] {
        var bytes: [UInt8] = []
        ConsumerRecord.position(key: key, position, awaitsChunk: awaitsChunk).encode(into: &bytes)
        return bytes
    }

    /// Notes the next entry of the log, before any of its records are applied.
    public mutating func follow(_ entry: EntryID) {
        if let (key, position) = pending {
            pending = nil
            var isChunk = entry == EntryID(index: lastEntry.index.next, term: lastEntry.term)
            if Mutant.positionWithoutChunk.isOn { isChunk = true }
            if isChunk { self[key] = position }
        }
        lastEntry = entry
    }

    mutating func apply(_ position: CopyPosition, for key: UInt64, awaitsChunk: Bool) {
        if awaitsChunk { pending = (key, position) } else { self[key] = position }
    }
}
