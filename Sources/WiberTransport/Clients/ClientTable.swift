package import WiberBase
package import WiberShard
package import WiberWire

/// The replies that one client connection is waiting for.
package final class ReplyChannel {
    package var replies = ReplyQueue()
    /// Whether the connection is in the list of those to flush at the end of the turn.
    package var isTouched = false
}

/// The reply queues of this node's clients.
package final class ClientTable {
    private let shard: ShardContext

    private var touched: [ConnectionID] = []
    private var channels: [ConnectionID: ReplyChannel] = [:]
    /// The time from a publish's arrival at this node to its acknowledgement, for each message.
    ///
    /// Pipelined publishes that share one ticket are all timed from the first one's arrival.
    package private(set) var publishLatency = LatencyHistogram()

    init(_ lower: TransportDependencies) {
        shard = lower.shard
    }

    /// Refuses a publish once its turn has come.
    package func refuse(_ connection: ConnectionID, _ code: LineErrorCode, _ text: String) {
        guard let slot = channels[connection]?.replies.add() else { return }
        complete(connection, slot, [.failed(code, text, count: 1)])
    }

    /// Reserves the reply slot of a publish that has just arrived.
    package func reservePublishReply(to connection: ConnectionID, byteCount: Int) -> UInt64 {
        channels[connection]?.replies.add(byteCount: byteCount, arrival: shard.now) ?? 0
    }

    /// Acknowledges a run of publishes that are stored with consecutive sequences.
    package func complete(_ connection: ConnectionID, _ slot: UInt64, storedFrom first: Sequence) {
        if let run = channels[connection]?.replies.complete(slot, .sequences(first: first)) {
            publishLatency.record(shard.now.since(run.arrival), count: run.count)
        }
        touch(connection)
    }

    package func complete(_ connection: ConnectionID, _ slot: UInt64, _ replies: [PublishReply]) {
        if let run = channels[connection]?.replies.complete(slot, .publishes(replies)) {
            let count = replies.reduce(0) { $0 + $1.acknowledgedCount }
            publishLatency.record(shard.now.since(run.arrival), count: count)
        }
        touch(connection)
    }

    package func complete(_ connection: ConnectionID, _ slot: UInt64, _ text: [UInt8]) {
        channels[connection]?.replies.complete(slot, .bytes(text))
        touch(connection)
    }

    /// Answers every request of a slot with the same failure.
    package func fail(
        _ connection: ConnectionID,
        _ slot: UInt64,
        _ code: LineErrorCode,
        _ text: String
    ) {
        guard let count = channels[connection]?.replies.count(of: slot), count > 0 else { return }
        complete(connection, slot, [.failed(code, text, count: count)])
    }

    package func touch(_ connection: ConnectionID) {
        guard let channel = channels[connection], !channel.isTouched else { return }
        channel.isTouched = true
        touched.append(connection)
    }

    package subscript(connection: ConnectionID) -> ReplyChannel? { channels[connection] }

    /// Adds a connection.
    package func open(_ connection: ConnectionID) -> ReplyChannel {
        let channel = ReplyChannel()
        channels[connection] = channel
        return channel
    }

    /// Removes a connection. Later replies to it are dropped.
    package func close(_ connection: ConnectionID) { channels[connection] = nil }

    /// Reserves the place of a request among the replies, and returns its ticket.
    package func reserveReply(for connection: ConnectionID) -> UInt64 {
        channels[connection]?.replies.add() ?? 0
    }

    /// Whether any connection needs a flush.
    package var hasTouched: Bool { !touched.isEmpty }

    /// Empties the list of connections to flush. The caller resets ``ReplyChannel/isTouched``.
    package func takeTouched() -> [ConnectionID] {
        defer { touched.removeAll(keepingCapacity: true) }
        return touched
    }

    /// Rotates the connections that are left over, so that a busy one cannot starve the others.
    package func rotateTouched() {
        if touched.count > 1 { touched.append(touched.removeFirst()) }
    }

    /// Whether any request is waiting for its reply.
    package var owesReplies: Bool { channels.values.contains { $0.replies.requestCount > 0 } }

    package var queueLimits: [QueueLimit] {
        let most = channels.values.lazy.map(\.replies.requestCount).max() ?? 0
        let limit = shard.limits.clients.requestsPerConnection + 1
        return [QueueLimit("requests of one connection", most, limit: limit)]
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
