import WiberBase
import WiberMeta
import WiberWire

/// Connects ``ClientLimits`` and ``ClientMemory`` to the shard's connections.
extension ShardCore {
    /// The limits that are in force.
    public var clientLimits: ClientLimits { limits.clients }

    /// Whether the host should return free memory to the operating system; asked once a second.
    public func shouldReleaseMemory() -> Bool { clientMemory.shouldRelease() }

    /// Reserves `client_memory` for the body of an HTTP request, and returns whether there was room.
    public func reserveHTTPBody(_ bytes: Int) -> Bool { clientMemory.reserveForHTTP(bytes) }

    /// Ends a reservation of ``reserveHTTPBody(_:)``.
    public func releaseHTTPBody(_ bytes: Int) { clientMemory.releaseForHTTP(bytes) }

    func reload(_ new: ClientLimits) {
        if new.payloadBytes != limits.clients.payloadBytes { nats.infoVersion &+= 1 }
        limits.clients = new
        limits.reloadedAt = time.now
        clientMemory.limit = new.memoryBytes
        for client in nats.clients.values where client.nextPing != client.firstPing {
            client.nextPing = min(client.nextPing, time.now + new.pingInterval)
        }
    }

    /// Tells a client beyond `max_connections` why it is closed, in nats-server's words.
    func refuseSession(_ connection: ConnectionID) {
        emit(.write(connection, refusalOfClient()))
        emit(.close(connection, reason: "max_connections is reached"))
        counters.connectionsRefused += 1
        // Powers of two keep a flood out of the log.
        guard counters.connectionsRefused.nonzeroBitCount == 1 else { return }
        let total = ("refused_so_far", "\(counters.connectionsRefused)")
        let limit = ("max_connections", "\(limits.clients.connections)")
        trace(.warning, "connection refused: max_connections is reached", [limit, total])
    }

    /// Why `max_topics` forbids a new topic; the topics of the configuration are always allowed.
    func refusal(ofAnotherTopic name: String) -> String? {
        let text = limits.clients.refusal(ofTopicBeyond: (plannedMeta ?? meta).topicCount)
        return text == nil || configuration.topics.contains { $0.name == name } ? nil : text
    }

    /// Measures a text-protocol client.
    func charge(_ session: Session) {
        session.charge(
            clientMemory,
            relayBytes: relays.inboxBytes(of: session.connection),
            waitingSubscriptions: waitingSubscriptions.count(of: session.connection),
            at: time.now
        )
    }

    /// Disconnects the worst clients if `client_memory` is exceeded.
    func shedClients() {
        guard clientMemory.isExceeded else { return }
        let victims = clientMemory.victims(among: sessions, at: time.now)
        let events = clientMemory.report(victims) {
            nats.clients[$0.connection]?.label ?? $0.address
        }
        for event in events { emit(.trace(event)) }
        for session in victims {
            if let client = nats.clients[session.connection] {
                if client.shed() { close(client, .clientMemory) }
            } else {
                emit(.write(session.connection, session.shed()))
                emit(.close(session.connection, reason: CloseReason.clientMemory.rawValue))
            }
            if session.account.hasBacklog { emit(.abort(session.connection)) }
            closeSession(session.connection, .clientMemory)
        }
    }
}
