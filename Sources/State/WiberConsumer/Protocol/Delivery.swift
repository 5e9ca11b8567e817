public import WiberBase

/// One attempt to deliver a message: the five numbers of its ack subject.
public struct Delivery: Equatable, Sendable {
    /// How often the message has been delivered, including this attempt.
    public var count: UInt64
    /// The message's sequence in the topic.
    public var sequence: Sequence
    /// The number of this attempt among all of the consumer's deliveries, from 1.
    public var consumerSequence: UInt64
    /// The message's timestamp.
    public var time: Timestamp
    /// The number of matching messages that have not been delivered yet.
    public var pending: UInt64

    /// Creates a delivery.
    public init(
        count: UInt64,
        sequence: Sequence,
        consumerSequence: UInt64,
        time: Timestamp,
        pending: UInt64
    ) {
        self.count = count
        self.sequence = sequence
        self.consumerSequence = consumerSequence
        self.time = time
        self.pending = pending
    }
}
