package import WiberAuth
public import WiberBase

/// The limits on clients, which a running node can reload.
public struct ClientLimits: Equatable, Sendable {
    /// The highest value that ``payloadBytes`` may have.
    public static let payloadBytesMax = MessageSize.highest
    /// The highest value that ``connections`` may have.
    public static let connectionsMax = 1_000_000

    /// Bytes that the node holds for all clients together (`client_memory`).
    public var memoryBytes = 256 << 20
    /// Bytes of one message, with its headers (`max_payload`).
    public var payloadBytes = MessageSize.standard
    /// Connections of clients (`max_connections`).
    ///
    /// The node also opens no connection on behalf of a client beyond this number.
    public var connections = 65_536
    /// Bytes that wait for a NATS client before it is disconnected (`max_pending`).
    public var pendingBytes = 64 << 20
    /// The time between two PINGs to a silent NATS client (`ping_interval`).
    public var pingInterval = Instant.Span.seconds(120)
    /// The same for WebSocket clients, if it differs (`websocket.ping_interval`).
    public var webSocketPingInterval: Instant.Span?
    /// Topics in the cluster, or `nil` for no limit (`max_topics`).
    public var topics: Int?

    /// The number of unanswered PINGs after which a NATS client is disconnected.
    package var pingsMax = 2
    /// Requests of one connection that wait for their reply.
    package internal(set) var requestsPerConnection = 65_536
    /// Bytes of publishes of one connection that wait for their reply.
    package internal(set) var publishBytesPerConnection = 8 << 20
    /// Subscriptions of one text-protocol connection.
    package internal(set) var subscriptionsPerConnection = 1_024
    /// Subscriptions of one NATS connection.
    package var natsSubscriptionsPerConnection = 2_000_000
    /// How long a client may leave its output unread before it is disconnected.
    package var slowReader = Instant.Span.seconds(10)
    /// How long a client may take to finish a line that it has begun, or a large message while
    /// others wait for its memory.
    package internal(set) var halfLine = Instant.Span.seconds(60)
    /// How long a node admits stored users without the meta leader, or `nil` for no limit.
    ///
    /// All nodes must have the same value.
    package var userLease: Instant.Span? = Instant.Span.seconds(300)

    /// Creates the default limits.
    public init() {}

    /// The time between two checks for silent and slow clients.
    package var sweepInterval: Instant.Span {
        let shortest = min(pingInterval, pingInterval(on: .webSocket))
        return min(.seconds(1), Instant.Span(nanoseconds: shortest.nanoseconds / 4))
    }

    /// The time between two PINGs to a silent NATS client of a port.
    package func pingInterval(on port: ClientPort) -> Instant.Span {
        port == .webSocket ? webSocketPingInterval ?? pingInterval : pingInterval
    }

    /// The reason why a cluster with `count` topics cannot get another, or `nil` if it can.
    package func refusal(ofTopicBeyond count: Int) -> String? {
        guard let topics, count >= topics else { return nil }
        return "Cannot create the topic: the cluster has reached max_topics (\(topics)). Delete a"
            + " topic, or raise max_topics."
    }
}
