package import WiberAuth
import WiberBase
import WiberPeerProtocol
package import WiberShardContext
import WiberTransport

/// The open client connections, and the memory that they use.
package final class SessionTable {
    private let shard: ShardContext
    private let clients: ClientTable

    private var sessions: [ConnectionID: Session] = [:]
    /// The connections of stored users, and of the users that have a token.
    private(set) var storedUsers = UserConnections()
    private(set) var tokenUsers = UserConnections()
    package let clientMemory: ClientMemory
    package let large: LargeMessages
    package let unverified: UnverifiedBodies
    package let counters = ClientCounters()
    package let accessLog: AccessLog
    package let input: InputScheduler
    let spaces: AccountSpaces
    let adapters = AdapterTable()
    /// The users that are in force.
    package internal(set) var policy: AccessPolicy

    init(_ lower: FrontendDependencies, seed: UInt64) {
        shard = lower.shard
        clients = lower.transport.clients
        accessLog = AccessLog(shard)
        input = InputScheduler(shard)
        spaces = AccountSpaces(shard, seed: seed)
        policy = shard.configuration.access
        clientMemory = ClientMemory(limit: shard.limits.clients.memoryBytes, shard)
        large = LargeMessages(shard, lower.transport.peers, clientMemory)
        unverified = UnverifiedBodies(shard)
    }

    package subscript(connection: ConnectionID) -> Session? { sessions[connection] }

    /// The users that are in force on a client's port.
    package func policy(of session: Session) -> AccessPolicy { policy.on(session.port) }

    /// The number of open client connections, of both protocols.
    package var count: Int { sessions.count }

    /// The sessions, in no particular order.
    package var values: Dictionary<ConnectionID, Session>.Values { sessions.values }

    /// Visits the sessions in no particular order, unless they end before their step.
    package func scan<Value>(
        into initial: Value,
        _ add: @escaping (inout Value, Session) -> Void
    ) -> Scan<Value> {
        Scan(Array(sessions.keys), into: initial) { [self] value, connection in
            if let session = sessions[connection] { add(&value, session) }
        }
    }

    /// The connections, oldest first.
    package var connections: [ConnectionID] {
        sessions.keys.sorted(by: { one, other in one.rawValue < other.rawValue })
    }

    /// Gives a connection a user, or none, and that user's permissions.
    func assign(_ user: User?, to session: Session) {
        unlist(session)
        session.assign(user)
        guard let user else { return }
        if user.storedSince != nil { storedUsers.insert(session.connection, of: user.name) }
        if user.token != nil { tokenUsers.insert(session.connection, of: user.name) }
    }

    private func unlist(_ session: Session) {
        guard let name = session.identity?.user?.name else { return }
        storedUsers.remove(session.connection, of: name)
        tokenUsers.remove(session.connection, of: name)
    }

    /// Adds the session of a new connection.
    func open(_ connection: ConnectionID, address: String, port: ClientPort) -> Session {
        let channel = clients.open(connection)
        let session = Session(
            connection: connection,
            address: address,
            port: port,
            channel: channel,
            now: shard.now
        )
        sessions[connection] = session
        counters.connectionsOpened += 1
        return session
    }

    /// Adds the session of a read that another node relays, unless this node accepts no clients.
    ///
    /// The other node has authorized its client, so the session is unrestricted.
    package func openRelayed(_ connection: ConnectionID, address: String) -> Bool {
        guard count < shard.limits.clients.connections, !shard.isLameDuck else { return false }
        let session = open(connection, address: address, port: .standard)
        session.isProxied = true
        session.adapter = adapters.text
        return true
    }

    /// Charges a relayed read for the output that waits in its tunnel.
    package func chargeRelayed(_ connection: ConnectionID, backlog: Int) {
        guard let ledger = sessions[connection]?.ledger else { return }
        clientMemory.charge(ledger) { $0.update(backlog: backlog, shared: 0, at: shard.now) }
    }

    func remove(_ connection: ConnectionID) {
        if let session = sessions.removeValue(forKey: connection) {
            large.remove(session)
            unverified.release(connection)
            unlist(session)
        }
        clients.close(connection)
    }

    /// Answers a request as soon as all earlier requests of the connection are answered.
    package func reply(_ connection: ConnectionID, _ text: [UInt8]) {
        guard let session = sessions[connection] else { return }
        session.channel.replies.add(reply: text, into: &session.out)
        clients.touch(connection)
    }

    /// Whether reading from a client must pause until its replies have been sent.
    package func isCongested(_ session: Session) -> Bool {
        session.isCongested(shard.limits.clients, clientMemory)
    }

    /// The clients to disconnect because `client_memory` is exceeded, worst first.
    func victims() -> [Session] { clientMemory.victims(among: sessions, at: shard.now) }

    /// The use of `client_memory` and of `max_connections`.
    package var budgetUses: [BudgetUse] {
        let (memory, limit) = (clientMemory, shard.limits.clients.connections)
        return [
            BudgetUse(
                .clientMemory,
                used: memory.used,
                limit: memory.limit,
                isExhausted: memory.isExceeded
            ),
            BudgetUse(.connections, used: count, limit: limit, isExhausted: count >= limit),
        ]
    }

    var metrics: [Metric] {
        [
            .gauge(
                "wiber_inbox_bytes",
                "Client bytes received but not yet parsed.",
                sessions.values.reduce(0) { $0 + $1.inbox.count }
            ),
            .counter(
                "wiber_max_connections_refusals_total",
                "Client connections refused because of max_connections.",
                counters.connectionsRefused
            ),
            .counter(
                "wiber_client_connections_total",
                "Client connections accepted.",
                counters.connectionsOpened
            ),
            .counter(
                "wiber_client_bytes_received_total",
                "Bytes received from clients.",
                counters.clientBytesReceived
            ),
            .counter(
                "wiber_client_bytes_sent_total",
                "Bytes sent to clients.",
                counters.clientBytesSent
            ),
            .counter("wiber_requests_total", "Client requests received.", counters.requests),
            .counter("wiber_bad_requests_total", "Malformed request lines.", counters.badRequests),
            .counter(
                "wiber_slow_consumers_total",
                "Clients disconnected for reading too slowly.",
                counters.slowConsumers
            ),
            .counter(
                "wiber_stale_connections_total",
                "Clients disconnected for not answering PING.",
                counters.staleConnections
            ),
            .counter(
                "wiber_reading_pauses_total",
                "Times that reading from a client was paused for backpressure.",
                counters.readingPauses
            ),
            .gauge("wiber_client_connections", "Open client connections.", sessions.count),
        ] + clientMemory.metrics + large.metrics + unverified.metrics + accessLog.metrics
    }
}
