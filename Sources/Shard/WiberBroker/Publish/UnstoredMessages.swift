import WiberBase
import WiberShardContext

extension ConnectionID {
    /// Stands for the publisher of messages whose outcome no client waits for.
    static let nobody = ConnectionID(rawValue: .max)
}

/// Reports the messages that a topic has captured but not stored, if no client can get the error.
///
/// These come from imported streams, from republishing topics, from MQTT with QoS 0, and from leaf
/// links without a reply subject.
final class UnstoredMessages {
    /// The time after a log line in which further messages for the same topic are only counted.
    private static let logPause = Instant.Span.seconds(10)
    /// The most topics that get a log line within that time.
    private static let topicsMax = 16

    private let shard: ShardContext
    private var total: UInt64 = 0
    private var logged: [TopicName] = []
    private var pauseEnd = Instant.zero

    init(_ shard: ShardContext) { self.shard = shard }

    func report(_ reason: String, count: UInt32 = 1, topic: TopicName) {
        total += UInt64(count)
        if pauseEnd <= shard.now { (logged, pauseEnd) = ([], shard.now + Self.logPause) }
        guard logged.count < Self.topicsMax, !logged.contains(topic) else { return }
        logged.append(topic)
        let facts = [("reason", reason), ("unstored_so_far", "\(total)")]
        shard.trace(
            .warning,
            "captured message not stored, and its publisher cannot be told",
            [("topic", topic.description)] + facts
        )
    }

    var metric: Metric {
        .counter(
            "wiber_captured_messages_unstored_total",
            "Messages that a topic refused or may have lost, and whose publisher cannot be told.",
            total
        )
    }
}
