public import WiberBase

/// An event that is published as an advisory or as a metric.
public enum ConsumerEvent: Equatable, Sendable {
    /// The consumer was created.
    case created
    /// The consumer was deleted.
    case deleted
    /// The consumer was paused until this time, or resumed if it is `nil`.
    case paused(until: Timestamp?)
    /// The last permitted delivery of a message was not acknowledged.
    case exhausted(Sequence, deliveries: UInt64)
    /// A client asked for a message to be delivered again.
    case naked(Delivery)
    /// A client gave up on a message.
    case terminated(Delivery, reason: String)
    /// A client was pinned.
    case pinned(ConsumerPin)
    /// A pin ended, because its client stopped pulling or on request.
    case unpinned(group: ByteString, isTimeout: Bool)
    /// A sampled acknowledgement, which arrived `delay` nanoseconds after the delivery.
    case sampled(Delivery, delay: UInt64)
}
