/// The messages in a consumer's backlog that wait on purpose, so that more workers would not help.
///
/// Each message is counted once.
public struct PlannedWaits: Equatable, Sendable {
    /// The messages of paused keys.
    public var paused: UInt64 = 0
    /// The messages that a rate limit or the replay policy delays.
    public var limited: UInt64 = 0
    /// The messages whose retry is not due yet, and those behind them in an ordered key.
    public var retrying: UInt64 = 0

    /// Creates the counts of a consumer that holds nothing back.
    public init() {}

    /// The number of all these messages.
    public var total: UInt64 { paused &+ limited &+ retrying }
}
