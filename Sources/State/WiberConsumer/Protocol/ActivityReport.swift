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
    /// The messages that are acknowledged, per 1,000 seconds.
    public var ackRate: UInt64 = 0
    /// The messages that are acknowledged, terminated or given up, per 1,000 seconds.
    public var doneRate: UInt64 = 0
    /// The messages that join the backlog, per 1,000 seconds.
    public var arrivalRate: UInt64 = 0
    /// The direction of the backlog.
    public var trend = Trend.unknown
    /// The time until the backlog is empty; `nil` unless it is empty or shrinks.
    public var drainMilliseconds: UInt64?
    /// The unacknowledged message with the lowest sequence, or the one at which a key is stuck.
    public var oldestUnacked: UnackedMessage?
    /// Whether the consumer has a backlog, and makes no progress.
    public var isStuck = false
    /// The part of the backlog that waits on purpose.
    public var planned = PlannedWaits()
    /// How the messages have ended, under any leader.
    public var outcomes = MessageOutcomes()
    /// The number of given-up messages that the topic still has, without dead letters.
    public var givenUpKept: UInt64 = 0
    /// The sequence of the first of them; 0 if there is none.
    public var firstGivenUp: UInt64 = 0
    /// The time since the consumer last gave up on a message; `nil` if it never has.
    public var lastGivenUpMilliseconds: UInt64?
    /// The time since a limit or a time to live last deleted a message too early.
    public var lastExpiredMilliseconds: UInt64?
    /// The reason why the next message cannot be read from the archive; empty if there is none.
    public var archiveProblem = ""

    /// The time for which a loss counts as going on, in milliseconds.
    public static let recentMilliseconds: UInt64 = 15 * 60_000

    /// Creates the report of a consumer that was not watched yet.
    public init() {}
}
