import WiberBase
import WiberLog
import WiberWire

/// Clients: their bytes become requests, and replies go out in the order of the requests.
extension ShardCore {
    func openSession(_ connection: ConnectionID, _ address: String) {
        guard sessions.count < limits.clients.connections else {
            return refuseSession(connection)
        }
        sessions[connection] = Session(connection: connection, address: address, now: time.now)
        sessions[connection]?.infoVersion = nats.infoVersion
        counters.connectionsOpened += 1
        withOut(of: connection) { out in
            info(connection, address).write(into: &out)
        }
        touch(connection)
    }

    func closeSession(_ connection: ConnectionID, _ reason: CloseReason? = nil) {
        guard let session = sessions[connection] else { return }
        rememberClosed(session, reason)
        clientMemory.close(session.account)
        natsClosed(connection)
        sessions[connection] = nil
        counters.connectionsClosed += 1
        for subscription in session.subscriptions {
            guard let slot = slotOfGroup[subscription.group] else { continue }
            groups[slot].subscribers.removeAll { $0 == connection }
        }
        waitingSubscriptions.removeAll(of: connection)
        endRelays(of: connection, nil)
        for id in histories.keys.sorted() where histories[id]?.connection == connection {
            histories[id] = nil
        }
    }

    func receiveFromClient(_ connection: ConnectionID, _ bytes: UnsafeRawBufferPointer) {
        sessions[connection]?.lastHeard = time.now
        counters.clientBytesReceived += UInt64(bytes.count)
        touch(connection)
        guard let session = sessions[connection], !session.isQuitting else { return }
        if session.isRelayed { counters.relayedBytesReceived += UInt64(bytes.count) }
        if session.isUndecided {
            let known = session.inbox + Array(bytes)
            switch known.withUnsafeBytes(NATSScanner.isNATS) {
            case true?: return openNATS(session, known)
            case false?: sessions[connection]?.isUndecided = false
            case nil:
                sessions[connection]?.inbox = known
                return
            }
        }
        defer { charge(session) }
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
        if used == inbox.count {
            inbox.removeAll(keepingCapacity: inbox.capacity <= 64 << 10)
        } else {
            inbox.removeFirst(used)
        }
        sessions[connection]?.inbox = inbox
        // Behind a request that waits its turn more may come than should be kept.
        if inbox.count > Self.inboxMax { setReading(connection, false) }
    }

    /// Handles whole lines; returns how many bytes are done with.
    private func parse(_ connection: ConnectionID, _ bytes: UnsafeRawBufferPointer) -> Int {
        guard var scanner = sessions[connection]?.scanner else { return bytes.count }
        var offset = 0
        loop: while offset < bytes.count {
            let rest = UnsafeRawBufferPointer(rebasing: bytes[offset...])
            switch scanner.next(in: rest, payloadMax: limits.clients.payloadBytes) {
            case .needMore: break loop
            case .skipped(let consumed): offset += consumed
            case .request(let request, let consumed):
                if mustWait(request, connection) { break loop }
                offset += consumed
                handle(request, connection)
            case .invalid(let error, let consumed):
                offset += consumed
                counters.badRequests += 1
                reply(connection, error: error.code, error.text)
                // Any web page can let a browser send this: what follows is the page's.
                if rest.starts(with: "POST ".utf8) { sessions[connection]?.isQuitting = true }
            }
            guard let session = sessions[connection], !session.isQuitting else {
                offset = bytes.count
                break
            }
            // What NATS clients get of a publish goes out in parts.
            let isTurnFull = nats.pendingBytes >= nats.turnBytes
            if isTurnFull { touch(connection) }
            if isTurnFull || isCongested(session) {
                setReading(connection, false)
                break
            }
        }
        sessions[connection]?.scanner = scanner
        return offset
    }

    /// Whether a request looks at what earlier ones of its connection do: it begins once they are
    /// answered, so that a client sees its own publishes.
    private func mustWait(_ request: LineRequest, _ connection: ConnectionID) -> Bool {
        switch request {
        case .ping, .help, .connect, .relayed: return false
        case .publish: return isHeld(connection)
        case .subscribe, .unsubscribe, .history, .topics, .stats:
            return hasUnanswered(connection) || isHeld(connection)
        case .quit: return hasUnanswered(connection)
        }
    }

    private func hasUnanswered(_ connection: ConnectionID) -> Bool {
        sessions[connection].map { $0.replies.requestCount > 0 } ?? false
    }

    /// Whether requests about topics have to wait until this node knows them; a node that asks for its
    /// client had better ask another one.
    private func isHeld(_ connection: ConnectionID) -> Bool {
        holdsRequests && sessions[connection]?.isRelayed != true
    }

    /// More than the longest line, so that one always fits.
    private static let inboxMax =
        2 * (LineLimits.payloadLengthMax + LineLimits.controlLengthMax)

    func isCongested(_ session: Session) -> Bool {
        session.isCongested(limits.clients, clientMemory)
    }

    /// Whether a client that was held back, or whose request waited, has its turn.
    private func mayGoOn(_ session: Session) -> Bool {
        if session.replies.requestCount == 0 { return !session.isReading || !session.inbox.isEmpty }
        return !session.isReading && session.inbox.count <= Self.inboxMax
    }

    private func setReading(_ connection: ConnectionID, _ isReading: Bool) {
        guard sessions[connection]?.isReading != isReading else { return }
        sessions[connection]?.isReading = isReading
        counters.readingPauses += isReading ? 0 : 1
        emit(.setReading(connection, isReading))
    }

    func writable(_ connection: ConnectionID, _ isWritable: Bool) {
        if let client = nats.clients[connection] { return natsWritable(client, isWritable) }
        if let node = peerOfLane[connection], let place = place(of: node) {
            peers[place].isWritable = isWritable
            if isWritable {
                resumeReplication(to: place)
                for slot in groups.indices where !groups[slot].outbox.isEmpty { markDirty(slot) }
            }
            resumeStalled()
            return
        }
        guard sessions[connection] != nil else { return }
        sessions[connection]?.unwritableSince = isWritable ? nil : time.now
        for relay in relays.connections(of: connection) {
            relays[relay]?.lastHeard = time.now
            emit(.setReading(relay, isWritable))
        }
        touch(connection)
        guard isWritable, let session = sessions[connection] else { return }
        for subscription in session.subscriptions {
            if let slot = slotOfGroup[subscription.group] { markDirty(slot) }
        }
    }

    // MARK: Replies

    /// Answers a request at once, or once its turn has come.
    func reply(_ connection: ConnectionID, _ text: [UInt8]) {
        guard let session = sessions[connection] else { return }
        session.replies.add(reply: text, into: &session.out)
        touch(connection)
    }

    func reply(_ connection: ConnectionID, error code: LineErrorCode, _ text: String) {
        var bytes: [UInt8] = []
        LineWriter.error(code, text, into: &bytes)
        reply(connection, bytes)
    }

    /// Refuses a publish once its turn has come.
    func refuse(_ connection: ConnectionID, _ code: LineErrorCode, _ text: String) {
        guard let slot = sessions[connection]?.replies.add() else { return }
        complete(connection, slot, [.failed(code, text, count: 1)])
    }

    /// Reserves the reply slot of a publish that has just arrived.
    func addPublishReply(to connection: ConnectionID, byteCount: Int) -> UInt64 {
        sessions[connection]?.replies.add(byteCount: byteCount, arrival: time.now) ?? 0
    }

    /// Acknowledges a run of publishes that are stored with consecutive sequences.
    func complete(_ connection: ConnectionID, _ slot: UInt64, storedFrom first: Sequence) {
        if let run = sessions[connection]?.replies.complete(slot, .sequences(first: first)) {
            counters.latencies.publish.record(time.now.since(run.arrival), count: run.count)
        }
        touch(connection)
    }

    func complete(_ connection: ConnectionID, _ slot: UInt64, _ replies: [PublishReply]) {
        if let run = sessions[connection]?.replies.complete(slot, .publishes(replies)) {
            let count = replies.reduce(0) { $0 + $1.acknowledgedCount }
            counters.latencies.publish.record(time.now.since(run.arrival), count: count)
        }
        touch(connection)
    }

    func complete(_ connection: ConnectionID, _ slot: UInt64, _ text: [UInt8]) {
        sessions[connection]?.replies.complete(slot, .bytes(text))
        touch(connection)
    }

    /// Answers every request of a slot with the same failure.
    func fail(_ connection: ConnectionID, _ slot: UInt64, _ code: LineErrorCode, _ text: String) {
        guard let count = sessions[connection]?.replies.count(of: slot), count > 0 else { return }
        complete(connection, slot, [.failed(code, text, count: count)])
    }

    /// Sends what the turn has produced, and lets go on who was held back.
    func flushSessions() {
        let touched = touchedSessions
        touchedSessions.removeAll(keepingCapacity: true)
        for connection in touched {
            guard let session = sessions[connection] else { continue }
            session.isTouched = false
            if let client = nats.clients[connection] {
                acknowledgeStored(client)
                continue
            }
            session.replies.drain(into: &session.out)
            if session.replies.requestCount == 0 { session.historyBytes = 0 }
            if !isCongested(session), mayGoOn(session) {
                if nats.pendingBytes < nats.turnBytes {
                    setReading(connection, true)
                    parseInbox(connection)
                } else {
                    setReading(connection, false)  // What waits is no half line.
                    touch(connection)
                }
            }
            flush(connection)
            charge(session)
        }
    }

    private func flush(_ connection: ConnectionID) {
        guard let session = sessions[connection] else { return }
        // What is left in the inbox of a client that keeps up is half a line, and stays that; behind a
        // long reply that is still on its way whole requests may wait.
        let isHalfLine = session.inbox.isEmpty || !isCongested(session) && !holdsRequests
        if !session.out.isEmpty {
            counters.clientBytesSent += UInt64(session.out.count)
            if session.isRelayed { counters.relayedBytesSent += UInt64(session.out.count) }
            emit(.write(connection, session.out))
            session.out = []
        }
        let isDone =
            session.isQuitting || (session.hasInputEnded && session.isReading && isHalfLine)
        if isDone, session.replies.requestCount == 0 {
            emit(.close(connection, reason: "the client quit"))
        }
    }

    /// Answers what a client asked before it closed its side, as `printf … | nc` does, then closes.
    func inputEnded(_ connection: ConnectionID) {
        if let client = nats.clients[connection] { return natsInputEnded(client) }
        guard sessions[connection] != nil else { return }
        sessions[connection]?.hasInputEnded = true
        touch(connection)
    }

    /// Clients that do not read, and lines that never end.
    func sweepSessions() {
        guard nats.nextSweep <= time.now else { return }
        nats.nextSweep = time.now + limits.clients.sweepInterval
        sweepNATS()
        sweepRelays()
        for connection in sessions.keys.sorted(by: { $0.rawValue < $1.rawValue }) {
            guard let session = sessions[connection] else { continue }
            if session.inbox.isEmpty { session.inbox = [] }  // Frees the spare capacity.
            if let since = session.unwritableSince,
                time.now.since(since) > limits.clients.slowReader
            {
                counters.slowReaders += 1
                trace(.warning, "slow reader disconnected", [("client", session.address)])
                emit(.close(connection, reason: "the client is not reading"))
                sessions[connection]?.unwritableSince = time.now
            }
            if !session.inbox.isEmpty, session.isReading,
                time.now.since(session.lastHeard) > limits.clients.halfLine
            {
                trace(.info, "incomplete request line timed out", [("client", session.address)])
                reply(
                    connection,
                    error: .lineTimeout,
                    "The line was not completed within 60 s. End each request with a newline."
                )
                sessions[connection]?.inbox = []
                sessions[connection]?.isQuitting = true
            }
        }
    }
}
