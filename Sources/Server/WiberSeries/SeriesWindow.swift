package import WiberBase

/// Consecutive points of one resolution, which are numbered from 1970 in cluster time.
package struct SeriesWindow: Sendable {
    /// The time after a tick within which every node should have sampled it, in nanoseconds.
    private static let delay = 1_200_000_000

    /// The resolution.
    package let range: SeriesRange
    /// The numbers of the points.
    package let points: Range<Int>

    /// Creates the window of the `count` points before `end`, unless a number is out of bounds.
    package init?(_ range: SeriesRange, count: Int, end: Int) {
        guard (1...range.points).contains(count), (0...Int.max / range.step).contains(end) else {
            return nil
        }
        self.range = range
        points = end - count..<end
    }

    /// Creates the window of the `count` newest points, of which the last may be unfinished.
    package init?(_ range: SeriesRange, count: Int, at time: Timestamp) {
        let lastTick = (Int(clamping: time.rawValue) - Self.delay) / SeriesRange.tick - 1
        self.init(range, count: count, end: lastTick / range.ticksPerPoint + 1)
    }
}
