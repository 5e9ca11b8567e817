package import WiberBase
package import WiberShardContext

/// The reply queues of this node's clients.
///
/// A request reserves a ticket when it arrives. Any layer can complete the ticket later, which also
/// schedules the connection for a flush. Tickets of closed connections are ignored.
package final class ClientTable {
    private let shard: ShardContext

    /// The connections to flush at the end of the turn.
    private var touched: [ConnectionID] = []
    private var channels: [ConnectionID: ReplyChannel] = [:]
    /// The time from a publish's arrival at this node to its acknowledgement, for each message.
    ///
    /// Pipelined publishes that share one ticket are all timed from the first one's arrival.
    package private(set) var publishLatency = LatencyHistogram()

    init(_ shard: ShardContext) {
        self.shard = shard
    }

    // MARK: Connections

    /// The reply channel of a connection; `nil` if it is closed.
    package subscript(connection: ConnectionID) -> ReplyChannel? { channels[connection] }

    /// Adds a connection, and returns its reply channel.
    package func open(_ connection: ConnectionID) -> ReplyChannel {
        let channel = ReplyChannel()
        channels[connection] = channel
        return channel
    }

    /// Removes a connection.
    ///
    /// Later replies to it are dropped.
    package func close(_ connection: ConnectionID) { channels[connection] = nil }

    // MARK: Replies

    /// Reserves a request's position among the replies, and returns its ticket.
    package func reserveReply(for connection: ConnectionID) -> UInt64 {
        channels[connection]?.replies.add() ?? 0
    }

    /// Reserves the replies to `count` publishes that have just arrived, and returns their ticket.
    package func reservePublishReply(
        to connection: ConnectionID,
        count: Int = 1,
        byteCount: Int
    ) -> UInt64 {
        guard let channel = channels[connection] else { return 0 }
        let ticket = channel.replies.add(byteCount: byteCount, arrival: shard.now)
        if count > 1 { channel.replies.extend(ticket, count: count - 1, byteCount: 0) }
        return ticket
    }

    /// Acknowledges a run of publishes that are stored with consecutive sequences.
    package func complete(_ connection: ConnectionID, _ ticket: UInt64, storedFrom first: Sequence)
    {
        guard let channel = channels[connection] else { return }
        if let run = channel.replies.complete(ticket, .sequences(first: first)) {
            publishLatency.record(shard.now.since(run.arrival), count: run.count)
        }
        touch(connection, channel)
    }

    /// Answers the publishes of a ticket, in order.
    package func complete(_ connection: ConnectionID, _ ticket: UInt64, _ replies: [PublishReply]) {
        guard let channel = channels[connection] else { return }
        if let run = channel.replies.complete(ticket, .publishes(replies)) {
            let count = replies.reduce(0) { $0 + $1.acknowledgedCount }
            publishLatency.record(shard.now.since(run.arrival), count: count)
        }
        touch(connection, channel)
    }

    /// Answers a request with encoded bytes, including their line endings.
    package func complete(_ connection: ConnectionID, _ ticket: UInt64, _ text: [UInt8]) {
        guard let channel = channels[connection] else { return }
        channel.replies.complete(ticket, .bytes(text))
        touch(connection, channel)
    }

    /// Answers every request of a ticket with the same failure.
    package func fail(
        _ connection: ConnectionID,
        _ ticket: UInt64,
        _ code: ErrorCode,
        _ text: String
    ) {
        guard let count = channels[connection]?.replies.count(of: ticket), count > 0 else { return }
        complete(connection, ticket, [.failed(code, text, count: count)])
    }

    /// Refuses a publish, after the replies to all earlier requests.
    package func refuse(_ connection: ConnectionID, _ code: ErrorCode, _ text: String) {
        guard let ticket = channels[connection]?.replies.add() else { return }
        complete(connection, ticket, [.failed(code, text, count: 1)])
    }

    /// Whether any request is waiting for its reply.
    package var owesReplies: Bool { channels.values.contains { $0.replies.requestCount > 0 } }

    // MARK: Flushing

    /// Schedules a connection for a flush at the end of the turn.
    package func touch(_ connection: ConnectionID) {
        if let channel = channels[connection] { touch(connection, channel) }
    }

    private func touch(_ connection: ConnectionID, _ channel: ReplyChannel) {
        if !exchange(&channel.isTouched, with: true) { touched.append(connection) }
    }

    /// Whether any connection needs a flush.
    package var hasTouched: Bool { !touched.isEmpty }

    /// Empties the list of connections to flush.
    ///
    /// The caller resets ``ReplyChannel/isTouched``.
    package func takeTouched() -> [ConnectionID] {
        defer { touched.removeAll(keepingCapacity: true) }
        return touched
    }

    // MARK: Metrics

    /// The longest reply queue and its limit, for the simulator.
    package var queueLimits: [QueueLimit] {
        let longest = channels.values.lazy.map(\.replies.requestCount).max() ?? 0
        let limit = shard.limits.clients.requestsPerConnection + 1
        return [QueueLimit("requests of one connection", longest, limit: limit)]
    }

    var metrics: [Metric] {
        [
            .gauge(
                "wiber_replies_waiting",
                "Requests waiting for a reply.",
                channels.values.reduce(0) { $0 + $1.replies.requestCount }
            )
        ]
            + publishLatency.metrics(
                name: "wiber_publish_latency_seconds",
                help: "Time from a publish's arrival at this node to its acknowledgement."
            )
    }
}
