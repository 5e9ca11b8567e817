package import WiberBase
import WiberClientProtocols
import WiberPeerProtocol
import WiberShardContext
import WiberSubject
import WiberTransport

/// Delivers core NATS messages to subscribers on this node and on others.
package final class NATSRouter {
    let shard: ShardContext
    let peers: PeerTable
    let links: PeerTransport
    let clients: ClientTable
    let sessions: SessionTable

    /// The NATS clients and all subscriptions.
    var hub: NATSHub
    let postponed: PostponedMessages

    /// The steps up to which a message of this node is sent even in a turn that is full.
    private static let narrowSteps = 64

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
        hub = NATSHub(seed: seed, isAlone: shard.ownAddress?.rpcPort == nil, work: shard.work)
        postponed = PostponedMessages(shard, sessions.clientMemory)
    }

    // MARK: Routing

    /// Whether a message of this node that is routed by `target` must wait for a later turn.
    func mustPostpone(_ target: UnsafeRawBufferPointer) -> Bool {
        guard shard.work.isExhausted || !postponed.isEmpty else { return false }
        return postponed.contains(target) || !hub.table.isNarrow(target, most: Self.narrowSteps)
    }

    /// Routes a message of this node, unless it is postponed.
    ///
    /// `storedHops` is the count of republishes if a topic may store the message, and else `nil`.
    @discardableResult
    func routeOwn(
        _ message: NATSPublish,
        by target: UnsafeRawBufferPointer? = nil,
        storedHops: UInt8? = nil
    ) -> Routing {
        guard mustPostpone(target ?? message.subject) else {
            return route(message, by: target, from: nil)
        }
        postponed.append(message, by: target ?? message.subject, storedHops: storedHops)
        return Routing()
    }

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
        let matches = hub.match(subject)
        var routing = Routing()
        var isRemote = false
        var fanOut = fanOut(message, by: subject, matches)
        for id in matches.plain {
            guard let subscription = hub[id] else { continue }
            switch subscription.target {
            case .client(let client, let sid):
                if deliver(&fanOut, id, subscription, client, sid, from: sender) {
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
            if assign(&fanOut, to: id, in: queue, from: sender) { isRemote = true }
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
        let matches = hub.match(subject)
        var fanOut = fanOut(routed.message, by: subject, matches)
        if routed.isPlain {
            for id in matches.plain {
                guard let subscription = hub[id],
                    case .client(let client, let sid) = subscription.target
                else { continue }
                _ = deliver(&fanOut, id, subscription, client, sid, from: nil)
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
            if let id, assign(&fanOut, to: id, in: queue, from: nil) {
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
        hub.match(subject).plain.first { id in
            if case .client(let owner, _)? = hub[id]?.target { owner === client } else { false }
        }
    }

    /// Delivers to a local worker, or marks the worker's node in `hub.routes` and returns `true`.
    private func assign(
        _ fanOut: inout FanOut,
        to id: SubscriptionID,
        in queue: QueueMatch,
        from sender: NATSClient?
    ) -> Bool {
        if let peerIndex = hub.peer(of: id) {
            hub.routes[peerIndex].queues.append(queue.name)
            return true
        }
        if let worker = hub[id], case .client(let client, let sid) = worker.target {
            _ = deliver(&fanOut, id, worker, client, sid, from: sender)
        }
        return false
    }

    private func deliver(
        _ fanOut: inout FanOut,
        _ id: SubscriptionID,
        _ subscription: NATSSubscription,
        _ client: NATSClient,
        _ sid: [UInt8],
        from sender: NATSClient?
    ) -> Bool {
        guard client.accepts(from: sender) else { return false }
        if let permit = client.session.permit, !admit(&fanOut, to: id, of: client, permit) {
            limitCopies(for: client)
            return false
        }
        write(fanOut, sid, to: client)
        hub.delivered(subscription, id)
        limitCopies(for: client)
        if client.isOutputPostponed, let sender { stall(sender) }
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
    ///
    /// The match has been charged to the turn. `copied` is the number of bytes that were copied.
    func didWrite(_ count: Int, bytes: Int, copied: Int, to client: NATSClient) {
        client.messagesOut &+= UInt64(count)
        sessions.counters.natsMessagesOut &+= UInt64(count)
        client.bytesOut &+= UInt64(bytes)
        sessions.counters.natsBytesOut &+= UInt64(bytes)
        hub.pendingBytes += max(copied, bytes + 64 * count)
        shard.work.charge(bytes: copied)
        if !client.isTouched { hub.touch(client) }
    }

    private func write(_ fanOut: FanOut, _ sid: [UInt8], to client: NATSClient) {
        if client.output.isEmpty { client.output.tail.reserveCapacity(client.outputCapacity) }
        let before = client.output.ownBytes
        fanOut.write(sid: sid, hasHeaders: client.options.hasHeaders, into: &client.output)
        didWrite(1, bytes: fanOut.byteCount, copied: client.output.ownBytes - before, to: client)
    }

    private func fanOut(
        _ message: NATSPublish,
        by target: UnsafeRawBufferPointer,
        _ matches: SubjectMatches
    ) -> FanOut {
        var fanOut = FanOut(message, by: target)
        guard fanOut.mayShare else { return fanOut }
        let receivers = matches.plain.count { hub[$0]?.isOfClient == true } + matches.queues.count
        fanOut.share(among: receivers, budget: shard.work.budget, sessions.clientMemory)
        return fanOut
    }

    /// Enforces `client_memory` in the middle of a turn, because one message can exceed it.
    private func limitCopies(for client: NATSClient) {
        guard hub.pendingBytes > shard.work.budget else { return }
        let memory = sessions.clientMemory
        client.charge(memory, at: shard.now)
        guard memory.shedsAtOnce(client.session.account, among: sessions.count) else { return }
        for event in memory.report([client.session], label: { _ in client.label }) {
            shard.emit(.trace(event))
        }
        if client.shed() { close(client, .clientMemory) }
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

    /// Ends all subscriptions of a client.
    func removeSubscriptions(_ client: NATSClient) {
        let ids = Array(client.subscriptions.values)
        client.subscriptions = [:]
        hub.end(ids)
    }

    // MARK: Topics

    /// Makes a topic capture the messages that are published to `subjects`.
    package func capture(_ group: GroupID, _ subjects: [ByteString]) {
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
                "Core NATS messages dropped because the destination node was unreachable or overloaded.",
                sessions.counters.natsRoutedDropped
            ),
            .counter(
                "wiber_nats_replies_dropped_total",
                "Messages of this node dropped because their subscribers could not be served in time.",
                postponed.droppedCount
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
