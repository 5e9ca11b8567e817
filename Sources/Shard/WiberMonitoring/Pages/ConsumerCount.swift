public import WiberBase

/// The number of a topic's consumers, as its leader last reported it.
public struct ConsumerCount: Equatable, Sendable {
    /// The topic's name.
    public let topic: ByteString
    /// The number of consumers.
    public let consumers: Int
    /// Whether this node knows a leader that it could ask about them.
    public let hasLeader: Bool

    /// Creates a count.
    public init(topic: ByteString, consumers: Int, hasLeader: Bool) {
        self.topic = topic
        self.consumers = consumers
        self.hasLeader = hasLeader
    }
}
