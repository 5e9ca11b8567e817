import WiberBase

/// Checks that messages expire, and do not expire early (docs/design/time.md#log-time).
struct ExpiryChecker {
    private struct Stored {
        var timestamp: UInt64
        /// The topic's `max_age` or the message's TTL, in nanoseconds.
        var timeToLive: UInt64
        /// The message got its timestamp between these two true times.
        var createdAt: UInt64
        var committedAt: UInt64
    }

    /// How long a message may outlive its limit in a healthy cluster, in nanoseconds.
    private static let gracePeriod: UInt64 = 3_000_000_000

    /// The messages that have a limit, by topic and sequence.
    private var messages: [String: [UInt64: Stored]] = [:]

    mutating func committed(_ message: Message, _ publish: Publish, at now: UInt64) {
        guard
            let timeToLive = publish.topic == "short" ? Settings.shortAge : message.body.timeToLive
        else { return }
        messages[publish.topic, default: [:]][message.sequence.rawValue] = Stored(
            timestamp: message.time.rawValue,
            timeToLive: timeToLive,
            createdAt: publish.createdAt,
            committedAt: now
        )
    }

    /// Checks a message that was deleted only because of its age.
    ///
    /// A majority of the clocks must have passed its expiry time. If a majority of the clocks is
    /// wrong, it is enough that the TTL has elapsed in true time.
    func checkExpired(_ sequence: UInt64, of topic: String, _ world: World) {
        guard let message = messages[topic]?[sequence] else { return }
        let elapsed = world.now - message.createdAt
        let drift = elapsed / 1_000_000 * world.settings.clock.driftMax
        let end = message.timestamp + message.timeToLive
        world.checker.require(
            end < world.majorityTimeMax
                || !world.isMajorityRight && elapsed + drift > message.timeToLive,
            "early expiry",
            "message \(sequence) of \(topic) expired after at most \(elapsed / 1_000_000) ms. Its"
                + " end is \(end), and the majority's time is at most \(world.majorityTimeMax)"
        )
    }

    /// Whether a message should have expired by now, whatever the clocks show.
    func isOverdue(_ sequence: UInt64, of topic: String, at now: UInt64) -> Bool {
        guard let message = messages[topic]?[sequence] else { return false }
        return now - message.committedAt > message.timeToLive + Self.gracePeriod
    }
}
