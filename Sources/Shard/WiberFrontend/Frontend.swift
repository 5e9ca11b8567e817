package import WiberAuth
package import WiberBase
package import WiberBroker
import WiberClientProtocols
package import WiberCluster
package import WiberDelivery
package import WiberJetStreamService
import WiberPeerProtocol
package import WiberRepair
package import WiberReplica
package import WiberShardContext
package import WiberStorage
package import WiberSubject
package import WiberTransport

/// The components that translate client protocols into calls to the broker.
///
/// This class builds the components that all protocols share, and passes each connection event to
/// the ``ClientAdapter`` that handles it.
package final class Frontend {
    private let shard: ShardContext
    private let clients: ClientTable
    private let groups: GroupTable
    private let consumers: ConsumerService

    package let sessions: SessionTable
    package let router: NATSRouter
    package let announcer: InfoAnnouncer
    package let subscriptions: TopicSubscriptions
    package let proxy: ReadProxy
    package let listing: TopicListing
    package let monitor: NATSMonitor
    package let jetStreamMonitor: JetStreamMonitor
    package let quotas: ClientQuotas
    package let system: SystemService
    package let routing: SubjectRouting
    /// `nil` unless the node accepts leaves or is one.
    package let leaves: LeafService?
    package let domains: DomainRelay
    private let nats: NATSFrontend
    private let outlet: NATSOutlet
    private let bridge: AccountBridge
    private let meter: SessionMeter
    private let history: HistoryReader

    private let lines: LineFrontend
    private let gate: Gatekeeper
    private let review: AccessReview
    private let callouts: CalloutRelay
    private let resolver: ResolverRelay

    private var nextSweep = Instant.zero

    /// Builds the components on top of the lower layers; `seed` seeds the subject table.
    package init(
        _ shard: ShardContext,
        _ storage: Storage,
        _ transport: Transport,
        _ replicas: Replicas,
        _ repair: Repair,
        _ cluster: Cluster,
        _ broker: Broker,
        _ consumers: ConsumerService,
        _ jetStream: JetStreamService,
        seed: UInt64
    ) {
        let lower = FrontendDependencies(
            shard: shard,
            storage: storage,
            transport: transport,
            replicas: replicas,
            repair: repair,
            cluster: cluster,
            broker: broker,
            jetStream: jetStream
        )
        self.shard = shard
        clients = transport.clients
        groups = replicas.groups
        self.consumers = consumers
        sessions = SessionTable(lower, seed: seed)
        router = NATSRouter(lower, sessions)
        bridge = AccountBridge(lower, router)
        router.bridge = bridge
        outlet = NATSOutlet(sessions, router)
        consumers.output.outlet = outlet
        domains = DomainRelay(lower, router, outlet)
        announcer = InfoAnnouncer(lower, router)
        nats = NATSFrontend(lower, sessions, router, announcer)
        subscriptions = TopicSubscriptions(lower, sessions, router)
        proxy = ReadProxy(lower, sessions, router, subscriptions)
        meter = SessionMeter(lower, sessions, subscriptions, proxy)
        history = HistoryReader(lower, sessions, proxy, meter)
        listing = TopicListing(lower, subscriptions)
        let requests = LineRequests(lower, sessions, router, subscriptions, proxy, history, listing)
        lines = LineFrontend(
            lower,
            sessions,
            nats,
            meter,
            requests,
            (subscriptions, proxy, history)
        )
        routing = SubjectRouting(nats)
        (sessions.adapters.nats, sessions.adapters.text) = (nats, lines)
        leaves = shard.configuration.leaves.map { [routing] in LeafService($0, routing) }
        (sessions.adapters.leaf, router.leaves) = (leaves, leaves)
        jetStreamMonitor = JetStreamMonitor(lower)
        monitor = NATSMonitor(lower, sessions, router, announcer, jetStreamMonitor)
        system = SystemService(lower, router, announcer, monitor)
        router.system = system
        quotas = ClientQuotas(lower, router, announcer, subscriptions)
        (callouts, resolver) = (CalloutRelay(lower, router), ResolverRelay(lower, router))
        gate = Gatekeeper(lower, sessions, quotas, callouts)
        review = AccessReview(lower, router, gate)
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
        bridge.store = { [unowned nats] in nats.store($0, in: $1, from: $2) }
        bridge.reach = { [unowned outlet] in outlet.reach(of: $0, $1, in: $2, followsLinks: false) }
        bridge.reload()
    }

    // MARK: Connections

    /// Adds MQTT, before any event.
    package func install(mqtt adapter: any ClientAdapter) { sessions.adapters.mqtt = adapter }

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

    /// Handles bytes from a replica that serves a proxied read.
    package func receiveProxied(_ bytes: UnsafeRawBufferPointer, on connection: ConnectionID) {
        if let session = proxy.receive(bytes, on: connection) { meter.charge(session) }
    }

    /// Pauses or resumes delivery when a client's socket becomes full or writable again.
    package func writable(_ connection: ConnectionID, _ isWritable: Bool) {
        guard let session = sessions[connection] else { return }
        sessions.adapters[session]?.setWritable(session, isWritable)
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

    /// Releases the state of a connection that has closed.
    ///
    /// - Returns: `false` if the connection belongs neither to a client nor to the read proxy.
    package func closed(_ connection: ConnectionID) -> Bool {
        if sessions[connection] != nil {
            closeSession(connection)
            return true
        }
        guard proxy.owns(connection) else { return false }
        proxy.connectionEnded(connection)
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
        let report = monitor.rememberClosed(session, reason)
        let wasAnnounced = router.hub.clients[connection]?.hasConnected == true
        quotas.leave(session)
        sessions.clientMemory.close(session.ledger)
        gate.closed(connection)
        sessions.remove(connection)
        sessions.adapters[session]?.closed(session)
        system.events.closed(report, wasAnnounced: wasAnnounced)
    }

    // MARK: Turns

    /// Continues with the messages, subscriptions and input that the last turn left over.
    package func resumeLeftovers() {
        if outlet.sendPostponed() { consumers.connectionBecameWritable() }
        router.deliverWaiting()
        leaves?.resume()
        if router.hub.hasStale { shard.work.perform(.cleanup) { router.hub.removeStale() } }
        history.resumeYielded()
        sessions.input.resumeWaiting { session in
            if sessions[session.connection] != nil { flush(session) }
        }
    }

    /// Whether ``resumeLeftovers()`` or ``endTurn()`` has work, so that the next turn should start
    /// at once.
    package var hasLeftovers: Bool {
        router.hub.hasWaiting || router.hub.hasStale || router.hub.hasPostponedOutput
            || !router.postponed.isEmpty || sessions.input.hasWaiting || history.hasYielded
            || leaves?.hasLeftovers == true
    }

    /// The time at which a client that waits for a rate limit can continue.
    package var nextDeadline: Instant { sessions.input.nextDeadline }

    /// Whether so much output is waiting that the turn should end before more input is taken.
    package var hasMuchToSend: Bool {
        router.hub.pendingBytes >= 256 << 10 || sessions.clientMemory.isExceeded
    }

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
        system.resume()
        resolver.reportFreshness()
        leaves?.flush()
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

    /// Checks all clients for timeouts, about once a second.
    package func sweepSessions() {
        gate.sweep()
        leaves?.advance()
        domains.sweep()
        guard nextSweep <= shard.now else { return }
        nextSweep = shard.now + shard.limits.clients.sweepInterval
        for session in sessions.large.overdue {
            let client = ("client", label(of: session.connection) ?? "")
            shard.trace(.warning, "client disconnected: its large message is overdue", [client])
            shed(session)
        }
        review.sweep()
        for adapter in sessions.adapters.all { adapter.sweep() }
        bridge.sweep()
        system.events.sweep()
        proxy.sweep()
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
        shard.reload(policy.accounts)
        bridge.reload()
        callouts.reload(policy)
        resolver.reload(policy)
        review.reload(policy)
        quotas.reload()
        leaves?.reload()
    }

    /// Replaces the subject mappings of the global account.
    package func reload(_ mappings: [SubjectMapping]) {
        sessions.spaces.global.mapper.reload(mappings)
        leaves?.reload()
    }

    /// Ends the text subscriptions that a change of a topic's subjects makes forbidden.
    package func topicsChanged() { review.topicsChanged() }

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

    // MARK: Topics

    /// Starts the subscriptions that waited for a topic to be created.
    package func startWaitingSubscriptions(_ slot: GroupSlot) {
        for (connection, options) in subscriptions.waiting.take(groups[slot].qualifiedName) {
            sessions[connection]?.subscribedTopics.insert(groups[slot].id)
            var start = options
            start.from = options.from ?? Sequence(1)
            if groups[slot].proxiesReads {
                proxy.resumeSubscription(slot, start, for: connection)
            } else {
                subscriptions.subscribe(connection, slot, start)
            }
        }
        review.topicsChanged()
    }

    /// Moves all reads of a topic to another node, because the local replica is being removed.
    package func proxyReads(_ slot: GroupSlot) {
        let id = groups[slot].id
        for connection in subscriptions.subscribers(slot) {
            let current = sessions[connection]?.subscriptions.first { $0.group == id }
            _ = subscriptions.unsubscribe(connection, slot)
            let options = current?.resumption() ?? SubscribeOptions(from: nil, format: .text)
            proxy.resumeSubscription(slot, options, for: connection)
        }
        history.proxyAll(slot)
    }

    /// Ends all reads of a deleted topic, and stops capturing its subjects.
    ///
    /// Unanswered requests fail with `text`.
    package func topicDeleted(_ slot: GroupSlot, _ text: String) {
        let (id, name) = (groups[slot].id, groups[slot].configuration.name)
        history.failAll(of: id, text)
        for connection in subscriptions.subscribers(slot) {
            _ = subscriptions.unsubscribe(connection, slot)
            subscriptions.announceEnd(of: name, to: connection)
        }
        proxy.topicDeleted(id, named: name, text)
        for session in sessions.values { session.subscribedTopics.remove(id) }
        router.endCapture(id)
    }

    /// The topic that stores the publishes to a literal subject, after any mapping.
    ///
    /// - Returns: `nil` unless the same topic captures every destination.
    package func topicName(storing subject: String, in account: AccountName) -> ByteString? {
        let subjects =
            sessions.spaces.existing(account)?.mapper.destinations(of: subject) ?? [subject]
        let names = Set(subjects.map { listing.topicName(capturing: $0, in: account) })
        return names.count == 1 ? names.first ?? nil : nil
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
        [
            sessions.metrics, router.metrics, subscriptions.metrics, proxy.metrics, history.metrics,
            bridge.metrics, quotas.metrics, monitor.accounts.metrics, leaves?.metrics ?? [],
        ].flatMap { $0 }
    }
}
