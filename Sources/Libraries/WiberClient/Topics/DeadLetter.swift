/// The origin of a message that a consumer has given up on.
public struct DeadLetter: Sendable, Hashable {
    /// Whether a worker has terminated the message; otherwise, it ran out of deliveries.
    public let wasTerminated: Bool
    /// The reason that the worker gave to ``TopicMessage/term(reason:confirmed:)``.
    public let reason: String?
    /// How often the message was delivered; a failover can make this too low.
    public let deliveryCount: UInt64
    /// The topic of the original message.
    public let topic: String
    /// The consumer that gave up.
    public let consumer: String
    /// The sequence of the original message.
    public let sequence: UInt64

    init?(_ headers: Headers) {
        guard let topic = headers["Wiber-Dead-Topic"],
            let consumer = headers["Wiber-Dead-Consumer"],
            let sequence = headers["Wiber-Dead-Sequence"].flatMap({ UInt64($0) })
        else { return nil }
        (self.topic, self.consumer, self.sequence) = (topic, consumer, sequence)
        wasTerminated = headers["Wiber-Dead-Reason"] == "terminated"
        reason = headers["Wiber-Dead-Detail"]
        deliveryCount = headers["Wiber-Dead-Deliveries"].flatMap { UInt64($0) } ?? 0
    }
}
