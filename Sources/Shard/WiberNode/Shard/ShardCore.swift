import WiberAppService
import WiberAuth
public import WiberBase
import WiberBroker
import WiberCluster
import WiberCopies
public import WiberDedup
import WiberDelivery
import WiberFrontend
public import WiberIndexFiles
import WiberJetStreamService
import WiberLeafService
public import WiberLog
import WiberMQTTService
import WiberMonitoring
import WiberRepair
import WiberReplica
public import WiberShardContext
import WiberStorage
import WiberTextService
import WiberTopic
import WiberTransport

/// A shard: a state machine that takes events and returns effects.
///
/// It runs on one thread without I/O, so that the simulator can run it too. The host only moves
/// bytes and runs jobs (docs/design/code.md#pure-core). A turn is a burst of events followed by
/// one call of ``endTurn(at:effects:isPartial:)``, which finishes chunks, builds frames and submits
/// jobs.
///
/// This class has no logic of its own. It builds the components, dispatches events to them, and is
/// the delegate of each. The order of its calls is behaviour.
public final class ShardCore {
    let shard: ShardContext
    let storage: Storage
    let transport: Transport
    let replicas: Replicas
    let repair: Repair
    let cluster: Cluster
    let broker: Broker
    let consumers: ConsumerService
    let copies: CopyService
    let jetStream: JetStreamService
    let frontend: Frontend
    let text: TextService
    let leaves: LeafService?
    let monitoring: Monitoring
    let mqtt: MQTTService?
    private let app: AppService?
    let applier: MetaApplier
    let shutdown: Shutdown
    let topics: TopicComponents
    private let sweeper: Sweeper
    let status: NodeStatus
    /// A read-only view of the shard, for the simulator and for tests.
    package let inspector: ShardInspector

    /// The limit on passes over dirty groups and touched clients in one turn.
    private static let roundsPerTurn = 8

    /// The number of turns that have ended.
    private(set) var turnCount: UInt64 = 0

    /// Starts a node from the state that was recovered from its disk.
    ///
    /// `reader` performs blocking reads during the start, and `cachedReader` reads that never block
    /// (docs/design/reads.md#places). All random choices derive from `random`.
    ///
    /// - Precondition: `recovery` was returned together with `store`, and `ids` and `indexes` are
    ///   from its disk.
    public init(
        configuration: NodeConfiguration,
        limits: NodeLimits = NodeLimits(),
        store: LogStore,
        recovery: Recovery,
        ids: IDDirectory,
        indexes: IndexDirectory,
        reader: @escaping (ReadPlan) throws(LogError) -> [Chunk],
        cachedReader: @escaping MessagePlace.Reader = { _, _, _ in nil },
        hashes: Hashes,
        random: KeyedRandom,
        time: ShardTime
    ) {
        shard = ShardContext(
            configuration: configuration,
            limits: limits,
            superblock: store.writer.superblock,
            hashes: hashes,
            random: random,
            time: time
        )
        storage = Storage(shard, store: store, reader: reader, cachedReader: cachedReader)
        transport = Transport(shard, storage)
        replicas = Replicas(shard, storage, store.writer, transport, seed: random.tableSeed)
        repair = Repair(shard, storage, store.maintenance, transport, replicas)
        cluster = Cluster(shard, storage, store.writer, transport, replicas)
        broker = Broker(shard, storage, transport, replicas, repair, cluster)
        consumers = ConsumerService(shard, storage, transport, replicas, cluster, broker)
        copies = CopyService(consumers)
        jetStream = .init(shard, storage, transport, replicas, cluster, broker, consumers, copies)
        let services: FrontendDependencies =
            .init(shard, storage, transport, replicas, repair, cluster, broker, jetStream)
        frontend = Frontend(services, consumers, seed: random.tableSeed)
        text = TextService(services, frontend)
        leaves = LeafService(services, frontend)
        monitoring = Monitoring(services, frontend, leaves)
        mqtt = MQTTService(shard, replicas, cluster, broker, jetStream, frontend)
        app = AppService(services, copies, frontend)
        let lower = NodeDependencies(
            shard: shard,
            storage: storage,
            writer: store.writer,
            transport: transport,
            replicas: replicas,
            repair: repair,
            cluster: cluster,
            broker: broker,
            consumers: consumers,
            copies: copies,
            jetStream: jetStream,
            frontend: frontend,
            text: text,
            leaves: leaves,
            monitoring: monitoring,
            mqtt: mqtt,
            app: app
        )
        applier = MetaApplier(lower)
        shutdown = Shutdown(lower)
        topics = TopicComponents(lower)
        sweeper = Sweeper(lower, topics, shutdown)
        status = NodeStatus(lower)
        inspector = ShardInspector(lower, sweeper)
        start(recovery, ids, indexes)
    }

    /// Handles one event.
    ///
    /// Its effects are returned by ``endTurn(at:effects:isPartial:)``.
    public func handle(_ event: ShardEvent, at time: ShardTime) {
        shard.setTime(time)
        shard.markPendingWork()
        if !event.isPeriodic { sweeper.noteActivity() }
        switch event {
        case .identified(let connection, .node(let name)):
            transport.links.certify(connection, as: name)
        case .clientOpened(let connection, let address, let nonce, let port):
            frontend.openSession(connection, address, nonce: nonce, port: port)
        case .identified(let connection, let identity): frontend.identified(connection, identity)
        case .authenticated(let connection, let verdict):
            frontend.authenticated(connection, verdict)
        case .accessReloaded(let policy): frontend.reload(policy)
        case .tokens(let event): frontend.handle(event)
        case .peerAccepted(let connection, let address):
            transport.links.accept(connection, from: address)
        case .dialed(let connection): transport.links.connected(connection)
        case .hubDialed(let connection, let greeting): leaves?.dialed(connection, greeting)
        case .dialFailed(let connection, let reason):
            if leaves?.dialFailed(connection, reason) != true {
                transport.links.dialFailed(connection, reason)
            }
        case .discovered(let node):
            if cluster.discovery.record(node) { cluster.membership.nodesChanged() }
        case .foundCluster: cluster.discovery.foundCluster()
        case .closed(let connection, let wasReset):
            if !frontend.closed(connection), !text.closed(connection) {
                transport.links.closed(connection, wasReset: wasReset)
            }
        case .inputEnded(let connection): frontend.inputEnded(connection)
        case .writable(let connection, let isWritable): writable(connection, isWritable)
        case .sendProgressed(let connection): frontend.sendProgressed(connection)
        case .backlog(let connection, let backlog): frontend.charge(backlog, to: connection)
        case .outputInTransit(let bytes): frontend.sessions.clientMemory.chargeTransit(bytes)
        case .limitsReloaded(let limits): frontend.reload(limits)
        case .diskLimitsReloaded(let limits): storage.disk.reload(limits)
        case .mappingsReloaded(let mappings): frontend.reload(mappings)
        case .certificatesLoaded(let first): transport.detector.announce(first)
        case .tick: break
        case .logCompleted(let job): logCompleted(job)
        case .flushCompleted(let job): flushCompleted(job)
        case .markCompleted: storage.log.completeMark()
        case .diskFull(let job, let path): storage.disk.jobBlocked(job, path)
        case .diskSpace(let free, let size, let emergency, let preallocated):
            storage.disk.didMeasure(free: free, size: size, preallocated, emergency: emergency)
        case .diskResponds: storage.disk.jobSucceeded(.hung)
        case .clockError(let error): shard.clock.setKernelError(error)
        case .readCompleted(let token, let result): storage.diskReads.readCompleted(token, result)
        case .recoveryCompleted(let token, let result):
            repair.segmentRepair.recoveryCompleted(token, result)
        case .idsCompleted(let token, let result): replicas.ids.jobCompleted(token, result)
        case .indexCompleted(let token, let result): replicas.subjects.jobCompleted(token, result)
        case .archiveCompleted(let token, let result): storage.archive.jobCompleted(token, result)
        case .remote(let event): copies.handle(event)
        case .admin(let token, let command, let account):
            jetStream.commands.submit(token, command, in: account)
        case .lameDuck: shutdown.beginLameDuck()
        case .shutdown: shutdown.begin()
        }
    }

    /// Handles bytes from a client or a peer, which are borrowed only for this call.
    ///
    /// Afterwards, the host must end the turn if ``awaitsTurn`` is `true`.
    public func receive(
        _ connection: ConnectionID,
        _ bytes: UnsafeRawBufferPointer,
        at time: ShardTime
    ) {
        shard.setTime(time)
        sweeper.noteActivity()
        if shard.work.perform(.clients, { frontend.receive(bytes, on: connection) }) {
            shard.markPendingWork()
        } else {
            transport.links.receive(bytes, on: connection)
        }
    }

    /// Whether the host must call ``endTurn(at:effects:isPartial:)``.
    ///
    /// Heartbeats alone do not require it.
    public var awaitsTurn: Bool {
        shard.hasPendingWork || shard.hasEffects || hasUnfinishedTurn
    }

    /// Whether so much output is waiting that the turn should end before more input is taken.
    public var hasMuchToSend: Bool { frontend.hasMuchToSend }

    /// Ends a turn, and replaces the contents of `effects` with everything that the host must do.
    ///
    /// A turn `isPartial` if the host ends it early for ``hasMuchToSend``, and polls no sockets
    /// afterwards. Such a turn does not renew the budgets for work.
    public func endTurn(at time: ShardTime, effects: inout [ShardEffect], isPartial: Bool = false) {
        shard.setTime(time)
        shard.clearPendingWork()
        if sweeper.nextDeadline <= shard.now { shard.work.perform(.sweep) { sweeper.runTimers() } }
        if !isPartial {
            frontend.resumeLeftovers()
            jetStream.resumeLeftovers()
        }
        consumers.beginTurn()
        let slice = replicas.groups.slice()
        var rounds = 0
        while hasUnfinishedTurn, rounds < Self.roundsPerTurn {
            rounds += 1
            if replicas.groups.hasDirty {
                shard.work.perform(.topics) {
                    replicas.groups.forEachDirty(within: slice) { endTurn(of: $0) }
                }
            }
            if consumers.hasWork { shard.work.perform(.deliveries) { consumers.run() } }
            broker.internalPublisher.flush()
            if jetStream.steps.hasReady { shard.work.perform(.requests) { jetStream.steps.run() } }
            if let mqtt { shard.work.perform(.clients) { mqtt.run() } }
            if let app { shard.work.perform(.clients) { app.run() } }
            if transport.clients.hasTouched {
                shard.work.perform(.clients) { frontend.flushSessions() }
            }
        }
        consumers.endTurn()
        frontend.endTurn()
        transport.tunnels.flush()
        if !shutdown.isOver { storage.log.submitJobs() }
        replicas.ids.startLookups()
        replicas.idUpkeep.advance()
        replicas.subjectUpkeep.advance()
        transport.links.flush()
        storage.log.updateClosingBatchDeadline()
        sweeper.endTurn()
        turnCount += 1
        if !isPartial {
            shard.work.renew()
            replicas.consensus.endTurn()
        }
        shard.takeEffects(into: &effects)
    }

    /// The time at which ``ShardEvent/tick`` is due, if nothing else happens.
    public var nextDeadline: Instant {
        guard !hasUnfinishedTurn, !frontend.hasLeftovers, !jetStream.hasLeftovers else {
            return shard.now
        }
        let ports = min(mqtt?.nextDeadline ?? .distantFuture, app?.nextDeadline ?? .distantFuture)
        let own = min(sweeper.nextDeadline, consumers.nextDeadline, jetStream.steps.nextDeadline)
        return min(own, frontend.nextDeadline, ports)
    }

    private func start(_ recovery: Recovery, _ ids: IDDirectory, _ indexes: IndexDirectory) {
        replicas.ids.load(ids)
        replicas.subjects.load(indexes)
        storage.connect(to: self)
        transport.connect(to: self)
        replicas.connect(to: self)
        repair.connect(to: self)
        cluster.connect(to: self)
        transport.peers.addConfiguredPeers()
        replicas.lifecycle.load(recovery)
        repair.begin(impaired: recovery.impaired)
        replicas.lifecycle.openMetaGroup(recovery)
        cluster.membership.nodesChanged()
        replicas.clocks.updateClock()
    }

    private func endTurn(of slot: GroupSlot) {
        cluster.endTurn(of: slot)
        consumers.endTurn(of: slot)
        copies.endTurn(of: slot)
        broker.endTurn(of: slot)
        jetStream.leader.endTurn(of: slot)
        jetStream.requester.checkLeader(of: slot)
        text.subscriptions.deliver(slot)
    }

    private var hasUnfinishedTurn: Bool {
        replicas.groups.hasDirty || transport.clients.hasTouched || consumers.hasWork
            || jetStream.steps.hasReady || mqtt?.hasWork == true || app?.hasWork == true
    }
}
