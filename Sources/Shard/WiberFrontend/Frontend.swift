package import WiberAuth
package import WiberBase
import WiberClientProtocols
package import WiberDelivery
import WiberPeerProtocol
package import WiberShardContext
package import WiberSubject
import WiberTransport

/// The components that translate client protocols into calls to the broker.
///
/// This class builds the components that all protocols share, and passes each connection event to
/// the ``ClientAdapter`` that handles it.
package final class Frontend {
    private let shard: ShardContext
    private let clients: ClientTable
    private let consumers: ConsumerService

    package let sessions: SessionTable
    package let router: NATSRouter
    package let announcer: InfoAnnouncer
    package let quotas: ClientQuotas
    package let routing: SubjectRouting
    package let inspector: RouterInspector
    package let storedUsers: StoredUserRelay
    private let nats: NATSFrontend
    private let outlet: NATSOutlet
    private let bridge: AccountBridge
    private let gate: Gatekeeper
    private let review: AccessReview
    private let callouts: CalloutRelay
    private let resolver: ResolverRelay

    private var nextSweep = Instant.zero

    /// Builds the components on top of the lower layers; `seed` seeds the subject table.
    package init(_ lower: FrontendDependencies, _ consumers: ConsumerService, seed: UInt64) {
        shard = lower.shard
        clients = lower.transport.clients
        self.consumers = consumers
        sessions = SessionTable(lower, seed: seed)
        router = NATSRouter(lower, sessions)
        bridge = AccountBridge(lower, router)
        router.bridge = bridge
        outlet = NATSOutlet(sessions, router)
        consumers.output.outlet = outlet
        announcer = InfoAnnouncer(lower, router)
        nats = NATSFrontend(lower, sessions, router, announcer)
        routing = SubjectRouting(nats)
        inspector = RouterInspector(router)
        sessions.adapters.nats = nats
        quotas = ClientQuotas(lower, router, announcer)
        (callouts, resolver) = (CalloutRelay(lower, router), ResolverRelay(lower, router))
        gate = Gatekeeper(lower, sessions, quotas, callouts)
        review = AccessReview(lower, router, gate)
        storedUsers = StoredUserRelay(lower, sessions, review)
        connectComponents()
    }

    /// Gives the components their calls to later ones, and their first settings.
    private func connectComponents() {
        gate.admit = { [unowned self] session, input, hasEnded in
            let connection = session.connection
            session.adapter?.open(session)
            if !input.isEmpty { _ = input.withUnsafeBytes { receive($0, on: connection) } }
            if hasEnded { inputEnded(connection) }
        }
        gate.expel = { [unowned self] in closeSession($0, $1) }
        review.expel = gate.expel
        quotas.expel = gate.expel
        callouts.reload(sessions.policy)
        resolver.reload(sessions.policy)
        bridge.reach = { [unowned outlet] in outlet.reach(of: $0, $1, in: $2, followsLinks: false) }
        bridge.reload()
    }

    // MARK: Connections

    /// Adds MQTT, before any event.
    package func install(mqtt adapter: any ClientAdapter) { sessions.adapters.mqtt = adapter }

    /// Adds the text protocol, before any event.
    package func install(text adapter: any ClientAdapter) { sessions.adapters.text = adapter }

    /// Adds leaf node connections, before any event.
    package func install(leaf adapter: any ClientAdapter) { sessions.adapters.leaf = adapter }

    /// Adds HTTP for applications, before any event.
    package func install(app adapter: any ClientAdapter) { sessions.adapters.app = adapter }

    /// Adds the system account, before any event.
    package func install(system: any SystemAPI) { router.system = system }

    /// Adds the session of a connection that the node has dialed, which needs no login.
    package func openDialed(
        _ connection: ConnectionID,
        _ address: String,
        in account: AccountName,
        for adapter: any ClientAdapter
    ) -> Session {
        let session = sessions.open(connection, address: address, port: .leaf)
        (session.adapter, session.account) = (adapter, account)
        return session
    }

    /// Accepts a client connection and greets it, or refuses it at `max_connections`.
    package func openSession(
        _ connection: ConnectionID,
        _ address: String,
        nonce: String?,
        port: ClientPort
    ) {
        guard sessions.count < shard.limits.clients.connections else {
            return refuseSession(connection, port)
        }
        let session = sessions.open(connection, address: address, port: port)
        gate.open(session, nonce: nonce)
    }

    /// Ends the session of a client whose unconsumed input has other credentials, and logs in again.
    ///
    /// The new session shares only the connection with the old one, which must await no reply.
    package func logInAgain(_ session: Session) {
        let connection = session.connection
        guard let client = router.hub.clients[connection], client.session === session,
            !client.isClosing
        else { return }
        let (input, hasEnded) = (client.inbox, client.hasInputEnded)
        client.output.drain(to: connection, shard.emit)
        closeSession(connection, .clientClosed)
        shard.emit(.setReading(connection, true))
        gate.open(
            sessions.open(connection, address: session.peerAddress, port: session.port),
            nonce: nil
        )
        if let identity = session.identity, let version = identity.tlsVersion {
            gate.identified(connection, .client(version: version, names: identity.certificateNames))
        }
        _ = input.withUnsafeBytes { receive($0, on: connection) }
        if hasEnded { inputEnded(connection) }
    }

    /// Handles bytes from a client.
    ///
    /// - Returns: `false` if the connection does not belong to a client.
    package func receive(_ bytes: UnsafeRawBufferPointer, on connection: ConnectionID) -> Bool {
        guard let session = sessions[connection] else { return false }
        if gate.holds(connection) {
            gate.receive(bytes, on: connection)
        } else {
            sessions.counters.clientBytesReceived += UInt64(bytes.count)
            sessions.adapters[session]?.receive(bytes, from: session)
        }
        return true
    }

    /// Returns the length of the large message that `bytes` begin or continue, if there is one.
    package func lengthOfLargeMessage(
        in bytes: UnsafeRawBufferPointer,
        on connection: ConnectionID
    ) -> Int? {
        router.hub.clients[connection].flatMap { nats.lengthOfLargeMessage(in: bytes, from: $0) }
    }

    /// Pauses or resumes delivery when a client's socket becomes full or writable again.
    package func writable(_ connection: ConnectionID, _ isWritable: Bool) {
        guard let session = sessions[connection] else { return }
        sessions.adapters[session]?.setWritable(session, isWritable)
    }

    /// Notes that a slow leaf node connection carries data.
    package func sendProgressed(_ connection: ConnectionID) {
        router.hub.clients[connection]?.ping.progressedAt = shard.now
    }

    /// Charges a client for the output that the host could not write to its socket yet.
    package func charge(_ backlog: WriteBacklog, to connection: ConnectionID) {
        sessions.clientMemory.charge(backlog, to: sessions[connection], at: shard.now)
    }

    /// Handles a client that has closed its side of the connection.
    package func inputEnded(_ connection: ConnectionID) {
        guard let session = sessions[connection] else { return }
        guard !gate.holds(connection) else { return gate.inputEnded(connection) }
        sessions.adapters[session]?.inputEnded(session)
    }

    /// Closes a client's connection during shutdown.
    package func disconnect(_ connection: ConnectionID) {
        guard let session = sessions[connection] else { return }
        sessions.adapters[session]?.close(session, CloseNotice(.lameDuck))
    }

    /// Tells a client why it is disconnected, and closes its connection.
    package func close(_ session: Session, _ notice: CloseNotice) {
        sessions.adapters[session]?.close(session, notice)
    }

    /// Closes a connection that may not go on, and ignores its further input.
    package func expel(_ session: Session, _ notice: CloseNotice) { review.close(session, notice) }

    /// Releases the state of a connection that has closed.
    ///
    /// - Returns: `false` if the connection does not belong to a client.
    package func closed(_ connection: ConnectionID) -> Bool {
        guard sessions[connection] != nil else { return false }
        closeSession(connection)
        return true
    }

    /// Tells a NATS client that the node is in lame duck mode, so that it moves to another.
    ///
    /// - Returns: `nil` if there is no such client, and `false` if it accepts no INFO updates.
    package func askToMove(_ connection: ConnectionID) -> Bool? {
        guard let client = router.hub.clients[connection], !client.isClosing else { return nil }
        guard client.options.protocolVersion >= 1, client.ping.hasSentPong else { return false }
        var info = announcer.info(for: client)
        info.isLameDuck = true
        info.write(into: &client.output.tail)
        router.hub.touch(client)
        return true
    }

    /// Closes a connection that exceeds `max_connections`, with nats-server's error message.
    private func refuseSession(_ connection: ConnectionID, _ port: ClientPort) {
        shard.emit(.write(connection, announcer.refusalOfClient(on: port)))
        shard.emit(.close(connection, reason: CloseReason.connections.rawValue))
        sessions.counters.connectionsRefused += 1
        shard.budgets.noteRefusal(by: .connections)
    }

    private func closeSession(_ connection: ConnectionID, _ reason: CloseReason? = nil) {
        guard let session = sessions[connection] else { return }
        let announce = router.system?.willClose(session, reason)
        quotas.leave(session)
        sessions.clientMemory.close(session.ledger)
        gate.closed(connection)
        sessions.remove(connection)
        sessions.adapters[session]?.closed(session)
        announce?()
    }

    // MARK: Turns

    /// Continues with the messages, subscriptions and input that the last turn left over.
    package func resumeLeftovers() {
        if outlet.sendPostponed() { consumers.connectionBecameWritable() }
        router.deliverWaiting()
        sessions.adapters.leaf?.resume()
        if router.hub.hasStale {
            shard.work.perform(.cleanup) { router.hub.removeStale() }
            sessions.clientMemory.peerSubscriptionBytes = router.hub.peerBytes
        }
        sessions.adapters.text?.resume()
        sessions.input.resumeWaiting { session in
            if sessions[session.connection] != nil { flush(session) }
        }
    }

    /// Whether ``resumeLeftovers()`` or ``endTurn()`` has work, so that the next turn should start
    /// at once.
    package var hasLeftovers: Bool {
        router.hub.hasWaiting || router.hub.hasStale
            || router.hub.hasPostponedOutput && !sessions.clientMemory.isTransitFull
            || !router.postponed.isEmpty || sessions.input.hasWaiting
            || sessions.adapters.text?.hasLeftovers == true
            || sessions.adapters.leaf?.hasLeftovers == true
    }

    /// The time at which a client that waits for a rate limit can continue.
    package var nextDeadline: Instant { sessions.input.nextDeadline }

    /// Whether so much output is waiting that the turn should end before more input is taken.
    package var hasMuchToSend: Bool { router.hub.hasMuchToSend || sessions.clientMemory.isExceeded }

    /// Marks every client for ``flushSessions()``, which resumes requests that were waiting.
    package func touchAll() { for connection in sessions.connections { clients.touch(connection) } }

    /// Writes the replies that became ready in this turn, and resumes clients that were paused.
    package func flushSessions() {
        for connection in clients.takeTouched() {
            guard let session = sessions[connection] else { continue }
            session.channel.isTouched = false
            flush(session)
        }
    }

    private func flush(_ session: Session) { sessions.adapters[session]?.flush(session) }

    /// Sends the turn's output to NATS clients and other nodes, and enforces `client_memory`.
    package func endTurn() {
        router.system?.resume()
        resolver.reportFreshness()
        storedUsers.flush()
        sessions.adapters.leaf?.endTurn()
        nats.flush()
        shedClients()
        sessions.large.admitWaiting { session in
            let client = router.hub.clients[session.connection]
            guard client.map({ !$0.isHeld && !$0.isStalled }) ?? session.isReading else { return }
            shard.emit(.setReading(session.connection, true))
        }
        sessions.clientMemory.deliveredBytes = 0
        sessions.clientMemory.discardedBytes = 0
        quotas.flush()
        router.flushRoutes()
    }

    /// The time of the next check of all clients, or `nil` while one is logging in.
    ///
    /// A login has short timeouts, and needs frequent calls of ``sweepSessions()``.
    package var nextSessionSweep: Instant? { gate.isEmpty ? nextSweep : nil }

    /// Checks all clients for timeouts, about once a second.
    package func sweepSessions() {
        storedUsers.sweep()
        gate.sweep()
        sessions.adapters.leaf?.advance()
        guard nextSweep <= shard.now else { return }
        nextSweep = shard.now + shard.limits.clients.sweepInterval
        for session in sessions.large.overdue {
            let client = ("client", label(of: session.connection) ?? "")
            shard.trace(.warning, "client disconnected: its large message is overdue", [client])
            shed(session)
        }
        review.sweep()
        sessions.unverified.sweep()
        for adapter in sessions.adapters.all { adapter.sweep() }
        bridge.sweep()
        router.system?.sweep()
    }

    // MARK: Users

    /// Takes the facts that the host has verified about a client.
    package func identified(_ connection: ConnectionID, _ identity: ConnectionIdentity) {
        gate.identified(connection, identity)
    }

    /// Admits or closes a connection whose credentials the host has checked.
    package func authenticated(_ connection: ConnectionID, _ verdict: Verdict) {
        gate.authenticated(connection, verdict)
    }

    /// Acts on the host's work on JWTs.
    package func handle(_ event: TokenEvent) {
        switch event {
        case .callOut(let connection, let callout): gate.callOut(connection, callout)
        case .refused(let connection, let reason): gate.refuse(connection, reason)
        case .store(let token, let record): resolver.store(record, token)
        case .publish(let message): resolver.publish(message)
        }
    }

    /// Applies reloaded users and accounts, also to the clients that are already connected.
    package func reload(_ policy: AccessPolicy) {
        shard.reload(policy)
        bridge.reload()
        callouts.reload(policy)
        resolver.reload(policy)
        review.reload(policy)
        quotas.reload()
        sessions.adapters.leaf?.reload()
    }

    /// Replaces the subject mappings of the global account.
    package func reload(_ mappings: [SubjectMapping]) {
        sessions.spaces.global.mapper.reload(mappings)
        sessions.adapters.leaf?.reload()
    }

    // MARK: Limits

    /// Applies reloaded limits, also to the clients that are already connected.
    package func reload(_ new: ClientLimits) {
        if new.payloadBytes != shard.limits.clients.payloadBytes { announcer.infoChanged() }
        shard.reload(new)
        sessions.clientMemory.limit = new.memoryBytes
        for client in router.hub.clients.values where !client.ping.isFirst {
            let interval = new.pingInterval(on: client.session.port)
            client.ping.next = min(client.ping.next, shard.now + interval)
        }
    }

    /// Disconnects the worst clients if `client_memory` is exceeded.
    private func shedClients() {
        guard sessions.clientMemory.isExceeded else { return }
        let victims = sessions.victims()
        let events = sessions.clientMemory.report(victims) { label(of: $0.connection) ?? "" }
        for event in events { shard.emit(.trace(event)) }
        for session in victims { shed(session) }
    }

    private func shed(_ session: Session) {
        sessions.adapters[session]?.close(session, session.memoryNotice)
        if session.ledger.hasBacklog { shard.emit(.abort(session.connection)) }
        closeSession(session.connection, .clientMemory)
    }

    // MARK: Status

    /// A client's address and name, for the log; `nil` if the connection is not a client's.
    package func label(of connection: ConnectionID) -> String? {
        router.hub.clients[connection]?.label ?? sessions[connection]?.address
    }

    /// Whether a NATS client has a publish that is not answered yet.
    package var owesNATSReplies: Bool { router.hub.owesReplies }

    /// The metrics of all components.
    package var metrics: [Metric] {
        sessions.metrics + router.metrics + bridge.metrics + quotas.metrics
    }
}
