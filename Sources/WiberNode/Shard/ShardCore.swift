public import WiberBase
public import WiberLog
import WiberMeta
import WiberRaft
public import WiberTopic
import WiberWire

/// A shard: groups, clients and lanes, driven by events and answering with effects.
///
/// Everything that decides is here and runs in one thread without I/O, so that the simulator can
/// run it; the host only moves bytes and runs jobs (docs/invariants.md, "Pure core"). A turn is a
/// burst of events, then one ``endTurn(at:effects:)``, in which chunks are sealed, frames built and
/// jobs handed out.
public final class ShardCore {
    let configuration: NodeConfiguration
    var limits: NodeLimits
    let digester: Digester
    /// This node's number; it changes once, when a new node joins a cluster.
    var selfID: NodeID
    /// Reads from disk where blocking is fine: at the start.
    let startupReader: (ReadPlan) throws(LogError) -> [Chunk]
    /// Sees each step of each Raft core, before what follows from it is done; the simulator's.
    package var raftWatcher: ((RaftStep) -> Void)?
    /// What the disk says of groups that are not in use yet, and of those that were taken into use.
    var recoveredGroups: [GroupID: Recovery.Group] = [:]
    var random: RandomSource
    /// The clocks at the last event.
    var time: ShardTime { didSet { clock.read(time) } }
    let clock: NodeClock
    let startedAt: Instant
    var store: LogStore
    var meta = MetaState()
    /// What ``metaInLog`` gave last, and for which log.
    var metaAhead: (applied: LogIndex, end: EntryID, state: MetaState)?
    /// Whether all that was decided about topics before this start has been heard.
    var areTopicsKnown = false
    /// Whether requests that are about topics wait, and since when there may be some.
    var holdsRequests = true
    var servesSince: Instant?
    /// Whether the topics of the configuration are still to be made, as the cluster is new.
    var awaitsTopics = false
    /// When the meta group's leader was asked how far that is.
    var topicsAskedAt: Instant?
    /// The longest window of each topic that was changed, as the meta log had it at the start.
    var windowsAtStart: [GroupID: UInt64] = [:]
    var groups: ContiguousArray<Group> = []
    var slotOfGroup: [GroupID: Int] = [:]
    var slotOfName: [[UInt8]: Int] = [:]
    /// Places of topics that are gone, for new ones.
    var freeSlots: [Int] = []
    /// Replicas that leave this node.
    var departures: [GroupID: Departure] = [:]
    /// Clients that are gone, the latest ``closedConnectionsMax`` of them.
    var closedConnections = RingBuffer<ConnectionReport>()
    var sessions: [ConnectionID: Session] = [:]
    let clientMemory: ClientMemory
    /// Clients that speak NATS.
    var nats: NATSHub
    /// Requests that a replica on another node answers, by the connection to it.
    var relays = RelayTable()
    /// Relays whose replica did not answer, until the next sweep.
    var waitingRelays: [Relay] = []
    /// By node number minus one; this node's own entry is unused, and there may be gaps.
    var peers: [Peer] = []
    /// The nodes as a member of the cluster has told them, while this one knows no better.
    var toldNodes: [NodeRecord] = []
    /// With which of ``groupsToRecover`` the last retry began.
    var recoveryTurn = 0
    /// Whether others belong to the cluster of whom this node does not know.
    var isBehind = false
    /// The cluster that this node is about to join, and as which of its nodes.
    var joining: (cluster: UniqueID, node: NodeID)?
    /// Why this node may not join the cluster, as a member says.
    var joinRefusal: String?
    /// Why this node cannot work with the others: the cluster is at a feature level that it does not
    /// know, or they speak no common version of the protocol between nodes.
    var versionRefusal: String?
    /// Nodes of the configuration that belong to another cluster than this one.
    var foreignGreeters: Set<String> = []
    /// Whether the configuration should be compared with the nodes that there are.
    var mustCompareNodes = false
    var peerOfLane: [ConnectionID: NodeID] = [:]
    /// Connections to the RPC port: the node, once its HELLO was accepted.
    var incoming: [ConnectionID: IncomingLane] = [:]
    /// Frames on lanes that this node dialled: only answers to HELLO come there.
    var outgoingReaders: [ConnectionID: FrameReader] = [:]
    var liveness = Liveness()
    /// The memory for message ids, of all topics together.
    let dedupBudget: DedupBudget
    let subjectBudget: SubjectBudget
    let deadlineBudget: DeadlineBudget
    /// The slot that comes first when subjects are looked after.
    var firstSweptSlot = 0
    var batches: [UInt64: BatchState] = [:]
    var forwards: [UInt64: OutstandingForward] = [:]
    var histories: [UInt64: HistoryJob] = [:]
    /// Backups that are being read here, by their number.
    var backups: [UInt64: BackupSession] = [:]
    var archiving = Archiving()
    /// Messages that somebody waits for.
    var messageReads: [UInt64: MessageRead] = [:]
    var reads: [UInt64: PendingRead] = [:]
    /// Damage that is being put right, by token.
    var repairs: [UInt64: RepairTask] = [:]
    /// Impaired groups whose segments are being read, by token.
    var recoveries: [UInt64: (group: GroupID, span: UInt64)] = [:]
    /// Groups that are not in use and whose repair is tried again at ``nextRecovery``.
    var groupsToRecover: Set<GroupID> = []
    var nextRecovery = Instant.zero
    /// What is done for groups that are not in use because they were damaged.
    var wounds: [GroupID: WoundTask] = [:]
    /// Topics of which closed segments are being fetched.
    var pulls: [GroupID: PullTask] = [:]
    var publishLoad = PublishLoad()
    var catchUpPace = CatchUpPace()
    var diskPace = DiskPace()
    var repairPace = RepairPace()
    var scrub = Scrub()
    var rewriting = Rewriting()
    /// What is to be erased from the write-ahead log.
    var erasing = Erasing()
    /// Reads that are under way for repairs of other nodes.
    var repairsServing = 0
    /// Commands that are under way, by their number.
    var adminTasks: [UInt64: AdminTask] = [:]
    /// Commands on their way to a leader, by the number of the request.
    var commandRequests: [UInt64: UInt64] = [:]
    /// Reads that found no leader yet.
    var unaskedReads: [(group: GroupID, context: UInt64)] = []
    var pendingTopics: [[UInt8]: PendingTopic] = [:]
    var waitingSubscriptions = WaitingSubscriptions()
    /// Who asks for topics that this node does not know.
    var lookups: [UInt64: TopicLookup] = [:]
    /// Topics that this node is to create as the meta leader, oldest first.
    var wantedTopics = RingBuffer<TopicConfiguration>()
    var namesOfWantedTopics: Set<String> = []
    /// What meta will be with the topics that are being proposed: the next ones go where there are fewer.
    var plannedMeta: MetaState?
    /// Never the same in two processes of a node.
    var nextToken: UInt64
    var nextDialedConnection: UInt64 = 1
    var nextBeat = Instant.zero
    var nextSweep = Instant.zero
    /// The time at which the next seal or durable mark is due, as of the end of the last turn.
    private(set) var sealAt = Instant.distantFuture
    /// Not later than the time at which the next node is to be dialled.
    var nextDial = Instant.zero
    var nextTopicSweep = Instant.zero
    /// The first slot that may campaign next, while many want to.
    var nextCampaign: Int?
    /// How often topics were swept.
    var topicSweeps = 0
    /// Until when each group is looked at in each sweep, by slot.
    var awakeUntil: ContiguousArray<Instant> = []
    /// When consensus of each group wants to be stepped, by slot; ``Instant/distantFuture`` without one.
    var raftDeadlines: ContiguousArray<Instant> = []
    /// Not later than the earliest deadline of any group.
    var nextRaftDeadline = Instant.zero
    var dirtyGroups: [Int] = []
    /// Groups whose forwarded publishes were refused: tried again at the next sweep.
    var retrySlots: Set<Int> = []
    /// Groups whose open chunk waits until the log thread is free.
    var postponedSlots: [Int] = []
    var touchedSessions: [ConnectionID] = []
    var pendingEffects: [ShardEffect] = []
    /// Whether anything but beats has come since the last turn ended.
    var hasNews = false
    var counters = Counters()
    var hasLogJob = false
    var hasFlushJob = false
    /// When the log thread got its job, or was done with the last one.
    var logJobSince = Instant.zero
    /// When to look again for replicas that can lead in place of those whose disk is full or hangs.
    var nextHandover = Instant.zero
    /// `nil` while the disk has room.
    var fullDisk: FullDisk?
    /// What was last said of the file system, in bytes.
    var diskSpace: (free: UInt64, size: UInt64)?
    var diskUsage = DiskUsage()
    var shutdown: ShutdownState?
    /// `nil` unless the node is to stop without haste.
    var lameDuck: LameDuckState?
    var bootstrap = Bootstrap()
    /// When this node may tell its tags again.
    var nextTagWord = Instant.zero
    /// Topics of which it was said that no nodes will do for them.
    var topicsWithoutPlace: Set<String> = []
    /// Topics of the configuration that somebody has deleted: they are not made again by themselves.
    var deletedByCommand: Set<String> = []
    /// Grows when a name or subject may mean another topic.
    var topicsVersion: UInt64 = 1
    /// Whether the meta leader should look again at what is to be proposed.
    var mustDecideMeta = true

    /// Starts a node from what its disk says.
    ///
    /// - Precondition: `recovery` came with `store`.
    public init(
        configuration: NodeConfiguration,
        limits: NodeLimits = NodeLimits(),
        store: LogStore,
        recovery: Recovery,
        reader: @escaping (ReadPlan) throws(LogError) -> [Chunk],
        digester: @escaping Digester,
        seed: UInt64,
        time: ShardTime
    ) {
        startupReader = reader
        self.configuration = configuration
        self.limits = limits
        clientMemory = ClientMemory(limit: limits.clients.memoryBytes)
        self.store = store
        self.digester = digester
        self.time = time
        clock = NodeClock(settings: configuration.clock, time: time)
        startedAt = time.now
        random = RandomSource(seed: seed)
        dedupBudget = DedupBudget(limit: configuration.memory.ids, seed: seed)
        subjectBudget = SubjectBudget(limit: configuration.memory.subjects, seed: seed)
        deadlineBudget = DeadlineBudget(limit: configuration.memory.timesToLive)
        let isBound =
            store.superblock.clusterID != .zero && !Mutant.nodeNumberListed.isOn
        selfID = isBound ? store.superblock.nodeID : configuration.nodeID
        let hasPort =
            configuration.nodes.first { $0.name == configuration.nodeName }?.rpcPort != nil
        nats = NATSHub(seed: seed, isAlone: !hasPort)
        let isNumberedAnew = Mutant.requestsNumberedAnew.isOn
        nextToken = isNumberedAnew ? 1 : Self.firstToken(store.superblock)
        addConfiguredPeers()
        recover(recovery)
        nodesChanged()
        updateClock()
    }

    /// Takes in one event; what follows from it comes out of ``endTurn(at:effects:)``.
    public func handle(_ event: ShardEvent, at time: ShardTime) {
        self.time = time
        hasNews = true
        switch event {
        case .clientOpened(let connection, let address): openSession(connection, address)
        case .peerAccepted(let connection, let address):
            incoming[connection] = IncomingLane(address: address, since: time.now)
        case .dialed(let connection):
            guard let relay = relays[connection] else { return laneConnected(connection) }
            // Its client may have no room now, and says so only when that changes.
            if sessions[relay.session]?.unwritableSince != nil {
                emit(.setReading(connection, false))
            }
        case .dialFailed(let connection, let reason): dialFailed(connection, reason)
        case .closed(let connection, let wasReset): closed(connection, wasReset: wasReset)
        case .inputEnded(let connection): inputEnded(connection)
        case .writable(let connection, let isWritable): writable(connection, isWritable)
        case .backlog(let connection, let backlog):
            clientMemory.charge(backlog, to: sessions[connection], at: time.now)
        case .limitsReloaded(let limits): reload(limits)
        case .tick: break
        case .logCompleted(let job):
            diskWorked(.log)
            logCompleted(job)
            if !hasFlushJob, !store.isOutOfRoom { diskWorked(.flush) }
            checkDiskQuota()
        case .flushCompleted(let job):
            hasFlushJob = false
            store.complete(job)
            if !store.isOutOfRoom { diskWorked(.flush) }
            repaired(job.repaired)
            continueRewrite()
        case .markCompleted: store.durableMark.completeJob()
        case .diskFull(let job, let path): diskFull(job, path)
        case .diskSpace(let free, let size): diskSpace(free, of: size)
        case .diskResponds: diskWorked(.hung)
        case .clockError(let error): clock.setKernelError(error)
        case .readCompleted(let token, let result): readCompleted(token, result)
        case .recoveryCompleted(let token, let result): recoveryCompleted(token, result)
        case .archiveCompleted(let token, let result): archiveCompleted(token, result)
        case .admin(let token, let command): administer(token, command)
        case .lameDuck: beginLameDuck()
        case .shutdown: beginShutdown()
        }
    }

    /// Takes in bytes of a client or of another node, borrowed for the time of the call; the turn is to
    /// be ended if ``awaitsTurn`` then says so.
    public func receive(
        _ connection: ConnectionID,
        _ bytes: UnsafeRawBufferPointer,
        at time: ShardTime
    ) {
        self.time = time
        let hadNews = hasNews
        hasNews = true
        if let client = nats.clients[connection] {
            counters.clientBytesReceived += UInt64(bytes.count)
            receive(bytes, from: client)
            client.charge(clientMemory, at: time.now)
        } else if sessions[connection] != nil {
            receiveFromClient(connection, bytes)
        } else if incoming[connection] != nil {
            hasNews = hadNews
            receiveOnIncomingLane(connection, bytes)
        } else if relays[connection] != nil {
            receiveOnRelay(connection, bytes)
        } else if let peer = peerOfLane[connection] {
            receiveOnOutgoingLane(connection, peer, bytes)
        }
    }

    /// Whether the turn has something to end: beats of other nodes alone ask for nothing.
    public var awaitsTurn: Bool { hasNews || !pendingEffects.isEmpty || hasUnfinishedTurn }

    /// Whether so much waits for clients that the turn should end before more is taken in.
    public var hasMuchToSend: Bool {
        nats.pendingBytes >= Self.muchToSend || clientMemory.isExceeded
    }

    private static let muchToSend = 256 << 10

    /// Ends a turn: everything that waited for more of the same goes out now.
    public func endTurn(at time: ShardTime, effects: inout [ShardEffect]) {
        self.time = time
        hasNews = false
        runTimers()
        deliverWaiting()
        nats.removeStale()
        var rounds = 0
        while hasUnfinishedTurn, rounds < 8 {
            rounds += 1
            let slots = dirtyGroups
            dirtyGroups.removeAll(keepingCapacity: true)
            for slot in slots { endTurn(of: slot) }
            flushSessions()
        }
        // Who fills each turn holds up no other one.
        if touchedSessions.count > 1 { touchedSessions.append(touchedSessions.removeFirst()) }
        flushNATS()
        shedClients()
        clientMemory.deliveredBytes = 0
        flushRoutes()
        handOutJobs()
        flushPeers()
        sealAt = min(sealDeadline, askStore { $0.durableMark.deadline })
        counters.turns += 1
        swap(&effects, &pendingEffects)
        pendingEffects.removeAll(keepingCapacity: true)
    }

    /// When ``ShardEvent/tick`` is due, if nothing else happens.
    public var nextDeadline: Instant {
        hasUnfinishedTurn || nats.hasWaiting || nats.hasStale
            ? time.now
            : min(min(nextBeat, nextSweep), min(min(nextDial, nextRaftDeadline), sealAt))
    }

    private var hasUnfinishedTurn: Bool { !dirtyGroups.isEmpty || !touchedSessions.isEmpty }

    // MARK: Helpers that every part uses

    /// Asks the logs something where they are: a call on a property would copy all of them first.
    func askStore<Answer>(_ ask: (inout LogStore) -> Answer) -> Answer { ask(&store) }

    /// Asks a topic's state something where it is.
    func askTopic<Answer>(_ slot: Int, _ ask: (inout TopicState) -> Answer) -> Answer {
        ask(&groups[slot].topic)
    }

    func emit(_ effect: ShardEffect) { pendingEffects.append(effect) }

    func trace(
        _ level: TraceEvent.Level,
        _ message: StaticString,
        _ metadata: [(String, String)] = []
    ) {
        emit(.trace(TraceEvent(level: level, message: message, metadata: metadata)))
    }

    /// A number for a request, which no other request of this node has, or had before a restart: an
    /// answer that comes late must never pass for that to another request.
    func token() -> UInt64 {
        defer { nextToken &+= 1 }
        return nextToken
    }

    private static func firstToken(_ superblock: Superblock) -> UInt64 {
        superblock.incarnation << 40 | superblock.storeID.low >> 25
    }

    func markDirty(_ slot: Int) {
        wake(slot)
        guard !groups[slot].isDirty else { return }
        groups[slot].isDirty = true
        dirtyGroups.append(slot)
    }

    func touch(_ connection: ConnectionID) {
        guard let session = sessions[connection], !session.isTouched else { return }
        session.isTouched = true
        touchedSessions.append(connection)
    }

    func name(of node: NodeID) -> String {
        let number = Int(node.node.rawValue)
        return number == 0 || number > peers.count ? "unknown" : peers[number - 1].address.name
    }

    /// The place of another node in `peers`.
    func place(of node: NodeID) -> Int? {
        let place = Int(node.node.rawValue) - 1
        guard place >= 0, place < peers.count, node.node != selfID, peers[place].isPresent else {
            return nil
        }
        return place
    }

    private func handOutJobs() {
        guard shutdown?.isOver != true else { return }
        if !hasLogJob, let job = store.nextJob() {
            hasLogJob = true
            logJobSince = time.now
            emit(.runLog(job))
        }
        if !hasFlushJob, let job = store.nextFlush() {
            hasFlushJob = true
            emit(.runFlush(job))
        }
        if let job = store.durableMark.nextJob(at: time.now) { emit(.runMark(job)) }
    }
}
