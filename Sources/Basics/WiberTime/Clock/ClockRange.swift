import WiberBase

/// The possible readings of a clock, as offsets from this node's monotonic clock.
///
/// Offsets are in nanoseconds, and both ends are included. An offset stays valid while time
/// passes, and a step of this node's system clock does not affect it.
struct ClockRange: Equatable {
    var low: Int64
    var high: Int64

    var middle: Int64 { low + width / 2 }
    var width: Int64 { high - low }

    func widened(by amount: Int64) -> ClockRange {
        ClockRange(low: low - amount, high: high + amount)
    }

    func shifted(by amount: Int64) -> ClockRange {
        ClockRange(low: low + amount, high: high + amount)
    }

    func clamp(_ offset: Int64) -> Int64 { min(max(offset, low), high) }

    /// The gap between two ranges; zero if they overlap.
    func distance(to other: ClockRange) -> Int64 { max(0, low - other.high, other.low - high) }
}

extension ClockRange {
    init(_ offset: Int64) { self.init(low: offset, high: offset) }
}

extension [ClockRange] {
    /// The range from the latest time that `majority` clocks have reached to the earliest time that
    /// `majority` clocks have not passed.
    ///
    /// With an odd number of voters that are all present, this is the median clock. A majority
    /// backs each end, so a minority of wrong clocks cannot move it past the correct ones.
    ///
    /// - Precondition: `majority` is more than half of `count`, and at most `count`.
    func median(of majority: Int) -> ClockRange {
        ClockRange(
            low: map(\.low).sorted()[count - majority],
            high: map(\.high).sorted()[majority - 1]
        )
    }

    /// The smallest range around all points that at least `majority` ranges cover (Marzullo and
    /// Owicki, 1983); `nil` if there is no such point.
    func hull(of majority: Int) -> ClockRange? {
        func isCovered(_ point: Int64) -> Bool {
            count { $0.low <= point && point <= $0.high } >= majority
        }
        var hull = ClockRange(low: .max, high: .min)
        for range in self {
            if range.low < hull.low, isCovered(range.low) { hull.low = range.low }
            if range.high > hull.high, isCovered(range.high) { hull.high = range.high }
        }
        return hull.low <= hull.high ? hull : nil
    }
}

extension Timestamp {
    /// The time that a clock with this offset shows at `now`.
    init(offset: Int64, at now: Instant) {
        self.init(UInt64(clamping: Int64(clamping: now.nanoseconds) &+ offset))
    }

    /// The offset of a clock that shows this time at `now`.
    func offset(at now: Instant) -> Int64 {
        Int64(Swift.min(rawValue, ClockLimits.readingMax)) - Int64(clamping: now.nanoseconds)
    }

    /// The time `nanoseconds` later; saturates.
    func adding(_ nanoseconds: UInt64) -> Timestamp {
        let (sum, overflow) = rawValue.addingReportingOverflow(nanoseconds)
        return Timestamp(overflow ? .max : sum)
    }

    /// The time `nanoseconds` earlier; saturates.
    func subtracting(_ nanoseconds: UInt64) -> Timestamp {
        Timestamp(rawValue - Swift.min(rawValue, nanoseconds))
    }
}
