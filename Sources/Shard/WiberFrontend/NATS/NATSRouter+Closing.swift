import WiberClientProtocols
import WiberShardContext

/// Closes the connections of clients.
extension NATSRouter {
    func close(_ client: NATSClient, _ reason: CloseReason) { close(client, CloseNotice(reason)) }

    /// Sends a client's remaining output and the notice, and closes its connection.
    func close(_ client: NATSClient, _ notice: CloseNotice) {
        guard !client.isClosing else { return }
        let reason = notice.reason
        if reason == .clientMemory { client.output.removeAll() }
        if let codec = client.codec {
            codec.end(notice, into: &client.output.tail)
        } else if let title = notice.title {
            NATSWriter.error(title, into: &client.output.tail)
        }
        client.isClosing = true
        client.closeReason = reason
        shard.trace(
            .debug,
            "nats client disconnected",
            [("client", client.label), ("reason", reason.rawValue)]
        )
        hub.endAbandoned(of: client)
        client.inbox = []
        client.output.drain(to: client.connection, shard.emit)
        client.charge(sessions.clientMemory, at: shard.now)
        shard.emit(.close(client.connection, reason: reason.rawValue))
    }

    /// Discards a slow consumer's output, and closes its connection.
    func disconnectSlow(_ client: NATSClient, _ reason: CloseReason) {
        sessions.counters.countSlowConsumer(in: client.space.name)
        let metadata = [("client", client.label), ("pending_bytes", "\(client.output.count)")]
        shard.trace(.warning, "slow consumer disconnected", metadata)
        client.output.removeAll()
        close(client, reason)
    }

    /// Ends all subscriptions of a client that stays connected.
    func removeSubscriptions(_ client: NATSClient) {
        let ids = Array(client.subscriptions.values)
        client.subscriptions = [:]
        hub.end(ids)
    }
}
