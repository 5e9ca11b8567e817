/// The recent activity of a consumer's workers and backlog, as its leader has seen it.
///
/// The backlog consists of the pending and the unacknowledged messages.
public struct ActivityReport: Equatable, Sendable {
    /// The direction of the backlog over the last 10 to 30 seconds.
    public enum Trend: Sendable {
        /// The leader has not watched the consumer for long enough.
        case unknown
        /// The backlog has grown throughout that time.
        case growing
        /// The backlog is empty, or has no clear direction.
        case steady
        /// The backlog has shrunk throughout the last two thirds of that time.
        case shrinking
    }

    /// The age of the last pull request; `nil` if this leader has seen none.
    public var lastPullMilliseconds: UInt64?
    /// The age of the last delivery, under any leader.
    public var lastDeliveryMilliseconds: UInt64?
    /// The age of the last acknowledgement or termination by a worker, under any leader.
    public var lastAckMilliseconds: UInt64?
    /// The time for which this leader has watched the consumer.
    public var observedMilliseconds: UInt64 = 0
    /// The messages that become done, per 1,000 seconds.
    public var ackRate: UInt64 = 0
    /// The messages that join the backlog, per 1,000 seconds.
    public var arrivalRate: UInt64 = 0
    /// The direction of the backlog.
    public var trend = Trend.unknown
    /// The time until the backlog is empty; `nil` unless it is empty or shrinks.
    public var drainMilliseconds: UInt64?
    /// The unacknowledged message with the lowest sequence.
    public var oldestUnacked: UnackedMessage?
    /// Whether the consumer has a backlog, and makes no progress.
    public var isStuck = false

    /// Creates the report of a consumer that was not watched yet.
    public init() {}
}
