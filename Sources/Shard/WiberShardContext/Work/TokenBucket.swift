package import WiberBase

/// Limits a rate, and allows a burst of a tenth of a second.
///
/// A single use may exceed the tokens, and the next one then waits for longer.
package struct TokenBucket {
    private static let burst: UInt64 = 100_000_000
    private static let second: UInt64 = 1_000_000_000

    /// The tokens in each second.
    package let rate: UInt64
    /// The time at which the bucket is full again, in nanoseconds.
    private var fullAt: UInt64 = 0

    /// The upper bound of the rate keeps the arithmetic from overflowing.
    package init(perSecond rate: Int) { self.rate = UInt64(min(max(1, rate), 1 << 36)) }

    /// The time from which the bucket has tokens.
    package var readyAt: Instant { Instant(nanoseconds: fullAt - min(fullAt, Self.burst)) }

    package func tokens(at now: Instant) -> Int {
        let missing = min(Self.burst, fullAt - min(fullAt, now.nanoseconds))
        return Int((Self.burst - missing) * rate / Self.second)
    }

    package mutating func take(_ count: Int, at now: Instant) {
        fullAt = max(fullAt, now.nanoseconds) + UInt64(count) * Self.second / rate
    }
}
