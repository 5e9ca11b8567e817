package import WiberBase
import WiberShard
import WiberSubject
import WiberTransport
import WiberWire

/// Delivers core NATS messages to subscribers on this node and on others.
package final class NATSRouter {
    let shard: ShardContext
    let peers: PeerTable
    let links: PeerTransport
    let clients: ClientTable
    let sessions: SessionTable

    /// The NATS clients and all subscriptions.
    var hub: NATSHub

    /// The outcome of routing a message.
    struct Routing {
        /// Whether a client receives the message, on this node or on another.
        var hasReceiver = false
        /// The oldest topic that captures the subject.
        var topic: GroupID?
        /// Whether the message was routed to a congested peer link.
        var hitCongestedLink = false
    }

    init(_ lower: FrontendDependencies, _ sessions: SessionTable, seed: UInt64) {
        shard = lower.shard
        peers = lower.transport.peers
        links = lower.transport.links
        clients = lower.transport.clients
        self.sessions = sessions
        hub = NATSHub(seed: seed, isAlone: shard.ownAddress?.rpcPort == nil)
    }

    // MARK: Routing

    /// Delivers a message to all matching subscribers, on this node and on others.
    ///
    /// `sender` is `nil` if no NATS client published the message. A consumer's message is routed
    /// by a `target`, and its subscribers see the stored subject.
    @discardableResult
    func route(
        _ message: NATSPublish,
        by target: UnsafeRawBufferPointer? = nil,
        from sender: NATSClient?
    ) -> Routing {
        let subject = target ?? message.subject
        let matches = hub.table.match(subject)
        var routing = Routing()
        var isRemote = false
        sharePayload(message, matches)
        defer { hub.sharedPayload = nil }
        for id in matches.plain {
            guard let subscription = hub[id] else { continue }
            switch subscription.target {
            case .client(let client, let sid):
                if deliver(message, by: subject, id, subscription, client, sid, from: sender) {
                    routing.hasReceiver = true
                }
            case .node(let peerIndex):
                guard peers[peerIndex].openLink != nil else {
                    dropRouted(for: peerIndex)
                    continue
                }
                hub.routes[peerIndex].isPlain = true
                isRemote = true
            case .topic(let group): routing.topic = min(routing.topic ?? group, group)
            }
        }
        for queue in matches.queues {
            guard
                let id = hub.drawWorker(
                    of: queue,
                    for: subject,
                    from: sender,
                    peers: peers,
                    using: &shard.random
                )
            else { continue }
            routing.hasReceiver = true
            if assign(message, by: subject, to: id, in: queue, from: sender) { isRemote = true }
        }
        if isRemote {
            routing.hasReceiver = true
            routing.hitCongestedLink = send(message, by: target, from: sender)
        }
        return routing
    }

    /// Delivers a message from another node to the local subscribers that it is addressed to.
    func deliver(_ routed: RoutedMessage) {
        let subject = routed.target ?? routed.message.subject
        let matches = hub.table.match(subject)
        sharePayload(routed.message, matches)
        defer { hub.sharedPayload = nil }
        if routed.isPlain {
            for id in matches.plain {
                guard let subscription = hub[id],
                    case .client(let client, let sid) = subscription.target
                else { continue }
                _ = deliver(routed.message, by: subject, id, subscription, client, sid, from: nil)
            }
        }
        var isRemote = false
        for name in routed.queues {
            guard let queue = matches.queue(named: name) else { continue }
            var id = queue.draw(using: &shard.random) { hub.isReceiver($0, of: subject, from: nil) }
            // If the last local worker has just left, forward the message to another node. That
            // node learns of the worker's departure first, so it will not send the message back.
            // It would if a worker remains that is only denied this subject.
            if id == nil, !queue.members.contains(where: { hub.isReceiver($0, of: nil, from: nil) })
            {
                id = hub.drawWorker(
                    of: queue,
                    for: subject,
                    from: nil,
                    peers: peers,
                    using: &shard.random
                )
            }
            if let id, assign(routed.message, by: subject, to: id, in: queue, from: nil) {
                isRemote = true
            }
        }
        if isRemote { send(routed.message, by: routed.target, from: nil) }
    }

    /// Delivers a text-protocol publish to the matching NATS subscribers.
    func routeTextPublish(_ publish: PublishRequest, _ connection: ConnectionID) {
        guard hub.subscriberCount > 0 else { return }
        let message = NATSPublish(subject: publish.topic, payload: publish.payload)
        if route(message, from: nil).hitCongestedLink { stall(connection) }
    }

    /// Sends the "no responders" status to a requester, if it subscribes to its reply subject.
    func answerNoResponders(
        _ reply: UnsafeRawBufferPointer,
        _ subject: UnsafeRawBufferPointer,
        _ client: NATSClient
    ) {
        guard let id = subscription(of: client, to: reply), let subscription = hub[id],
            case .client(_, let sid) = subscription.target
        else { return }
        NATSWriter.noResponders(reply: reply, sid: sid, subject: subject, into: &client.output.tail)
        hub.delivered(subscription, id)
    }

    /// Returns the first of a client's plain subscriptions that matches `subject`.
    func subscription(of client: NATSClient, to subject: UnsafeRawBufferPointer) -> SubscriptionID?
    {
        hub.table.match(subject).plain.first { id in
            if case .client(let owner, _)? = hub[id]?.target { owner === client } else { false }
        }
    }

    /// Delivers to a local worker, or marks the worker's node in `hub.routes` and returns `true`.
    private func assign(
        _ message: NATSPublish,
        by subject: UnsafeRawBufferPointer,
        to id: SubscriptionID,
        in queue: QueueMatch,
        from sender: NATSClient?
    ) -> Bool {
        if let peerIndex = hub.peer(of: id) {
            hub.routes[peerIndex].queues.append(queue.name)
            return true
        }
        if let worker = hub[id], case .client(let client, let sid) = worker.target {
            _ = deliver(message, by: subject, id, worker, client, sid, from: sender)
        }
        return false
    }

    private func deliver(
        _ message: NATSPublish,
        by subject: UnsafeRawBufferPointer,
        _ id: SubscriptionID,
        _ subscription: NATSSubscription,
        _ client: NATSClient,
        _ sid: [UInt8],
        from sender: NATSClient?
    ) -> Bool {
        guard client.accepts(from: sender) else { return false }
        if let permit = client.session.permit,
            !admit(message, by: subject, to: id, of: client, permit)
        {
            return false
        }
        write(message, sid, to: client)
        didWrite(1, bytes: message.payload.count + (message.headers?.count ?? 0), to: client)
        hub.delivered(subscription, id)
        if client.unwritableSince != nil, let sender,
            sessions.clientMemory.beginsPause(for: client.session.account, at: shard.now)
        {
            stall(sender)
        }
        guard client.output.count > shard.limits.clients.pendingBytes / 4 * 3 else { return true }
        if client.isSlow(shard.limits.clients) {
            disconnectSlow(client, .pendingBytes)
        } else if let sender, client.unwritableSince != nil || client.output.count > 48 << 20 {
            // Pause the publisher briefly, as nats-server does, so that a slower reader can keep
            // up.
            stall(sender)
            shard.requestSweep(by: shard.now + .milliseconds(10))
        }
        return true
    }

    /// Counts messages in a client's output; `bytes` is the size of their headers and payloads.
    func didWrite(_ count: Int, bytes: Int, to client: NATSClient) {
        client.messagesOut &+= UInt64(count)
        sessions.counters.natsMessagesOut &+= UInt64(count)
        client.bytesOut &+= UInt64(bytes)
        sessions.counters.natsBytesOut &+= UInt64(bytes)
        hub.pendingBytes += bytes + 64 * count
        if !client.isTouched { hub.touch(client) }
    }

    private func write(_ message: NATSPublish, _ sid: [UInt8], to client: NATSClient) {
        if client.output.isEmpty { client.output.tail.reserveCapacity(client.outputCapacity) }
        let hasHeaders = client.options.hasHeaders
        guard let payload = hub.sharedPayload else {
            NATSWriter.message(
                message,
                sid: sid,
                hasHeaders: hasHeaders,
                into: &client.output.tail
            )
            return
        }
        NATSWriter.head(message, sid: sid, hasHeaders: hasHeaders, into: &client.output.tail)
        client.output.append(payload)
        client.output.tail.appendLiteral("\r\n")
    }

    /// Keeps a single copy of a large payload if several clients may receive it.
    private func sharePayload(_ message: NATSPublish, _ matches: SubjectMatches) {
        guard message.payload.count >= SharedBytes.lengthMin else { return }
        let plain = matches.plain.lazy.filter { self.hub[$0]?.isOfClient == true }.prefix(2)
        guard plain.count + matches.queues.count > 1 else { return }
        hub.sharedPayload = SharedPayload(message.payload, memory: sessions.clientMemory)
    }

    // MARK: Closing clients

    /// Sends a client's remaining output, and closes its connection.
    func close(_ client: NATSClient, _ reason: CloseReason) {
        guard !client.isClosing else { return }
        client.isClosing = true
        client.closeReason = reason
        shard.trace(
            .debug,
            "nats client disconnected",
            [("client", client.label), ("reason", reason.rawValue)]
        )
        removeSubscriptions(client)
        client.inbox = []
        client.output.drain(to: client.connection, shard.emit)
        client.charge(sessions.clientMemory, at: shard.now)
        shard.emit(.close(client.connection, reason: reason.rawValue))
    }

    /// Discards a slow consumer's output, and closes its connection.
    func disconnectSlow(_ client: NATSClient, _ reason: CloseReason) {
        sessions.counters.slowConsumers += 1
        let metadata = [("client", client.label), ("pending_bytes", "\(client.output.count)")]
        shard.trace(.warning, "slow consumer disconnected", metadata)
        client.output.removeAll()
        close(client, reason)
    }

    /// Removes a client's subscriptions, over several turns if it is closing and has many.
    func removeSubscriptions(_ client: NATSClient) {
        if client.isClosing, client.subscriptions.count > NATSHub.removalBatchSize {
            return hub.removeStaleLater()
        }
        // Remove the highest IDs first, so that the table's lists need not shift their elements.
        for id in client.subscriptions.values.sorted(by: >) { hub.remove(id) }
    }

    // MARK: Topics

    /// Makes a topic capture the messages that are published to `subjects`.
    package func capture(_ group: GroupID, _ subjects: [String]) {
        let ids = subjects.compactMap { subject in
            hub.add(.topic(group), Interest(subject: Array(subject.utf8), queue: nil))
        }
        hub.subscriptionsOfTopic[group] = ids
    }

    /// Stops a topic from capturing messages.
    package func endCapture(_ group: GroupID) {
        for id in hub.subscriptionsOfTopic.removeValue(forKey: group) ?? [] { hub.remove(id) }
    }

    // MARK: Metrics

    var metrics: [Metric] {
        [
            .gauge("wiber_nats_connections", "Open NATS client connections.", hub.clients.count),
            .gauge(
                "wiber_nats_subscriptions",
                "NATS subscriptions, including those registered by other nodes.",
                hub.subscriberCount
            ),
            .counter(
                "wiber_nats_messages_received_total",
                "Messages received from NATS clients.",
                sessions.counters.natsMessagesIn
            ),
            .counter(
                "wiber_nats_bytes_received_total",
                "Message bytes received from NATS clients.",
                sessions.counters.natsBytesIn
            ),
            .counter(
                "wiber_nats_messages_sent_total",
                "Messages sent to NATS clients.",
                sessions.counters.natsMessagesOut
            ),
            .counter(
                "wiber_nats_bytes_sent_total",
                "Message bytes sent to NATS clients.",
                sessions.counters.natsBytesOut
            ),
            .counter(
                "wiber_nats_messages_routed_total",
                "Core NATS messages routed to other nodes.",
                sessions.counters.natsRouted
            ),
            .counter(
                "wiber_nats_messages_unrouted_total",
                "Core NATS messages dropped because the destination node was unreachable or frozen.",
                sessions.counters.natsRoutedDropped
            ),
            .counter(
                "wiber_nats_match_hits_total",
                "Subject match cache hits.",
                hub.table.cacheHits
            ),
            .counter(
                "wiber_nats_match_misses_total",
                "Subject match cache misses.",
                hub.table.cacheMisses
            ),
        ]
    }
}
