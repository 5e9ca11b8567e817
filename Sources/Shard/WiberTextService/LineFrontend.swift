import WiberBase
import WiberClientProtocols
import WiberCluster
import WiberFrontend
import WiberReplica
import WiberShardContext
import WiberTransport

/// Parses the input of text-protocol clients, and sends their replies in request order.
///
/// It also detects the protocol of a new connection, and passes NATS clients to their adapter.
final class LineFrontend {
    let shard: ShardContext
    let clients: ClientTable
    let groups: GroupTable
    let proxy: ReadProxy
    private let topicSync: TopicSync
    private let sessions: SessionTable
    let nats: any ClientAdapter
    let review: SubscriptionReview
    private let meter: SessionMeter
    let requests: LineRequests
    let subscriptions: TopicSubscriptions
    let history: HistoryResponder

    /// The inbox size at which reading pauses, in bytes; the longest line always fits.
    private var inboxMax: Int {
        let payload = max(shard.limits.clients.payloadBytes, MessageSize.standard)
        return payload + MessageSize.standard + 2 * LineLimits.controlLengthMax
    }

    init(
        _ lower: FrontendDependencies,
        _ frontend: Frontend,
        _ meter: SessionMeter,
        _ requests: LineRequests,
        _ review: SubscriptionReview,
        _ readers: (subscriptions: TopicSubscriptions, proxy: ReadProxy, history: HistoryResponder)
    ) {
        (subscriptions, proxy, history) = readers
        groups = lower.replicas.groups
        shard = lower.shard
        clients = lower.transport.clients
        topicSync = lower.cluster.topicSync
        (sessions, nats) = (frontend.sessions, frontend.routing.natsAdapter)
        self.review = review
        self.meter = meter
        self.requests = requests
    }

    // MARK: Input

    /// Handles bytes from a client that uses the text protocol, or whose protocol is still unknown.
    func receive(_ bytes: UnsafeRawBufferPointer, from session: Session) {
        let connection = session.connection
        session.lastHeard = shard.now
        clients.touch(connection)
        guard session.existingText?.isQuitting != true else { return }
        if session.isProxied { sessions.counters.proxiedBytesReceived += UInt64(bytes.count) }
        if session.adapter == nil {
            let input = session.inbox + Array(bytes)
            switch input.withUnsafeBytes(NATSScanner.isNATS) {
            case true?:
                nats.open(session)
                return input.withUnsafeBytes { nats.receive($0, from: session) }
            case false?: open(session)
            case nil:
                sessions[connection]?.inbox = input
                return
            }
        }
        defer {
            meter.charge(session)
            // A line does not announce its length.
            if session.inbox.count > MessageSize.large, session.isReading, sessions.large.areAllowed
            {
                sessions.large.expect(shard.limits.clients.payloadBytes, from: session)
            }
        }
        if session.inbox.isEmpty, session.isReading {
            let used = parse(connection, bytes)
            guard used < bytes.count else { return }
            sessions[connection]?.inbox.append(contentsOf: bytes[used...])
        } else {
            session.inbox.appendInput(bytes)
            parseInbox(connection)
        }
    }

    private func parseInbox(_ connection: ConnectionID) {
        guard var inbox = sessions[connection]?.inbox, !inbox.isEmpty,
            sessions[connection]?.isReading == true
        else { return }
        sessions[connection]?.inbox = []
        let used = inbox.withUnsafeBytes { parse(connection, $0) }
        if used > 0 { inbox = Array(inbox[used...]) }
        sessions[connection]?.inbox = inbox
        // Bound the input that accumulates behind a waiting request.
        if inbox.count > inboxMax { setReading(connection, false) }
    }

    /// Handles the complete lines in `bytes`, and returns the number of bytes consumed.
    private func parse(_ connection: ConnectionID, _ bytes: UnsafeRawBufferPointer) -> Int {
        guard let client = sessions[connection] else { return bytes.count }
        var (scanner, offset) = (client.text.scanner, 0)
        let (start, payloadMax) = (
            sessions.input.begin(), client.limits.payloadMax(within: shard.limits.clients)
        )
        defer { sessions.input.finish(client, since: start) }
        loop: while offset < bytes.count {
            let rest = UnsafeRawBufferPointer(rebasing: bytes[offset...])
            switch scanner.next(in: rest, payloadMax: payloadMax) {
            case .needMore: break loop
            case .skipped(let consumed): offset += consumed
            case .request(let request, let consumed):
                if mustWait(request, connection) { break loop }
                let isPublish = if case .publish = request { true } else { false }
                if sessions.input.yields(client, isPublish: isPublish, since: start) {
                    setReading(connection, false)
                    break loop
                }
                offset += consumed
                shard.work.charge(bytes: consumed + 2 * WorkMeter.step)
                requests.handle(request, connection)
            case .invalid(let error, let consumed):
                offset += consumed
                shard.work.charge(formatted: error.text.utf8.count)
                sessions.counters.badRequests += 1
                if error.code == .tooLong, client.limits.payloadBytes != nil {
                    shard.tenancy.noteRefusal(by: .payload, in: client.account)
                }
                sessions.reply(connection, error: error.code, error.text)
                // Any web page can make a browser send a POST, so its body must not run as
                // commands.
                if rest.starts(with: "POST ".utf8) { sessions[connection]?.text.isQuitting = true }
            }
            guard let session = sessions[connection], !session.text.isQuitting else {
                offset = bytes.count
                break
            }
            if sessions.isCongested(session) {
                setReading(connection, false)
                break
            }
        }
        sessions[connection]?.text.scanner = scanner
        return offset
    }

    /// Whether a request must wait before it starts.
    ///
    /// Reads wait until the connection's earlier requests are answered, so that a client sees its
    /// own publishes.
    private func mustWait(_ request: LineRequest, _ connection: ConnectionID) -> Bool {
        switch request {
        case .authenticate, .ping, .help, .connect: return false
        case .publish: return isHeld(connection)
        case .subscribe, .unsubscribe, .history, .topics, .stats, .statsOfMapped:
            return hasUnanswered(connection) || isHeld(connection)
        case .quit: return hasUnanswered(connection)
        }
    }

    private func hasUnanswered(_ connection: ConnectionID) -> Bool {
        sessions[connection].map { $0.channel.replies.requestCount > 0 } ?? false
    }

    /// Whether requests about topics must wait until this node knows the topics.
    ///
    /// Another node's read proxy does not wait, because it can ask a different replica.
    private func isHeld(_ connection: ConnectionID) -> Bool {
        topicSync.holdsRequests && sessions[connection]?.isProxied != true
    }

    private func setReading(_ connection: ConnectionID, _ isReading: Bool) {
        guard sessions[connection]?.isReading != isReading else { return }
        sessions[connection]?.isReading = isReading
        // A wait for the rate limit does not count against an incomplete line.
        if sessions[connection]?.share != nil { sessions[connection]?.lastHeard = shard.now }
        sessions.counters.readingPauses += isReading ? 0 : 1
        shard.emit(.setReading(connection, isReading))
    }

    // MARK: Output

    /// Sends the replies that are ready, and resumes reading if the client was held back.
    func flush(_ session: Session) {
        let connection = session.connection
        session.channel.replies.drain(into: &session.out)
        if session.channel.replies.requestCount == 0 { session.text.historyBytes = 0 }
        if !sessions.isCongested(session), !session.hasYielded, canResume(session) {
            setReading(connection, true)
            parseInbox(connection)
        }
        sendOutput(connection)
        meter.charge(session)
    }

    /// Whether a client that was paused, or whose request was waiting, can continue.
    private func canResume(_ session: Session) -> Bool {
        if session.channel.replies.requestCount == 0 {
            return !session.isReading || !session.inbox.isEmpty
        }
        return !session.isReading && session.inbox.count <= inboxMax
    }

    private func sendOutput(_ connection: ConnectionID) {
        guard let session = sessions[connection] else { return }
        guard !subscriptions.transit.holdsOutput(of: session) else { return }
        // Unless the client is congested or requests are held, leftover input is an incomplete
        // line. Otherwise it may contain complete requests that must still be answered.
        let hasNoWaitingRequests =
            session.inbox.isEmpty || !sessions.isCongested(session) && !topicSync.holdsRequests
        if !session.out.isEmpty {
            sessions.counters.clientBytesSent += UInt64(session.out.count)
            if session.isProxied { sessions.counters.proxiedBytesSent += UInt64(session.out.count) }
            shard.emit(.write(connection, session.out))
            session.out = []
        }
        let isDone =
            session.text.isQuitting
            || (session.text.hasInputEnded && session.isReading && hasNoWaitingRequests)
        if isDone, session.channel.replies.requestCount == 0 {
            shard.emit(.close(connection, reason: CloseReason.clientClosed.rawValue))
        }
    }

    // MARK: Timeouts

    /// Disconnects clients that do not read, and clients that never finish a line.
    func sweep() {
        for connection in sessions.connections {
            guard let session = sessions[connection] else { continue }
            if let since = session.unwritableSince,
                shard.now.since(since) > shard.limits.clients.slowReader
            {
                sessions.counters.countSlowConsumer(in: session.account)
                shard.trace(.warning, "slow reader disconnected", [("client", session.address)])
                shard.emit(.close(connection, reason: CloseReason.writeDeadline.rawValue))
                sessions[connection]?.unwritableSince = shard.now
            }
            if !session.inbox.isEmpty, session.isReading,
                shard.now.since(session.lastHeard) > shard.limits.clients.halfLine
            {
                shard.trace(
                    .info,
                    "incomplete request line timed out",
                    [("client", session.address)]
                )
                sessions.reply(
                    connection,
                    error: .lineTimeout,
                    "The line was not completed within 60 s. End each request with a newline."
                )
                sessions[connection]?.inbox = []
                sessions[connection]?.text.isQuitting = true
            }
        }
        proxy.sweep()
    }
}
