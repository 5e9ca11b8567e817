package import WiberBase
import WiberClientProtocols
import WiberShardContext

/// The operations of a connection to another server, whose codec is a ``ServerCodec``.
extension RoutedClient {
    /// Whether the input is paused.
    package var isHeld: Bool { client.isHeld }

    package var subscriptionCount: Int { client.subscriptions.count }

    /// Names the other server in the log.
    package func setName(_ name: String, version: String) {
        (client.options.name, client.options.version) = (name, version)
    }

    package func didReceivePong() { client.ping.didReceivePong(at: shard.now) }

    /// Whether one of the account's mappings applies to a subject.
    package func isMapped(_ subject: UnsafeRawBufferPointer) -> Bool {
        client.space.mapper.covers(subject)
    }

    /// Performs the other server's message; `target` is the subject of a consumer's delivery.
    package func publish(_ message: NATSPublish, by target: UnsafeRawBufferPointer?) throws(Refusal)
    {
        _ = try nats.publish(message, by: target, following: .init(start: nil, count: 0), client)
    }

    /// Adds, changes or removes the subscription for `weight` subscribers of the other server.
    ///
    /// - Returns: `false` if the connection would have too many subscriptions.
    package func setInterest(_ interest: Interest, weight: Int) -> Bool {
        guard let link = client.leaf, !isClosing else { return true }
        memoryChanged()
        if let id = client.subscriptions[interest.key] {
            if weight == 0 { router.hub.remove(id) } else { router.hub.setWeight(weight, of: id) }
        } else if weight > 0 {
            guard admit(subscriptionCount: subscriptionCount + 1) else { return false }
            _ = router.hub.add(.leaf(link), interest, from: link.origin, weight: weight)
        }
        return true
    }

    /// Pauses the input if a peer link is congested, because interest changes go to every node.
    package func pauseIfLinksAreFull() { router.stallIfLinksAreFull(client) }

    /// Appends to the output while the router is busy; ``memoryChanged()`` must follow later.
    package func writeQuietly(_ body: (inout [UInt8]) -> Void) { body(&client.output.tail) }
}
