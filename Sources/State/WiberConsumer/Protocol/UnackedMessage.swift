/// A message that a consumer has delivered, and that is not acknowledged.
public struct UnackedMessage: Equatable, Sendable {
    /// The reason why the message is not done.
    public enum State: Sendable {
        /// A worker has the message until its ack wait or backoff ends.
        case inFlight
        /// A worker has the message, and has reported that it needs more time.
        case inProgress
        /// A worker has returned the message with a delay.
        case delayed
        /// The message goes to the next worker that asks.
        case due
        /// The message waits for its copy in the dead-letter topic.
        case dead
    }

    /// The message's sequence in the topic.
    public var sequence: UInt64 = 0
    /// The message's subject; empty if it was not looked up.
    public var subject = ""
    /// The reason why the message is not done.
    public var state = State.inFlight
    /// The number of deliveries.
    public var deliveries: UInt64 = 0
    /// The time since the first delivery.
    public var ageMilliseconds: UInt64 = 0
    /// Whether an earlier leader made the first delivery, so that the message is older than its age.
    public var isAgeMinimum = false
    /// The time until the message is due again; `nil` if it has no further delivery.
    public var nextAttemptMilliseconds: UInt64?
    /// Whether other messages wait for this one, because of `max_ack_pending` or its key.
    public var isBlocking = false
    /// The error of the last failed attempt; empty if the consumer has none.
    public var lastError = ""

    /// Creates a description without values.
    public init() {}
}

/// An operator's decision about an unacknowledged message.
public enum Intervention: Equatable, Sendable {
    /// The reason why a decision does not apply.
    public enum Refusal: Error, Sendable {
        /// The message was not delivered, or is done or exhausted.
        case notPending
        /// The message waits for its copy in the dead-letter topic.
        case dead
        /// The message has used all its deliveries.
        case lastDelivery
    }

    /// Deliver the message again at once, whatever the retry policy says.
    case retry
    /// Never deliver the message again, as after a worker's `+TERM`.
    case terminate(reason: String)
}
