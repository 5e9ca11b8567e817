import WiberBase

/// A token bucket for a ``MessageRate``, which is stored as the time at which it is full again.
struct RateLimiter {
    private(set) var fullAt = Instant.zero

    /// Returns the time from which there is a token, after `promised` others have been set aside.
    ///
    /// It is `distantFuture` if the whole bucket is set aside.
    func earliest(at rate: MessageRate, after promised: UInt64) -> Instant {
        guard promised < rate.count else { return .distantFuture }
        let slack = (rate.count - promised - 1) * rate.interval
        return Instant(nanoseconds: fullAt.nanoseconds - min(fullAt.nanoseconds, slack))
    }

    mutating func take(at rate: MessageRate, now: Instant) {
        fullAt = max(fullAt, now).adding(limit: rate.interval)
    }
}
