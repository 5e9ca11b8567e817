/// How a consumer's messages have ended, since it was created, reset or restored
/// (docs/design/monitoring.md#message-outcomes).
///
/// A message counts once. One that is acknowledged after it was given up stays given up.
public struct MessageOutcomes: Equatable, Sendable {
    /// The messages that a worker has acknowledged, or that needed no acknowledgement.
    public var acknowledged: UInt64 = 0
    /// The messages that a worker or an operator has terminated.
    public var terminated: UInt64 = 0
    /// The messages that have used up `max_deliver`, including those that became dead letters.
    public var givenUp: UInt64 = 0
    /// The messages that were deleted before they had one of the other outcomes.
    public var deleted: UInt64 = 0

    /// Creates counts of zero.
    public init() {}

    /// The messages that have ended without an acknowledgement.
    public var unprocessed: UInt64 { terminated &+ givenUp &+ deleted }
    /// The messages that the consumer itself has ended.
    public var done: UInt64 { acknowledged &+ terminated &+ givenUp }
    /// All messages that have ended.
    public var total: UInt64 { done &+ deleted }
}
