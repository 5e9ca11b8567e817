public import WiberBase

/// Measures a message rate over the last ten seconds, in one-second buckets.
public struct RateMeter: Sendable {
    private var slots: [UInt64] = Array(repeating: 0, count: 10)
    private var second: UInt64 = 0

    /// Creates a meter with a rate of zero.
    public init() {}

    /// Counts `count` messages that arrived at `now`.
    public mutating func add(_ count: UInt64, now: Instant) {
        advance(now)
        slots[Int(second % 10)] &+= count
    }

    /// The rate, in thousandths of a message per second.
    public mutating func thousandths(now: Instant) -> UInt64 {
        advance(now)
        return slots.reduce(0, &+) &* 100
    }

    private mutating func advance(_ now: Instant) {
        let current = now.nanoseconds / 1_000_000_000
        guard current > second else { return }
        if current - second >= 10 {
            slots = Array(repeating: 0, count: 10)
        } else {
            for passed in second + 1...current { slots[Int(passed % 10)] = 0 }
        }
        second = current
    }
}
