import WiberAuth
import WiberBase
import WiberBroker
import WiberClientProtocols
import WiberCluster
import WiberReplica
import WiberShardContext
import WiberSubject
import WiberTransport

/// Parses and performs the operations of NATS clients.
final class NATSFrontend {
    let shard: ShardContext
    let clients: ClientTable
    let groups: GroupTable
    let topicSync: TopicSync
    let publisher: Publisher
    let sessions: SessionTable
    let router: NATSRouter
    let announcer: InfoAnnouncer

    /// The start of the acknowledgements of the topics that have recently sent one.
    var acknowledgementStarts: [GroupID: [UInt8]] = [:]

    /// The bytes that are copied to complete an operation; most operations are shorter.
    private static let joinedBytesMax = 4 << 10
    /// The length of a publish from which a copy costs more than a call of its own, in bytes.
    private static let largeMessageMin = 16 << 10
    /// The turn's output is limited to this many budgets, because the kernel's copies are fast.
    private static let outputBudgets = 4
    /// The number of pings in one piece of input that are answered even in a turn that is full.
    private static let urgentPingsMax = 8
    /// The cost of one write to a socket, in bytes of output.
    static let writeCost = 8 << 10

    /// When the output was last sent.
    private var flushedAt = Instant.zero

    init(
        _ lower: FrontendDependencies,
        _ sessions: SessionTable,
        _ router: NATSRouter,
        _ announcer: InfoAnnouncer
    ) {
        shard = lower.shard
        clients = lower.transport.clients
        groups = lower.replicas.groups
        topicSync = lower.cluster.topicSync
        publisher = lower.broker.publisher
        self.sessions = sessions
        self.router = router
        self.announcer = announcer
        router.intake.limitPending = { [unowned self] in if hasMuchPending($0) { hold($0) } }
    }

    // MARK: Connections

    /// Closes the connection, after an error message if nats-server would send one.
    private func fail(_ client: NATSClient, _ failure: NATSFailure) {
        if let text = failure.text { NATSWriter.error(text, into: &client.output.tail) }
        if failure == .stale { sessions.counters.staleConnections += 1 }
        if failure == .payload, client.session.limits.payloadBytes != nil {
            shard.tenancy.noteRefusal(by: .payload, in: client.space.name)
        }
        router.close(client, CloseReason(failure))
    }

    // MARK: Input

    /// Performs the complete operations in `bytes`, and buffers the rest.
    func receive(_ bytes: UnsafeRawBufferPointer, from client: NATSClient) {
        guard !client.isClosing else { return }
        client.lastHeard = shard.now
        if client.codec != nil { router.hub.touch(client) }
        // Most publishes get no output in this turn, so their client needs no flush.
        defer { if !client.output.isEmpty { router.hub.touch(client) } }
        if client.isHeld {
            client.inbox.appendInput(bytes)
        } else if client.inbox.isEmpty {
            let used = perform(bytes, client)
            if used < bytes.count { client.inbox.append(contentsOf: bytes[used...]) }
        } else {
            receiveRest(bytes, from: client)
        }
    }

    /// Stops reading and processing a client's input until ``release(_:)``.
    func hold(_ client: NATSClient) {
        guard !client.isHeld else { return }
        client.isHeld = true
        sessions.counters.readingPauses += 1
        if !client.isStalled { shard.emit(.setReading(client.connection, false)) }
    }

    /// Resumes processing the input of a held client, unless it must still wait.
    func release(_ client: NATSClient) {
        guard client.isHeld, !client.isClosing, !client.session.hasYielded, !topicSync.holdsRequests
        else { return }
        client.isHeld = false
        performInbox(client)
        guard !client.isHeld, !client.isStalled, !client.isClosing else { return }
        shard.emit(.setReading(client.connection, true))
    }

    /// Handles bytes that continue an incomplete operation.
    ///
    /// Only a prefix is copied to the inbox to complete the operation. The rest is parsed in place
    /// if possible.
    private func receiveRest(_ bytes: UnsafeRawBufferPointer, from client: NATSClient) {
        let missing = lengthOfLargeMessage(in: bytes, from: client)
        let joined = min(bytes.count, missing ?? Self.joinedBytesMax)
        client.inbox.appendInput(UnsafeRawBufferPointer(rebasing: bytes[..<joined]))
        performInbox(client)
        let left = client.inbox.count
        if client.isClosing || left > joined || client.isHeld {
            client.inbox.appendInput(UnsafeRawBufferPointer(rebasing: bytes[joined...]))
            if joined < bytes.count { performInbox(client) }
        } else {
            // The unprocessed input lies entirely within `bytes`.
            client.inbox = []
            let rest = UnsafeRawBufferPointer(rebasing: bytes[(joined - left)...])
            let used = perform(rest, client)
            if used < rest.count { client.inbox.append(contentsOf: rest[used...]) }
        }
    }

    /// Returns how many bytes the large message needs that `bytes` begin or continue, if there is one.
    func lengthOfLargeMessage(in bytes: UnsafeRawBufferPointer, from client: NATSClient) -> Int? {
        guard client.codec == nil else { return nil }
        let length =
            client.inbox.isEmpty
            ? NATSScanner.lengthOfPublish(in: bytes)
            : client.inbox.withUnsafeBytes(NATSScanner.lengthOfPublish)
        guard let length, length >= Self.largeMessageMin, length > client.inbox.count else {
            return nil
        }
        return length - client.inbox.count
    }

    private func performInbox(_ client: NATSClient) {
        let inbox = client.inbox
        client.inbox = []
        let used = inbox.withUnsafeBytes { perform($0, client) }
        client.inbox = used == 0 ? inbox : Array(inbox[used...])
    }

    /// Performs the complete operations in `bytes`, and returns the number of bytes consumed.
    private func perform(_ bytes: UnsafeRawBufferPointer, _ client: NATSClient) -> Int {
        var (offset, pingCount) = (0, 0)
        let (session, start) = (client.session, sessions.input.begin())
        defer { sessions.input.finish(session, since: start) }
        if let codec = client.codec { return codec.perform(bytes) }
        let payloadMax = session.limits.payloadMax(within: shard.limits.clients)
        let connectMax =
            client.hasConnected ? NATSLimits.controlLineMax : sessions.policy.greetingBytesMax
        while offset < bytes.count, !client.isClosing, !client.isHeld {
            let rest = UnsafeRawBufferPointer(rebasing: bytes[offset...])
            let hasHeaders = client.options.hasHeaders
            switch NATSScanner.next(
                in: rest,
                takesHeaders: hasHeaders,
                payloadMax: payloadMax,
                connectMax: connectMax
            ) {
            case .needMore: return offset
            case .operation(let operation, let consumed):
                let isPublish = if case .publish = operation { true } else { false }
                if topicSync.holdsRequests, isPublish {
                    // A topic that this node does not know yet may capture the subject.
                    hold(client)
                    return offset
                }
                if operation.isKeepAlive { pingCount += 1 }
                if !operation.isKeepAlive || pingCount > Self.urgentPingsMax,
                    sessions.input.yields(session, isPublish: isPublish, since: start)
                {
                    hold(client)
                    return offset
                }
                offset += consumed
                shard.work.charge(bytes: consumed + WorkMeter.step)
                offset += perform(operation, following: .init(rebasing: bytes[offset...]), client)
            case .failed(let failure): fail(client, failure)
            }
        }
        return client.isClosing ? bytes.count : offset
    }

    // MARK: Operations

    /// Performs an operation, and returns how many bytes of `following` it has consumed as well.
    private func perform(
        _ operation: NATSOperation,
        following: UnsafeRawBufferPointer,
        _ client: NATSClient
    ) -> Int {
        switch operation {
        case .publish(let publish): return self.publish(publish, following: following, client)
        case .subscribe(let request):
            subscribe(request, client)
            router.stallIfLinksAreFull(client)
        case .unsubscribe(let sid, let max):
            unsubscribe(Array(sid), max, client)
            sendOK(to: client)
            router.stallIfLinksAreFull(client)
        case .ping:
            client.output.tail.appendLiteral("PONG\r\n")
            // Never postpone the first PING to the client: it measures the round trip.
            if !client.ping.isFirst {
                client.ping.next = shard.now + pingInterval(of: client.session)
            }
            // Clients expect PONG as the first reply, so INFO updates may only follow it.
            client.ping.hasSentPong = true
            announcer.update(client)
        case .pong: client.ping.didReceivePong(at: shard.now)
        case .connect(let json):
            shard.work.charge(formatted: json.count)
            do throws(NATSFailure) {
                // Update a copy. An update in place would add an exclusivity check to each publish.
                var options = client.options
                let login = try options.update(json)
                guard client.session.identity?.accepts(repeated: login) != false else {
                    throw .authorization
                }
                client.options = options
                // A repeated CONNECT removes all subscriptions, as in nats-server 2.15.
                if client.hasConnected {
                    router.removeSubscriptions(client)
                } else {
                    router.system?.connected(client.session)
                }
                client.hasConnected = true
                sendOK(to: client)
                router.stallIfLinksAreFull(client)
            } catch {
                fail(client, error)
            }
        case .ignored: break
        }
        return 0
    }

    private func subscribe(_ request: NATSSubscribe, _ client: NATSClient) {
        let sid = Array(request.sid)
        // If the sid is in use, nats-server keeps the old subscription and reports no error.
        guard client.subscriptions[sid] == nil else { return sendOK(to: client) }
        guard admit(client.subscriptions.count + 1, for: client) else {
            return NATSWriter.error("maximum subscriptions exceeded", into: &client.output.tail)
        }
        let interest = Interest(
            subject: Array(request.subject),
            queue: request.queue.map { Array($0) },
            account: client.space.name
        )
        guard router.admit(interest, of: client) else { return }
        guard router.hub.add(.client(client, sid: sid), interest) != nil else {
            return NATSWriter.error("Invalid Subject", into: &client.output.tail)
        }
        sendOK(to: client)
    }

    /// Returns whether a client may have this many subscriptions.
    func admit(_ subscriptionCount: Int, for client: NATSClient) -> Bool {
        guard subscriptionCount <= client.session.limits.subscriptions ?? .max else {
            shard.tenancy.noteRefusal(by: .subscriptions, in: client.space.name)
            return false
        }
        return subscriptionCount <= shard.limits.clients.natsSubscriptionsPerConnection
    }

    private func unsubscribe(_ sid: [UInt8], _ max: UInt64, _ client: NATSClient) {
        guard let id = client.subscriptions[sid], let subscription = router.hub[id] else { return }
        if max == 0 || subscription.delivered >= max { return router.hub.remove(id) }
        subscription.max = max
    }

    /// Sends `+OK` if the client is in verbose mode.
    func sendOK(to client: NATSClient) {
        if client.options.isVerbose { client.output.tail.appendLiteral("+OK\r\n") }
    }

    // MARK: Output

    /// Sends the output of this turn.
    ///
    /// An unwritable client keeps its output until it is writable. If there is too much for one
    /// turn, or for the I/O threads, the remaining clients come first in the next one.
    func flush() {
        router.hub.pendingBytes = 0
        router.hub.pendingSharedBytes = 0
        announcer.announce()
        guard !router.hub.touched.isEmpty else { return }
        let touched = router.hub.touched
        router.hub.touched.removeAll(keepingCapacity: true)
        var budget =
            sessions.clientMemory.isTransitFull ? 0 : Self.outputBudgets * shard.work.budget
        for client in touched {
            let size = client.unwritableSince == nil ? client.output.count : 0
            // A short reply, such as PONG, does not wait for the messages of other clients.
            let isReply = client.lastHeard >= flushedAt && size < Self.writeCost
            client.isOutputPostponed = budget <= 0 && size > 0 && !isReply
            guard !client.isOutputPostponed else {
                router.hub.touched.append(client)
                client.charge(sessions.clientMemory, at: shard.now)
                continue
            }
            if size > 0 { budget -= size + Self.writeCost }
            client.isTouched = false
            flush(client, size: size)
        }
        flushedAt = shard.now
        let hadPostponedOutput = router.hub.hasPostponedOutput
        router.hub.hasPostponedOutput = router.hub.touched.contains { $0.isOutputPostponed }
        if hadPostponedOutput { router.resumeStalled() }
    }

    /// Sends a client's output, whose `size` is 0 if the socket is not writable.
    private func flush(_ client: NATSClient, size: Int) {
        guard !client.isClosing else { return }
        defer { client.charge(sessions.clientMemory, at: shard.now) }
        if size > 0 {
            client.lastSent = shard.now
            sessions.counters.clientBytesSent += UInt64(size)
            let length = client.output.tail.count
            // The writer asks for space for the longest possible control line.
            client.outputCapacity = min(length + length / 8 + 64, 1 << 20)
            client.output.drain(to: client.connection, shard.emit)
        } else if client.output.pendingCount > shard.limits.clients.pendingBytes {
            return router.disconnectSlow(client, .pendingBytes)
        } else {
            client.output.compact()
        }
        if client.unwritableSince == nil { client.codec?.didSendOutput() }
        guard client.hasInputEnded, !client.isHeld else { return }
        let isDone = client.output.isEmpty && client.acknowledgements.isEmpty
        if isDone { router.close(client, .clientClosed) }
    }

    // MARK: Timeouts

    /// Disconnects clients that have stopped reading, and pings those that are due.
    func sweep() {
        for connection in router.hub.clients.keys.sorted(by: { $0.rawValue < $1.rawValue }) {
            guard let client = router.hub.clients[connection], !client.isClosing else { continue }
            router.intake.batches.sweep(client)
            if let since = client.unwritableSince,
                shard.now.since(since) > shard.limits.clients.slowReader,
                !client.ping.isSending(at: shard.now)
            {
                router.disconnectSlow(client, .writeDeadline)
            } else if client.ping.next <= shard.now, client.codec == nil || client.leaf != nil {
                ping(client)
            }
        }
    }

    private func pingInterval(of session: Session) -> Instant.Span {
        let interval = shard.limits.clients.pingInterval(on: session.port)
        // Many clients depend on a leaf node connection, and its path often fails silently.
        return session.port.isLeaf ? min(interval, .seconds(20)) : interval
    }

    private func ping(_ client: NATSClient) {
        let (isFirst, interval) = (client.ping.isFirst, pingInterval(of: client.session))
        client.ping.next = shard.now + interval
        // The PONG of a throttled client would wait behind its publishes.
        let isThrottled = client.session.hasYielded && client.session.share != nil
        let isHeard = shard.now.since(client.lastHeard) < interval
        // The PINGs of another server wait behind its data, but it accepts any PONG.
        if client.leaf != nil, isHeard,
            client.ping.takeBusyInput(total: client.bytesIn &+ UInt64(client.inbox.count))
        {
            client.output.tail.appendLiteral("PONG\r\n")
            router.hub.touch(client)
        }
        if isThrottled || !isFirst && isHeard || client.ping.isSending(at: shard.now) {
            client.ping.unanswered = 0
            return
        }
        guard client.ping.unanswered < shard.limits.clients.pingsMax else {
            return fail(client, .stale)
        }
        client.output.tail.appendLiteral("PING\r\n")
        client.ping.didSendPing(at: shard.now)
        router.hub.touch(client)
    }
}

extension NATSOperation {
    /// Whether the operation only shows that the connection is alive, and costs almost nothing.
    fileprivate var isKeepAlive: Bool {
        switch self {
        case .ping, .pong: true
        case .publish, .subscribe, .unsubscribe, .connect, .ignored: false
        }
    }
}
