/// The limits on an account's clients, in which `nil` means no limit.
public struct AccountLimits: Equatable, Sendable {
    /// The connections in the whole cluster.
    public var connections: Int?
    /// The subscriptions of each connection, as in nats-server.
    public var subscriptions: Int?
    /// The size of one message with its headers, in bytes.
    public var payloadBytes: Int?
    /// The messages that the clients of each node may publish in a second.
    public var messagesPerSecond: Int?
    /// The bytes that the clients of each node may publish in a second.
    public var bytesPerSecond: Int?
    /// The number of stored users; `nil` for the default of ``usersMax``.
    public var users: Int?
    /// The total size of the stored users, in bytes; `nil` for the default of ``userBytesMax``.
    public var userBytes: Int?

    /// The limit on stored users, which always exists because every node keeps them in memory.
    public var usersMax: Int { users ?? 250_000 }
    /// The limit on their total size, in bytes.
    public var userBytesMax: Int { userBytes ?? 128 << 20 }

    /// Creates the value without limits.
    public init() {}
}

/// The limits on a set of topics, in which `nil` means no limit.
public struct TopicLimits: Equatable, Sendable {
    /// The total size of the topics with memory storage, in bytes.
    public var memoryBytes: UInt64?
    /// The total size of the other topics, in bytes.
    public var diskBytes: UInt64?
    /// The number of topics.
    public var topics: Int?
    /// The consumers of each topic, as in nats-server.
    public var consumers: Int?
    /// The highest `max_ack_pending` of a consumer.
    public var ackPending: Int?
    /// The highest `max_bytes` of a topic with memory storage.
    public var memoryTopicBytes: UInt64?
    /// The highest `max_bytes` of any other topic.
    public var diskTopicBytes: UInt64?
    /// Whether every topic must set `max_bytes`.
    public var requiresMaxBytes = false

    /// Creates the value without limits.
    public init() {}
}

/// The limits on an account's topics.
public struct JetStreamLimits: Equatable, Sendable {
    /// The limits on all topics together, unless there are ``tiers``.
    public var all = TopicLimits()
    /// Separate limits for the topics with each number of replicas; other numbers are refused.
    public var tiers: [Int: TopicLimits] = [:]

    /// Creates the value without limits.
    public init() {}
}
