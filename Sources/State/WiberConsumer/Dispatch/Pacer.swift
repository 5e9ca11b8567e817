import WiberBase

/// Delays deliveries for rate limits, and for the replay policy `original`.
struct Pacer {
    /// The bytes that may be sent at once after a pause: the largest message, as in nats-server.
    private static let burstBytes = Double(1 << 20)

    /// The rate limit in bytes per nanosecond; 0 for none.
    private let rate: Double
    private var credit = Self.burstBytes
    private var creditTime: Instant
    private let messageRate: MessageRate?
    private var limiter = RateLimiter()
    /// Messages before this sequence are replayed with their original intervals.
    private let replayEnd: Sequence
    private var previous: (stored: Timestamp, sent: Instant)?

    /// Returns `nil` if the settings delay nothing.
    ///
    /// `end` follows the topic's last message.
    init?(_ configuration: ConsumerConfiguration, end: Sequence, now: Instant) {
        messageRate = configuration.scheduling.rate
        guard
            configuration.push.rateMax > 0 || configuration.replayPolicy == .original
                || messageRate != nil
        else { return nil }
        rate = Double(configuration.push.rateMax) / 8e9
        creditTime = now
        replayEnd = configuration.replayPolicy == .original ? end : .zero
    }

    var limitsMessages: Bool { messageRate != nil }

    /// Whether the limit on messages has no token left.
    func isExhausted(at now: Instant) -> Bool { tokenTime > now }

    /// Whether that is so, or was a moment ago.
    func isLimiting(at now: Instant) -> Bool {
        messageRate.map { limiter.isLimiting(at: $0, now: now) } ?? false
    }

    /// The time from which the limit on messages has a token.
    var tokenTime: Instant { messageRate.map { limiter.earliest(at: $0, after: 0) } ?? .zero }

    /// Returns the earliest time at which a message may be sent, after `promised` reserved ones.
    ///
    /// With a `lead`, it is the time at which the message may be reserved.
    func earliest(
        for message: Message,
        isFirstDelivery: Bool,
        after promised: UInt64,
        lead: RateLimiter.Lead
    ) -> Instant {
        var earliest =
            messageRate.map { limiter.earliest(at: $0, after: promised, lead: lead) } ?? .zero
        if rate > 0, credit < 0 {
            let wait = Instant.Span(nanoseconds: UInt64(min(-credit / rate, 1e18)))
            earliest = max(earliest, creditTime + wait)
        }
        guard isFirstDelivery, message.sequence < replayEnd, let previous,
            message.time > previous.stored
        else { return earliest }
        let gap = Instant.Span(nanoseconds: message.time.rawValue - previous.stored.rawValue)
        return max(earliest, previous.sent + gap)
    }

    mutating func didDeliver(_ message: Message, size: Int, isFirstDelivery: Bool, at now: Instant)
    {
        let earned = Double(now.since(creditTime).nanoseconds) * rate
        credit = min(Self.burstBytes, credit + earned) - Double(size)
        creditTime = now
        if Mutant.retriesIgnoreRate.isOn, !isFirstDelivery { return }
        if let messageRate { limiter.take(at: messageRate, now: now) }
        if isFirstDelivery { previous = (message.time, now) }
    }
}
