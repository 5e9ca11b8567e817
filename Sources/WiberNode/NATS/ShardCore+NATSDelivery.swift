import WiberBase
import WiberSubject
import WiberWire

/// From a publish to those who want it.
extension ShardCore {
    /// Who wants a message.
    struct Routing {
        /// Whether a client gets it, here or on another node.
        var isHeard = false
        /// The oldest topic that captures its subject.
        var topic: GroupID?
        /// Whether a node that gets it can take no more for now.
        var hasMetFullLane = false
    }

    /// Gives a message to all clients who want it, here and elsewhere; `sender` is `nil` if it is the
    /// node's own.
    @discardableResult
    func route(_ message: NATSPublish, from sender: NATSClient?) -> Routing {
        let matches = nats.table.match(message.subject)
        var routing = Routing()
        var isRemote = false
        sharePayload(message, matches)
        defer { nats.sharedPayload = nil }
        for id in matches.plain {
            guard let subscription = nats[id] else { continue }
            switch subscription.target {
            case .client(let client, let sid):
                if deliver(message, id, subscription, client, sid, from: sender) {
                    routing.isHeard = true
                }
            case .node(let place):
                guard peers[place].openLane != nil else {
                    dropRouted(for: place)
                    continue
                }
                nats.routes[place].isPlain = true
                isRemote = true
            case .topic(let group): routing.topic = min(routing.topic ?? group, group)
            }
        }
        for queue in matches.queues {
            guard let id = nats.drawWorker(of: queue, for: sender, peers: peers, using: &random)
            else { continue }
            routing.isHeard = true
            if assign(message, to: id, in: queue, from: sender) { isRemote = true }
        }
        if isRemote {
            routing.isHeard = true
            routing.hasMetFullLane = send(message, from: sender)
        }
        return routing
    }

    /// Gives a message of another node's client to those of this node whom it is for.
    func deliver(_ routed: RoutedMessage) {
        let matches = nats.table.match(routed.message.subject)
        sharePayload(routed.message, matches)
        defer { nats.sharedPayload = nil }
        if routed.isPlain {
            for id in matches.plain {
                guard let subscription = nats[id],
                    case .client(let client, let sid) = subscription.target
                else { continue }
                _ = deliver(routed.message, id, subscription, client, sid, from: nil)
            }
        }
        var isRemote = false
        for name in routed.queues {
            // If the last worker here has just left, the message goes on to another node. It follows
            // the news that the worker left, so it does not come back.
            guard let queue = matches.queue(named: name),
                let id = queue.draw(using: &random, where: { nats.isReceiver($0, of: nil) })
                    ?? nats.drawWorker(of: queue, for: nil, peers: peers, using: &random)
            else { continue }
            if assign(routed.message, to: id, in: queue, from: nil) { isRemote = true }
        }
        if isRemote { send(routed.message, from: nil) }
    }

    /// Delivers to a local worker, or marks the worker's node in `nats.routes` and returns `true`.
    private func assign(
        _ message: NATSPublish,
        to id: SubscriptionID,
        in queue: QueueMatch,
        from sender: NATSClient?
    ) -> Bool {
        if let place = nats.peer(of: id) {
            nats.routes[place].queues.append(queue.name)
            return true
        }
        if let worker = nats[id], case .client(let client, let sid) = worker.target {
            _ = deliver(message, id, worker, client, sid, from: sender)
        }
        return false
    }

    private func deliver(
        _ message: NATSPublish,
        _ id: SubscriptionID,
        _ subscription: NATSSubscription,
        _ client: NATSClient,
        _ sid: [UInt8],
        from sender: NATSClient?
    ) -> Bool {
        guard client.accepts(from: sender) else { return false }
        write(message, sid, to: client)
        client.messagesOut &+= 1
        counters.natsMessagesOut &+= 1
        let length = message.payload.count + (message.headers?.count ?? 0)
        client.bytesOut &+= UInt64(length)
        counters.natsBytesOut &+= UInt64(length)
        nats.pendingBytes += length + 64
        nats.delivered(subscription, id)
        nats.touch(client)
        if client.unwritableSince != nil, let sender,
            clientMemory.beginsPause(for: client.session.account, at: time.now)
        {
            stall(sender)
        }
        guard client.output.count > limits.clients.pendingBytes / 4 * 3 else { return true }
        if limits.clients.isSlow(client) {
            disconnectSlow(client, .pendingBytes)
        } else if let sender, client.unwritableSince != nil || client.output.count > 48 << 20 {
            // For a moment, as nats-server does: who reads, but more slowly, can keep up.
            stall(sender)
            nextSweep = min(nextSweep, time.now + .milliseconds(10))
        }
        return true
    }

    private func write(_ message: NATSPublish, _ sid: [UInt8], to client: NATSClient) {
        if client.output.isEmpty { client.output.tail.reserveCapacity(client.outCapacity) }
        let hasHeaders = client.options.hasHeaders
        guard let payload = nats.sharedPayload else {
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

    /// A large payload that several clients of this node get is kept once.
    private func sharePayload(_ message: NATSPublish, _ matches: SubjectMatches) {
        guard message.payload.count >= SharedBytes.least else { return }
        let plain = matches.plain.lazy.filter { self.nats[$0]?.isOfClient == true }.prefix(2)
        guard plain.count + matches.queues.count > 1 else { return }
        nats.sharedPayload = SharedPayload(message.payload, memory: clientMemory)
    }

    /// A request that nobody hears is answered to the client that made it, if it listens.
    func answerNoResponders(
        _ reply: UnsafeRawBufferPointer,
        _ subject: UnsafeRawBufferPointer,
        _ client: NATSClient
    ) {
        for id in nats.table.match(reply).plain {
            guard let subscription = nats[id],
                case .client(let owner, let sid) = subscription.target, owner === client
            else { continue }
            NATSWriter.noResponders(
                reply: reply,
                sid: sid,
                subject: subject,
                into: &client.output.tail
            )
            nats.delivered(subscription, id)
            return
        }
    }

    // MARK: What goes out

    /// Sends what the turn has produced; a client that does not keep up gets it later.
    func flushNATS() {
        nats.pendingBytes = 0
        nats.turnBytes = NATSHub.turnBytesMax
        announceInfo()
        guard !nats.touched.isEmpty else { return }
        let touched = nats.touched
        nats.touched.removeAll(keepingCapacity: true)
        for client in touched {
            client.isTouched = false
            flush(client)
        }
    }

    private func flush(_ client: NATSClient) {
        guard !client.isClosing else { return }
        defer { client.charge(clientMemory, at: time.now) }
        if !client.output.isEmpty, client.unwritableSince == nil {
            client.lastSent = time.now
            counters.clientBytesSent += UInt64(client.output.count)
            let length = client.output.tail.count
            client.outCapacity = min(length + length / 8, 1 << 20)
            client.output.drain(to: client.connection, emit)
        } else if client.output.count > limits.clients.pendingBytes {
            return disconnectSlow(client, .pendingBytes)
        }
        client.output.compact()
        let isDone = client.output.isEmpty && client.acknowledgements.isEmpty && !client.isHeld
        if client.hasInputEnded, isDone { close(client, .clientClosed) }
    }

    func natsWritable(_ client: NATSClient, _ isWritable: Bool) {
        client.unwritableSince = isWritable ? nil : client.unwritableSince ?? time.now
        if isWritable { nats.touch(client) }
    }

    private func disconnectSlow(_ client: NATSClient, _ reason: CloseReason) {
        counters.slowReaders += 1
        let facts = [("client", client.label), ("pending_bytes", "\(client.output.count)")]
        trace(.warning, "slow consumer disconnected", facts)
        client.output.removeAll()
        close(client, reason)
    }

    // MARK: Time

    /// Clients that are gone without a word, and those that do not read.
    func sweepNATS() {
        for connection in nats.clients.keys.sorted(by: { $0.rawValue < $1.rawValue }) {
            guard let client = nats.clients[connection], !client.isClosing else { continue }
            if let since = client.unwritableSince, time.now.since(since) > limits.clients.slowReader
            {
                disconnectSlow(client, .writeDeadline)
            } else if client.nextPing <= time.now {
                ping(client)
            }
        }
    }

    private func ping(_ client: NATSClient) {
        let isFirst = client.nextPing == client.firstPing
        client.nextPing = time.now + limits.clients.pingInterval
        if !isFirst, time.now.since(client.lastHeard) < limits.clients.pingInterval {
            client.unanswered = 0
            return
        }
        guard client.unanswered < limits.clients.pingsMax else { return end(client, .stale) }
        client.unanswered += 1
        client.output.tail.appendLiteral("PING\r\n")
        client.pingSentAt = time.now
        nats.touch(client)
    }
}
