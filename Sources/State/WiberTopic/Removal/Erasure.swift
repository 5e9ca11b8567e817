public import WiberBase

/// A committed request to erase message bodies from this replica's disk (decision 15).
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

    /// Returns the last message in `range` whose deletion is in a topic's log.
    public static func lastDeleted(in range: Range<Sequence>, of topic: TopicState) -> Sequence? {
        var start = range.lowerBound
        var end = min(range.upperBound, topic.tail.nextSequence)
        func hasDeleted(from first: Sequence) -> Bool {
            first < topic.tail.firstSequence || topic.removals.takenCount(from: first, to: end) > 0
        }
        guard start < end else { return nil }
        if hasDeleted(from: end.previous) { return end.previous }
        while start.next < end {
            let middle = Sequence(start.rawValue + (end.rawValue - start.rawValue) / 2)
            if hasDeleted(from: middle) { start = middle } else { end = middle }
        }
        return hasDeleted(from: start) ? start : nil
    }

    /// Widens the range to cover `other` too, at the cost of checking the segments in between.
    public mutating func join(_ other: Erasure) {
        first = min(first, other.first)
        end = max(end, other.end)
        entry = max(entry, other.entry)
    }
}

/// The committed erasures that the node has not collected yet.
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

    mutating func take() -> [Erasure] {
        defer { list = [] }
        return list
    }
}
