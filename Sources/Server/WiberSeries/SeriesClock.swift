import WiberBase

/// Numbers the ticks of a node's monotonic clock, and relates them to cluster time.
///
/// The points of all nodes begin at round cluster times, so that they can be merged. After a step
/// of cluster time, the recorded points keep their age, to within half a point.
struct SeriesClock {
    /// The nanoseconds to add to monotonic time, which aligned it with cluster time at the start.
    private let phase: Int
    private let start: Instant
    /// Cluster time minus monotonic time, in nanoseconds.
    private var offset: Int

    init(now: Instant, time: Timestamp) {
        let period = SeriesRange.day.step
        offset = Self.offset(now, time)
        phase = (offset % period + period) % period
        start = now
    }

    /// The cluster time at which the recording began, in milliseconds since 1970.
    var startMilliseconds: Int { (Int(start.nanoseconds) &+ offset) / 1_000_000 }

    mutating func update(now: Instant, time: Timestamp) { offset = Self.offset(now, time) }

    /// Returns the tick that begins closest to `now`.
    func tick(at now: Instant) -> Int {
        (Int(now.nanoseconds) + phase + SeriesRange.tick / 2) / SeriesRange.tick
    }

    /// Returns the nanoseconds from `now` until the next tick that begins after `tick`.
    func pause(at now: Instant, after tick: Int) -> Int {
        let time = Int(now.nanoseconds) + phase
        return (max(tick, time / SeriesRange.tick) + 1) * SeriesRange.tick - time
    }

    /// Returns this node's numbers for the points of a window.
    func points(of window: SeriesWindow) -> Range<Int> {
        let shift = Int((Double(offset &- phase) / Double(window.range.step)).rounded())
        return window.points.lowerBound - shift..<window.points.upperBound - shift
    }

    private static func offset(_ now: Instant, _ time: Timestamp) -> Int {
        Int(truncatingIfNeeded: time.rawValue &- now.nanoseconds)
    }
}
