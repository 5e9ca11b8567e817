import WiberBase
import WiberReplica
package import WiberShard
import WiberTime
import WiberTransport
import WiberWire

/// Serves reads through another node when this node has no replica.
///
/// Reads on a node without a replica: it speaks the line protocol with a node that has one.
package final class ReadProxy {
    private let shard: ShardContext
    private let peers: PeerTable
    private let clients: ClientTable
    private let groups: GroupTable
    private let sessions: SessionTable
    private let router: NATSRouter
    private let subscriptions: TopicSubscriptions

    /// Requests that a replica on another node answers, by the connection to it.
    private(set) var relays = RelayTable()
    /// Relays whose replica did not answer, until the next sweep.
    private var waitingRelays: [Relay] = []

    init(
        _ lower: FrontendDependencies,
        _ sessions: SessionTable,
        _ router: NATSRouter,
        _ subscriptions: TopicSubscriptions
    ) {
        shard = lower.shard
        peers = lower.transport.peers
        clients = lower.transport.clients
        groups = lower.replicas.groups
        self.sessions = sessions
        self.router = router
        self.subscriptions = subscriptions
    }

    /// Asks a replica for a client, whose reply comes at `replySlot`, or behind all others.
    func relay(
        _ purpose: Relay.Purpose,
        _ slot: Int,
        for session: ConnectionID,
        at replySlot: UInt64? = nil
    ) {
        let replySlot = replySlot ?? clients.reserveReply(for: session)
        // Who relays to this node asks the next replica itself: two could send it to each other for ever.
        guard sessions[session]?.isRelayed != true, !groups[slot].isLost else {
            let code = groups[slot].isLost ? LineErrorCode.lost : .noLeader
            return clients.fail(session, replySlot, code, groups.unreadableText(slot))
        }
        guard let count = sessions[session]?.subscriptions.count,
            relays.count(of: session) + count < shard.limits.clients.subscriptionsPerConnection
        else {
            let text =
                "This connection has too many subscriptions and requests in progress. Wait"
                + " for replies, or UNSUB a topic."
            return clients.fail(session, replySlot, .limit, text)
        }
        guard sessions.count + relays.count < shard.limits.clients.connections else {
            let text =
                "This node has too many connections to forward the request. Connect to a"
                + " node that has a replica of the topic, or raise max_connections and `ulimit -n`."
            return clients.fail(session, replySlot, .limit, text)
        }
        let group = groups[slot]
        let leader = group.leader.flatMap { hint in
            group.replicas.firstIndex { $0.node == hint }
        }
        dial(
            Relay(
                session: session,
                group: group.id,
                replySlot: replySlot,
                purpose: purpose,
                replica: leader ?? 0,
                since: shard.now,
                lastHeard: shard.now
            )
        )
    }

    /// Goes on with a subscription elsewhere, whose client was told `OK` here.
    func follow(_ slot: Int, _ options: SubscribeOptions, for session: ConnectionID) {
        guard router.nats.clients[session] == nil else { return }
        guard sessions[session]?.isRelayed != true, !groups[slot].isLost,
            sessions.count + relays.count < shard.limits.clients.connections
        else {
            return shard.emit(.close(session, reason: "the topic is served by another node"))
        }
        dial(
            Relay(
                session: session,
                group: groups[slot].id,
                replySlot: 0,
                purpose: .subscription(options),
                replica: 0,
                isAnswered: true,
                since: shard.now,
                lastHeard: shard.now
            )
        )
    }

    /// Ends what is relayed of a topic that is gone.
    func endRequests(of group: GroupID, named name: String, _ text: String) {
        let ended = relays.all.filter { $0.value.group == group }
            .sorted { $0.key.rawValue < $1.key.rawValue }
        for (connection, _) in ended {
            relays[connection] = nil
            shard.emit(.close(connection, reason: "the topic was deleted"))
        }
        let waiting = waitingRelays.filter { $0.group == group }
        waitingRelays.removeAll { $0.group == group }
        for relay in ended.map(\.value) + waiting {
            if relay.isAnswered {
                subscriptions.announceEnd(of: name, to: relay.session)
            } else {
                clients.fail(relay.session, relay.replySlot, .noTopic, text)
            }
        }
    }

    private func dial(_ relay: Relay) {
        guard let slot = groups.slotOfGroup[relay.group], !groups[slot].replicas.isEmpty else {
            return fail(relay, "The topic has no replica. Try again in a moment.")
        }
        let replicas = groups[slot].replicas
        // A replica of this node that is being repaired is passed over.
        let next = [relay.replica, relay.replica + 1].lazy.compactMap { replica in
            self.peers.index(of: replicas[replica % replicas.count])
        }
        guard let place = next.first else { return stay(relay, slot) }
        let connection = shard.newDialedConnection()
        relays[connection] = relay
        relays[connection]?.lastHeard = shard.now
        relays[connection]?.node = peers[place].id
        let address = peers[place].address
        shard.emit(.dial(connection, host: address.host, port: address.port))
    }

    /// This node alone has a replica: it answers itself, or once it can.
    private func stay(_ relay: Relay, _ slot: Int) {
        if case .subscription(let options) = relay.purpose, !groups[slot].relaysReads {
            if !relay.isAnswered {
                subscriptions.confirmSubscription(
                    groups[slot].nameBytes,
                    relay.session,
                    at: relay.replySlot
                )
            }
            return subscriptions.subscribe(relay.session, slot, options)
        }
        guard relay.isAnswered || shard.now.since(relay.since) < peers.leaderWait else {
            return fail(relay, groups.unreadableText(slot))
        }
        waitingRelays.append(relay)
    }

    private func fail(_ relay: Relay, _ text: String) {
        guard !relay.isAnswered else { return }
        clients.fail(relay.session, relay.replySlot, .noLeader, text)
    }

    /// Takes bytes from a replica.
    ///
    /// - Returns: The client whose memory use may have changed, if the connection stays open.
    func receive(_ connection: ConnectionID, _ bytes: UnsafeRawBufferPointer) -> Session? {
        guard var relay = relays[connection] else { return nil }
        relay.lastHeard = shard.now
        relay.isPinged = false
        relays[connection]?.inbox = []  // The only owner adds to it in place.
        var searched = relay.inbox.count  // No line ends before that.
        relay.inbox.append(contentsOf: bytes)
        // A whole HISTORY is one line of at most 8 MiB of messages, twice that escaped.
        guard relay.inbox.count <= 4 * shard.limits.historyBytes else {
            relays[connection] = nil
            shard.emit(.close(connection, reason: "a proxied line is too long"))
            clients.fail(
                relay.session,
                relay.replySlot,
                .storage,
                "The reply from another node is too long to forward."
            )
            return nil
        }
        var start = 0
        while let end = relay.inbox[searched...].firstIndex(of: UInt8(ascii: "\n")) {
            let line = Array(relay.inbox[start...end])
            start = end + 1
            searched = start
            take(line, &relay, connection)
            if relays[connection] == nil { return nil }
        }
        relay.inbox.removeFirst(start)
        if relays[connection] != nil { relays[connection] = relay }
        return sessions[relay.session]
    }

    private func take(_ line: [UInt8], _ relay: inout Relay, _ connection: ConnectionID) {
        if line.starts(with: "INFO ".utf8) {
            // A later one says that the topic is gone, as this node will hear from meta.
            guard relay.stage == .dialed else { return }
            relay.stage = .greeted
            return ask(relay, connection, first: "RELAYED\r\n")
        }
        if relay.stage != .asked {
            // Also from a release that knows no such word.
            relay.stage = .asked
        } else if line.starts(with: "ERR ".utf8) {
            relays[connection] = relay
            refused(line, connection)
        } else if !line.starts(with: "PONG".utf8) {
            takeAnswer(line, &relay, connection)
        }
    }

    private func takeAnswer(_ line: [UInt8], _ relay: inout Relay, _ connection: ConnectionID) {
        relay.failures = 0
        switch relay.purpose {
        case .request:
            clients.complete(relay.session, relay.replySlot, line)
            relays[connection] = nil
            shard.emit(.close(connection, reason: "the proxied request completed"))
        case .subscription(var options):
            defer { relay.purpose = .subscription(options) }
            if options.from == nil, options.order?.cursor == nil {
                options.from = Self.end(line)
                relay.purpose = .subscription(options)
                ask(relay, connection)
            } else if line.starts(with: "MSG ".utf8) {
                pass(line, to: relay.session)
                sessions.counters.delivered += 1
                options.from = Self.sequence(line)?.next ?? options.from
                options.order?.cursor?.skip += 1
            } else if line.starts(with: "CURSOR ".utf8) {
                let text = line.dropLast(2).split(separator: UInt8(ascii: " ")).last ?? []
                options.order?.cursor = ReorderCursor(String(decoding: text, as: UTF8.self))
                if options.order?.wantsCursors == true { pass(line, to: relay.session) }
            } else if line.starts(with: "LATE ".utf8) {
                pass(line, to: relay.session)
            } else if !relay.isAnswered {
                relay.isAnswered = true
                clients.complete(relay.session, relay.replySlot, line)
            }
        }
    }

    private func pass(_ line: [UInt8], to session: ConnectionID) {
        sessions.withOut(of: session) { out in
            clients[session]?.replies.drain(into: &out)
            out += line
        }
        clients.touch(session)
    }

    private func ask(_ relay: Relay, _ connection: ConnectionID, first: String = "") {
        guard let slot = groups.slotOfGroup[relay.group] else { return }
        let question = relay.question(groups[slot].configuration.name)
        shard.emit(.write(connection, Array((first + question + "\r\n").utf8)))
    }

    /// A replica does not do what it is asked: the client hears why, unless it was told `OK` by another
    /// replica before, or there is time to ask one that can.
    private func refused(_ line: [UInt8], _ connection: ConnectionID) {
        shard.emit(.close(connection, reason: "the proxied request was refused"))
        // It may know a new topic later than this node.
        let mayChange = [LineErrorCode.noLeader, .noTopic].contains { code in
            line.starts(with: "ERR \(code.rawValue) ".utf8)
        }
        guard let relay = relays[connection], !relay.isAnswered,
            !mayChange || shard.now.since(relay.since) > peers.leaderWait
        else {
            relays[connection]?.attempts = 0  // It is there.
            return connectionEnded(connection)
        }
        relays[connection] = nil
        // There is such a topic, or the relay would have ended.
        if line.starts(with: "ERR \(LineErrorCode.noTopic.rawValue) ".utf8) {
            return fail(relay, "The topic's replicas are not ready yet. Try again in a moment.")
        }
        clients.complete(relay.session, relay.replySlot, line)
    }

    /// The sequence of a `MSG` line.
    private static func sequence(_ line: [UInt8]) -> Sequence? {
        let words = line.split(separator: UInt8(ascii: " "), maxSplits: 3)
        guard words.count == 4 else { return nil }
        return UInt64(String(decoding: words[2], as: UTF8.self)).map { Sequence($0) }
    }

    /// The sequence after the last one that a reply to STATS names.
    private static func end(_ line: [UInt8]) -> Sequence {
        let key = Array("\"last_sequence\":".utf8)
        let digits = line.firstRange(of: key).map {
            line[$0.upperBound...].prefix { $0 > 47 && $0 < 58 }
        }
        return Sequence(digits.flatMap { UInt64(String(decoding: $0, as: UTF8.self)) } ?? 0).next
    }

    /// The replica does not answer: the next one is asked, a subscription goes on where it was.
    package func connectionEnded(_ connection: ConnectionID) {
        guard var relay = relays[connection] else { return }
        relays[connection] = nil
        guard sessions[relay.session] != nil else { return }
        relay.inbox = []
        relay.stage = .dialed
        relay.replica += 1
        relay.attempts += 1
        relay.failures += 1
        if case .subscription = relay.purpose, relay.isAnswered {
            relay.attempts = 1
            relay.nextDial = shard.now + pause(of: relay)
        } else if relay.attempts > 6 || shard.now.since(relay.since) > peers.leaderWait {
            return clients.fail(
                relay.session,
                relay.replySlot,
                .noLeader,
                "No replica of this topic is responding. Try again when more nodes are up."
            )
        }
        waitingRelays.append(relay)
    }

    /// How long a subscription waits once no replica has answered it, 1 s at most: it never gives up.
    private func pause(of relay: Relay) -> Instant.Span {
        let replicas = groups.slotOfGroup[relay.group].map { groups[$0].replicas.count } ?? 1
        let rounds = UInt64(relay.failures / max(1, replicas))
        return rounds == 0 ? .milliseconds(0) : .milliseconds(min(1_000, 20 << min(rounds, 6)))
    }

    /// Ends relays to nodes that say nothing although their connections hold: a process that is stopped.
    func sweep() {
        for connection in relays.all.keys.sorted(by: { $0.rawValue < $1.rawValue }) {
            guard let relay = relays[connection] else { continue }
            guard sessions[relay.session]?.unwritableSince == nil else {
                relays[connection]?.lastHeard = shard.now  // It is not read from.
                continue
            }
            let silence = shard.now.since(relay.lastHeard)
            // An archive may take long to answer a request.
            let mayBeBusy = relay.stage == .asked && !relay.isAnswered && peers.isUp(relay.node)
            if shard.now > relay.lastHeard + peers.leaderWait + .seconds(1), !mayBeBusy {
                shard.emit(.close(connection, reason: "the proxied request timed out"))
                connectionEnded(connection)
            } else if silence > .seconds(1), relay.isAnswered, !relay.isPinged {
                relays[connection]?.isPinged = true
                shard.emit(.write(connection, Array("PING\r\n".utf8)))
            }
        }
    }

    /// Dials again, at each sweep.
    package func retry() {
        let waiting = waitingRelays
        waitingRelays.removeAll()
        for relay in waiting where sessions[relay.session] != nil {
            // Who waits for an answer has a limit of its own.
            let isFull =
                relay.isAnswered
                && sessions.count + relays.count >= shard.limits.clients.connections
            let isDue = relay.nextDial <= shard.now && !isFull
            if isDue { dial(relay) } else { waitingRelays.append(relay) }
        }
    }

    /// Ends what is relayed for a connection, of one group or all; returns whether anything was.
    @discardableResult
    func endRequests(of session: ConnectionID, _ group: GroupID?) -> Bool {
        func isMeant(_ relay: Relay) -> Bool {
            relay.session == session && (group == nil || relay.group == group)
        }
        let ended = relays.connections(of: session).filter { relays[$0].map(isMeant) ?? false }
        for connection in ended {
            relays[connection] = nil
            shard.emit(
                .close(connection, reason: "the client no longer needs the proxy connection")
            )
        }
        let waiting = waitingRelays.count
        waitingRelays.removeAll(where: isMeant)
        return !ended.isEmpty || waiting > waitingRelays.count
    }

    /// Whether a connection leads to a replica on behalf of a client.
    package func owns(_ connection: ConnectionID) -> Bool { relays[connection] != nil }

    /// Whether a request waits for ``retryRelays()``.
    package var hasRetries: Bool { !waitingRelays.isEmpty }

    /// Pauses a new connection if its client is unwritable, which the host reports only on a change.
    package func connected(_ connection: ConnectionID) {
        guard let relay = relays[connection], sessions[relay.session]?.unwritableSince != nil else {
            return
        }
        shard.emit(.setReading(connection, false))
    }

    /// Pauses or resumes reading from all replicas that serve a client.
    func setReading(_ isReading: Bool, for client: ConnectionID) {
        for relay in relays.connections(of: client) {
            relays[relay]?.lastHeard = shard.now
            shard.emit(.setReading(relay, isReading))
        }
    }

    var metrics: [Metric] {
        [
            .gauge(
                "wiber_relays",
                "Requests and subscriptions proxied to another node.",
                relays.count
            )
        ]
    }
}
