public import WiberBase

/// Chooses erasures that remove the bodies of all deleted messages in some ranges
/// (docs/design/standby.md#reconciliation).
///
/// The rewrite of a segment drops each deleted body. So one erasure is enough for each segment and
/// each relocation.
public struct ErasureWalk: Sendable {
    /// The ranges that are left, each of which is visited from its end.
    private var ranges: [Range<Sequence>]
    private var isFirstBatch = true

    /// Creates a walk that has chosen nothing yet.
    public init(_ ranges: [Range<Sequence>]) { self.ranges = ranges }

    /// Whether all erasures are chosen.
    public var isDone: Bool { ranges.isEmpty }

    /// Returns up to `most` further messages to erase, in order.
    ///
    /// `segments` returns the sorted starts and ends of the closed segments that overlap a range. The
    /// first batch skips no message, because the newest segments may not be closed yet.
    public mutating func next(
        most: Int,
        of topic: TopicState,
        segments: (Range<Sequence>) -> [Sequence]
    ) -> [Sequence] {
        var found: [Sequence] = []
        while found.count < most, var range = ranges.popLast() {
            var boundaries = segments(range)
            while found.count < most, let last = Self.lastDeleted(in: range, of: topic) {
                found.append(last)
                while let boundary = boundaries.last, boundary > last { boundaries.removeLast() }
                let start = max(
                    range.lowerBound,
                    boundaries.last ?? .zero,
                    topic.relocations.boundary(upTo: last)
                )
                range = range.lowerBound..<(isFirstBatch ? last : start)
            }
            if found.count == most { ranges.append(range) }
        }
        isFirstBatch = false
        return found.sorted()
    }

    /// Returns the last message in `range` whose deletion is in a topic's log.
    private static func lastDeleted(in range: Range<Sequence>, of topic: TopicState) -> Sequence? {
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
}
