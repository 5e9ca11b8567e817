import WiberBase
import WiberTopic

/// Counts the messages that a purge by subject matches, and finds where the newest `keep` begin.
///
/// Each pass counts the messages in equal slices of ``range``. The next pass covers only the slice
/// in which the kept messages begin, so the memory does not depend on their number.
struct PurgeTally {
    private static let slicesMax: UInt64 = 4_096

    /// The sequences that the current pass must cover.
    let range: Range<Sequence>
    /// The number of messages to keep in the range.
    let keep: UInt64
    /// The number of sequences in a slice.
    private let width: UInt64
    private var counts: [UInt64]
    /// The number of messages that are known to be deleted.
    private var purged: UInt64

    init(keep: UInt64, in range: Range<Sequence>, purged: UInt64 = 0) {
        let length = range.upperBound.rawValue - range.lowerBound.rawValue
        self.range = range
        self.keep = keep
        self.purged = purged
        width = length / Self.slicesMax + 1
        counts = Array(repeating: 0, count: keep == 0 ? 0 : Int(length / width) + 1)
    }

    mutating func add(_ messages: SubjectMessages) {
        guard keep > 0 else {
            purged += UInt64(messages.count)
            return
        }
        let (first, width) = (range.lowerBound.rawValue, width)
        messages.forEachSequence { counts[Int(($0.rawValue - first) / width)] += 1 }
    }

    /// Returns the end of the purge and its number of messages, or `nil` if it needs another pass.
    mutating func finishPass() -> (end: Sequence, count: UInt64)? {
        guard keep > 0 else { return (range.upperBound, purged) }
        var left = keep
        while let count = counts.popLast() {
            guard count >= left else {
                left -= count
                continue
            }
            let start = range.lowerBound.rawValue + width * UInt64(counts.count)
            let older = counts.reduce(purged, +)
            guard count > left else { return (Sequence(start), older) }
            let end = start + min(width, range.upperBound.rawValue - start)
            self = PurgeTally(keep: left, in: Sequence(start)..<Sequence(end), purged: older)
            return nil
        }
        return (range.lowerBound, purged)
    }
}
