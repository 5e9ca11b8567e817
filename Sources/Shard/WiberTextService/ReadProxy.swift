import WiberBase
import WiberClientProtocols
import WiberFrontend
import WiberReplica
import WiberShardContext
import WiberTime
import WiberTransport

/// Serves reads through another node when this node has no usable replica.
///
/// Each read opens its own tunnel to a node that has one, sends a request in the text protocol, and
/// forwards the replies to the client. If that node fails, the read moves to the next replica. A
/// subscription resumes there after its last message.
package final class ReadProxy {
    private let shard: ShardContext
    private let peers: PeerTable
    private let tunnels: PeerTunnels
    private let clients: ClientTable
    private let groups: GroupTable
    private let sessions: SessionTable
    private let subscriptions: TopicSubscriptions

    private static let silenceText =
        "No replica of this topic is responding. Try again when more nodes are up."

    /// The reads that have a tunnel to a replica.
    private(set) var reads = ProxiedReadTable()
    /// The reads that wait for ``retry()`` to ask a replica.
    private var waitingReads: [ProxiedRead] = []

    init(
        _ lower: FrontendDependencies,
        _ sessions: SessionTable,
        _ subscriptions: TopicSubscriptions
    ) {
        shard = lower.shard
        peers = lower.transport.peers
        tunnels = lower.transport.tunnels
        clients = lower.transport.clients
        groups = lower.replicas.groups
        self.sessions = sessions
        self.subscriptions = subscriptions
    }

    // MARK: Starting and ending reads

    /// Forwards a client's request to a replica.
    ///
    /// The reply completes `ticket`. If that is `nil`, the reply follows those to all earlier
    /// requests.
    func forward(
        _ purpose: ProxiedRead.Purpose,
        _ slot: GroupSlot,
        for session: ConnectionID,
        at ticket: UInt64? = nil
    ) {
        let ticket = ticket ?? clients.reserveReply(for: session)
        // Never forward for another node's proxy: two nodes could pass a request back and forth
        // forever. That proxy tries the next replica itself.
        guard sessions[session]?.isProxied != true, !groups[slot].isLost else {
            let code = groups[slot].isLost ? ErrorCode.lost : .noLeader
            return clients.fail(session, ticket, code, groups.unreadableText(slot))
        }
        guard let count = sessions[session]?.text.subscriptions.count,
            reads.count(of: session) + count < shard.limits.clients.subscriptionsPerConnection
        else {
            let text =
                "This connection has too many subscriptions and requests in progress. Wait"
                + " for replies, or UNSUB a topic."
            return clients.fail(session, ticket, .limit, text)
        }
        guard sessions.count + reads.count < shard.limits.clients.connections else {
            let text =
                "This node has too many connections to forward the request. Connect to a"
                + " node that has a replica of the topic, or raise max_connections and `ulimit -n`."
            return clients.fail(session, ticket, .limit, text)
        }
        let group = groups[slot]
        let leader = group.leader.flatMap { leader in
            group.replicas.firstIndex { $0.node == leader }
        }
        askReplica(
            ProxiedRead(
                session: session,
                group: group.id,
                ticket: ticket,
                purpose: purpose,
                replica: leader ?? 0,
                since: shard.now,
                lastHeard: shard.now
            )
        )
    }

    /// Continues a subscription through another node, after this node has already confirmed it.
    func resumeSubscription(
        _ slot: GroupSlot,
        _ options: SubscribeOptions,
        for session: ConnectionID
    ) {
        guard sessions[session]?.isProxied != true, !groups[slot].isLost,
            sessions.count + reads.count < shard.limits.clients.connections
        else {
            return shard.emit(.close(session, reason: "the topic is served by another node"))
        }
        askReplica(
            ProxiedRead(
                session: session,
                group: groups[slot].id,
                ticket: 0,
                purpose: .subscription(options),
                replica: 0,
                isAnswered: true,
                since: shard.now,
                lastHeard: shard.now
            )
        )
    }

    /// Cancels a client's proxied reads of one topic, or of all topics if `group` is `nil`.
    ///
    /// - Returns: Whether there were any.
    @discardableResult
    func cancelReads(of session: ConnectionID, topic group: GroupID?) -> Bool {
        func matches(_ read: ProxiedRead) -> Bool {
            read.session == session && (group == nil || read.group == group)
        }
        let ended = reads.connections(of: session).filter { reads[$0].map(matches) ?? false }
        for connection in ended {
            reads[connection] = nil
            shard.emit(
                .close(connection, reason: "the client no longer needs the proxy connection")
            )
        }
        let waiting = waitingReads.count
        waitingReads.removeAll(where: matches)
        return !ended.isEmpty || waiting > waitingReads.count
    }

    /// Ends the proxied reads of a deleted topic.
    ///
    /// Unanswered requests fail with `text`.
    func topicDeleted(_ group: GroupID, named name: ByteString, _ text: String) {
        let ended = reads.all.filter { $0.value.group == group }
            .sorted { $0.key.rawValue < $1.key.rawValue }
        for (connection, _) in ended {
            reads[connection] = nil
            shard.emit(.close(connection, reason: "the topic was deleted"))
        }
        let waiting = waitingReads.filter { $0.group == group }
        waitingReads.removeAll { $0.group == group }
        for read in ended.map(\.value) + waiting {
            if read.isAnswered {
                subscriptions.announceEnd(of: name, to: read.session)
            } else {
                clients.fail(read.session, read.ticket, .noTopic, text)
            }
        }
    }

    // MARK: Tunnels to replicas

    /// Whether a connection leads to a replica on behalf of a client.
    func owns(_ connection: ConnectionID) -> Bool { reads[connection] != nil }

    /// Pauses or resumes reading from all replicas that serve a client.
    func setReading(_ isReading: Bool, for client: ConnectionID) {
        for connection in reads.connections(of: client) {
            reads[connection]?.lastHeard = shard.now
            shard.emit(.setReading(connection, isReading))
        }
    }

    /// Handles the loss or failure of a connection to a replica.
    ///
    /// The read is retried on the next replica. It fails if it is still unanswered and out of
    /// attempts or time.
    func connectionEnded(_ connection: ConnectionID) {
        guard var read = reads[connection] else { return }
        reads[connection] = nil
        guard sessions[read.session] != nil else { return }
        read.inbox = []
        read.lateLine = []
        read.replica += 1
        read.attempts += 1
        read.failures += 1
        if case .subscription = read.purpose, read.isAnswered {
            read.attempts = 1
            read.nextAttempt = shard.now + backoff(of: read)
        } else if read.attempts > 6 || shard.now.since(read.since) > peers.leaderWait {
            return fail(read, Self.silenceText)
        }
        waitingReads.append(read)
    }

    /// Whether a read waits for ``retry()``.
    package var hasRetries: Bool { !waitingReads.isEmpty }

    /// Asks a replica for each waiting read that is due.
    package func retry() {
        let waiting = waitingReads
        waitingReads.removeAll()
        for read in waiting where sessions[read.session] != nil {
            // Unanswered requests are exempt from the connection limit, because they time out.
            let isFull =
                read.isAnswered
                && sessions.count + reads.count >= shard.limits.clients.connections
            let isDue = read.nextAttempt <= shard.now && !isFull
            if isDue { askReplica(read) } else { waitingReads.append(read) }
        }
    }

    /// Detects replicas that are silent although their connection is open, as when a process hangs.
    func sweep() {
        for connection in reads.all.keys.sorted(by: { $0.rawValue < $1.rawValue }) {
            guard let read = reads[connection] else { continue }
            guard sessions[read.session]?.unwritableSince == nil else {
                reads[connection]?.lastHeard = shard.now  // This node has paused reading.
                continue
            }
            let silence = shard.now.since(read.lastHeard)
            let (isConfirmed, isUp) = (tunnels.isConfirmed(connection), peers.isUp(read.node))
            // An archive may take long to answer a request.
            let mayBeBusy = isConfirmed && !read.isAnswered && isUp
            // Leave time for another replica if the node failed just before it was asked.
            let isGone = !isConfirmed && !isUp && shard.now.since(read.since) < peers.leaderWait
            if isGone || shard.now > read.lastHeard + peers.leaderWait + .seconds(1) && !mayBeBusy {
                shard.emit(.close(connection, reason: "the proxied request timed out"))
                connectionEnded(connection)
            } else if silence > .seconds(1), read.isAnswered, !read.isPinged {
                reads[connection]?.isPinged = true
                shard.emit(.write(connection, Array("PING\r\n".utf8)))
            }
        }
    }

    private func askReplica(_ read: ProxiedRead) {
        guard let slot = groups.slotOfGroup[read.group], !groups[slot].replicas.isEmpty else {
            return fail(read, "The topic has no replica. Try again in a moment.")
        }
        let replicas = groups[slot].replicas
        // Skip this node's own replica, which is not a peer and may be under repair.
        let others = replicas.indices.map { (read.replica + $0) % replicas.count }
            .filter { peers.index(of: replicas[$0]) != nil }
        guard !others.isEmpty else { return serveLocally(read, slot) }
        let linked = others.filter { tunnels.canReach(replicas[$0]) }
        guard let replica = linked.first(where: { peers.isUp(replicas[$0]) }) ?? linked.first else {
            return postpone(read, orFailWith: Self.silenceText)
        }
        var read = read
        (read.replica, read.node) = (replica, replicas[replica].node)
        (read.lastHeard, read.isPinged) = (shard.now, false)
        let connection = tunnels.open(to: read.node)
        reads[connection] = read
        var account = groups[slot].account
        if Mutant.relayAccountLost.isOn { account = .global }
        if !account.isGlobal {
            shard.emit(.write(connection, Array("AUTH \(account) relay\r\n".utf8)))
        }
        sendRequest(read, connection)
        // The host reports writability only when it changes.
        if sessions[read.session]?.unwritableSince != nil {
            shard.emit(.setReading(connection, false))
        }
    }

    /// Handles a read for which there is no other node to ask.
    ///
    /// A subscription starts locally if the replica is usable. Otherwise the read waits for a
    /// retry, or times out.
    private func serveLocally(_ read: ProxiedRead, _ slot: GroupSlot) {
        if case .subscription(let options) = read.purpose, !groups[slot].proxiesReads {
            if !read.isAnswered {
                subscriptions.confirmSubscription(
                    groups[slot].nameBytes,
                    read.session,
                    at: read.ticket
                )
            }
            return subscriptions.subscribe(read.session, slot, options)
        }
        postpone(read, orFailWith: groups.unreadableText(slot))
    }

    /// Keeps a read for the next retry, unless it is unanswered and out of time.
    private func postpone(_ read: ProxiedRead, orFailWith text: String) {
        guard read.isAnswered || shard.now.since(read.since) < peers.leaderWait else {
            return fail(read, text)
        }
        waitingReads.append(read)
    }

    /// The backoff of a confirmed subscription, which retries forever.
    ///
    /// It is zero until every replica has failed once, and then doubles with each round up to 1 s.
    private func backoff(of read: ProxiedRead) -> Instant.Span {
        let replicas = groups.slotOfGroup[read.group].map { groups[$0].replicas.count } ?? 1
        let rounds = UInt64(read.failures / max(1, replicas))
        return rounds == 0 ? .milliseconds(0) : .milliseconds(min(1_000, 20 << min(rounds, 6)))
    }

    private func fail(_ read: ProxiedRead, _ text: String) {
        guard !read.isAnswered else { return }
        clients.fail(read.session, read.ticket, .noLeader, text)
    }

    // MARK: The exchange with a replica

    /// Handles bytes from a replica.
    ///
    /// - Returns: The client whose memory use may have changed, if the connection stays open.
    func receive(_ bytes: UnsafeRawBufferPointer, on connection: ConnectionID) -> Session? {
        guard var read = reads[connection] else { return nil }
        read.lastHeard = shard.now
        read.isPinged = false
        reads[connection]?.inbox = []  // Drop the second reference, so that the append is in place.
        var searched = read.inbox.count  // The earlier bytes contain no newline.
        read.inbox.append(contentsOf: bytes)
        // A HISTORY reply is one line with at most 8 MiB of messages, or twice that when escaped.
        // Escapes can also double the line of one large message.
        guard read.inbox.count <= max(4 * shard.limits.historyBytes, 2 * ChunkHeader.lengthMax)
        else {
            reads[connection] = nil
            shard.emit(.close(connection, reason: "a proxied line is too long"))
            clients.fail(
                read.session,
                read.ticket,
                .storage,
                "The reply from another node is too long to forward."
            )
            return nil
        }
        var start = 0
        while let end = read.inbox[searched...].firstIndex(of: UInt8(ascii: "\n")) {
            let line = Array(read.inbox[start...end])
            start = end + 1
            searched = start
            handleLine(line, &read, connection)
            if reads[connection] == nil { return nil }
        }
        read.inbox.removeFirst(start)
        if reads[connection] != nil { reads[connection] = read }
        return sessions[read.session]
    }

    private func handleLine(_ line: [UInt8], _ read: inout ProxiedRead, _ connection: ConnectionID)
    {
        // INFO reports that the topic was deleted. This node learns that from the meta log.
        guard !line.starts(with: "INFO ".utf8) else { return }
        if line.starts(with: "ERR ".utf8) {
            reads[connection] = read
            handleError(line, connection)
        } else if !line.starts(with: "PONG".utf8) {
            handleReply(line, &read, connection)
        }
    }

    private func handleReply(_ line: [UInt8], _ read: inout ProxiedRead, _ connection: ConnectionID)
    {
        read.failures = 0
        switch read.purpose {
        case .request:
            clients.complete(read.session, read.ticket, line)
            reads[connection] = nil
            shard.emit(.close(connection, reason: "the proxied request completed"))
        case .subscription(var options):
            defer { read.purpose = .subscription(options) }
            if options.from == nil, options.order?.cursor == nil {
                options.from = Self.nextSequence(inStats: line)
                read.purpose = .subscription(options)
                sendRequest(read, connection)
            } else if line.starts(with: "MSG ".utf8) {
                forwardLine(read.lateLine.isEmpty ? line : read.lateLine + line, to: read.session)
                read.lateLine = []
                sessions.counters.delivered += 1
                options.from = Self.sequence(inMessage: line)?.next ?? options.from
                options.order?.cursor?.skip &+= 1
            } else if line.starts(with: "CURSOR ".utf8) {
                let text = line.dropLast(2).split(separator: UInt8(ascii: " ")).last ?? []
                options.order?.cursor = ReorderCursor(String(decoding: text, as: UTF8.self))
                if options.order?.wantsCursors == true { forwardLine(line, to: read.session) }
            } else if line.starts(with: "LATE ".utf8) {
                read.lateLine = line
            } else if !read.isAnswered {
                read.isAnswered = true
                clients.complete(read.session, read.ticket, line)
            }
        }
    }

    /// Handles an `ERR` line from a replica.
    ///
    /// The client gets the error, unless its subscription is already confirmed, or the error is
    /// transient and there is time to try another replica.
    private func handleError(_ line: [UInt8], _ connection: ConnectionID) {
        shard.emit(.close(connection, reason: "the proxied request was refused"))
        // The replica may learn of a new topic later than this node.
        let isTransient = [ErrorCode.noLeader, .noTopic].contains { code in
            line.starts(with: "ERR \(code.rawValue) ".utf8)
        }
        guard let read = reads[connection], !read.isAnswered,
            !isTransient || shard.now.since(read.since) > peers.leaderWait
        else {
            reads[connection]?.attempts = 0  // The replica is up, so reset the attempt limit.
            return connectionEnded(connection)
        }
        reads[connection] = nil
        // The topic exists: its deletion would have ended this read.
        if line.starts(with: "ERR \(ErrorCode.noTopic.rawValue) ".utf8) {
            return fail(read, "The topic's replicas are not ready yet. Try again in a moment.")
        }
        clients.complete(read.session, read.ticket, line)
    }

    private func sendRequest(_ read: ProxiedRead, _ connection: ConnectionID) {
        guard let slot = groups.slotOfGroup[read.group] else { return }
        let line = read.requestLine(groups[slot].configuration.name)
        shard.emit(.write(connection, Array((line + "\r\n").utf8)))
    }

    private func forwardLine(_ line: [UInt8], to session: ConnectionID) {
        sessions.withOutput(of: session) { out in
            clients[session]?.replies.drain(into: &out)
            out += line
        }
        clients.touch(session)
    }

    /// Parses the sequence of a `MSG` line.
    private static func sequence(inMessage line: [UInt8]) -> Sequence? {
        let tokens = line.split(separator: UInt8(ascii: " "), maxSplits: 3)
        guard tokens.count == 4 else { return nil }
        return UInt64(String(decoding: tokens[2], as: UTF8.self)).map { Sequence($0) }
    }

    /// Parses a reply to `STATS`, and returns the sequence after the topic's last message.
    private static func nextSequence(inStats line: [UInt8]) -> Sequence {
        let key = Array("\"last_sequence\":".utf8)
        let digits = line.firstRange(of: key).map {
            line[$0.upperBound...].prefix { $0 > 47 && $0 < 58 }
        }
        return Sequence(digits.flatMap { UInt64(String(decoding: $0, as: UTF8.self)) } ?? 0).next
    }

    // MARK: Metrics

    var metrics: [Metric] {
        [
            .gauge(
                "wiber_relays",
                "Requests and subscriptions proxied to another node.",
                reads.count
            )
        ]
    }
}
