public import WiberBase

/// The client that receives all messages of a consumer with the policy `pinned_client`.
public struct ConsumerPin: Equatable, Sendable {
    /// The number that the client's pull requests must carry.
    public var id: UInt64
    /// The priority group that the client named.
    public var group: ByteString
    /// The cluster time at which the client was pinned.
    public var since: Timestamp

    /// Creates a pin.
    public init(id: UInt64, group: ByteString, since: Timestamp) {
        self.id = id
        self.group = group
        self.since = since
    }
}

/// The facts about a delivery that travel in added headers.
public struct DeliveryNotes: Equatable, Sendable {
    /// Whether the message arrived too late for event-time order (`Wiber-Late`).
    public var isLate = false
    /// The ID of the client's pin (`Nats-Pin-Id`).
    public var pin: UInt64?
    /// The number of a job's attempt, if that differs from its count of deliveries (`Wiber-Attempt`).
    public var attempt: UInt64?
    /// The time of a job's first delivery, if its pull has ``PullRequest/wantsTimes``.
    public var firstDelivery: Timestamp?
    /// The previous job of the same key that has gone to the same pull (`Wiber-Follows`).
    public var follows: Sequence?
    /// The place of a job in the channel to its worker's node, which is no header.
    public var position: ChannelPosition?

    /// Whether no header is added.
    public var isEmpty: Bool {
        !isLate && pin == nil && attempt == nil && firstDelivery == nil && follows == nil
    }
}
