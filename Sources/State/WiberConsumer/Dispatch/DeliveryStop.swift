public import WiberBase

/// The reason why a run has stopped delivering.
public enum DeliveryStop: Equatable, Sendable {
    /// The client has not been told yet that the consumer exists.
    case notStarted
    /// The consumer is paused.
    case paused
    /// No pull request or subscriber wants a message.
    case noClient
    /// A client wants messages, and there are none. A commit may change that.
    case caughtUp
    /// Requests wait, but the priority policy serves none of them. A commit may change that.
    case standingBy
    /// The next messages wait until their reservations are committed, and their tokens are due.
    case committing
    /// The matching messages are still being searched.
    case scanning
    /// The next message is being read from disk.
    case reading
    /// Too many messages wait for an acknowledgement.
    case ackPendingFull
    /// The node has no memory for more open messages.
    case memoryFull
    /// The client has not answered a flow control request.
    case stalled
    /// The connection is full. The owner runs the dispatcher again once that may have changed.
    case congested
    /// The rate limit or the replay policy delays the next message until this time.
    case throttled(until: Instant)
    /// The run has used its budget. The owner runs the dispatcher again in the next turn.
    case yielded
    /// The consumer has had no client for its inactive threshold, and must be deleted.
    case inactive
}
