import WiberBase

/// Delays deliveries for a rate limit, and for the replay policy `original`.
struct Pacer {
    /// The bytes that may be sent at once after a pause: the largest message, as in nats-server.
    private static let burstBytes = Double(1 << 20)

    /// The rate limit in bytes per nanosecond; 0 for none.
    private let rate: Double
    private var credit = Self.burstBytes
    private var creditTime: Instant
    /// Messages before this sequence are replayed with their original intervals.
    private let replayEnd: Sequence
    private var previous: (stored: Timestamp, sent: Instant)?

    /// Returns `nil` if the settings delay nothing.
    ///
    /// `end` follows the topic's last message.
    init?(_ configuration: ConsumerConfiguration, end: Sequence, now: Instant) {
        guard configuration.push.rateMax > 0 || configuration.replayPolicy == .original else {
            return nil
        }
        rate = Double(configuration.push.rateMax) / 8e9
        creditTime = now
        replayEnd = configuration.replayPolicy == .original ? end : .zero
    }

    /// Returns the earliest time at which a message may be sent.
    func earliest(for message: Message, isFirstDelivery: Bool) -> Instant {
        var earliest = Instant.zero
        if rate > 0, credit < 0 {
            earliest = creditTime + Instant.Span(nanoseconds: UInt64(min(-credit / rate, 1e18)))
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
        if isFirstDelivery { previous = (message.time, now) }
    }
}
