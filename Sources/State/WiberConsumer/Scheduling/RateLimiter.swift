import WiberBase

/// A token bucket for a ``MessageRate``, which is stored as the time at which it is full again.
struct RateLimiter {
    /// How early a message may be reserved, so that its commit is done when its token is due.
    struct Lead {
        var span = Instant.Span(nanoseconds: 0)
        /// Whether the reservations must run out after each delivery, so that a no-wait request ends.
        var staysWithinInterval = false
    }

    private(set) var fullAt = Instant.zero

    /// Returns the time from which there is a token, after `promised` others have been set aside.
    ///
    /// It is `distantFuture` if the whole bucket is set aside. With a `lead`, it is the time for a
    /// reservation. That is earlier only if the bucket would overflow during the commit.
    func earliest(at rate: MessageRate, after promised: UInt64, lead: Lead = Lead()) -> Instant {
        let early = min(lead.span.nanoseconds, lead.staysWithinInterval ? rate.interval - 1 : .max)
        let reach = max((rate.count - 1) * rate.interval, early)
        guard promised <= reach / rate.interval else { return .distantFuture }
        let slack = reach - promised * rate.interval
        return Instant(nanoseconds: fullAt.nanoseconds - min(fullAt.nanoseconds, slack))
    }

    /// Returns whether the bucket is empty, or was so a moment ago.
    func isLimiting(at rate: MessageRate, now: Instant) -> Bool {
        let moment = Instant.Span(nanoseconds: min(rate.period / 2, 1_000_000_000))
        return fullAt > .zero && earliest(at: rate, after: 0) + moment > now
    }

    mutating func take(at rate: MessageRate, now: Instant) {
        fullAt = max(fullAt, now).adding(limit: rate.interval)
    }
}
