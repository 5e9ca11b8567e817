package import WiberAuth
package import WiberBase
package import WiberLog

/// The time, settings, random source and effect buffer that all components of a shard share.
///
/// The properties that every event reads skip the dynamic exclusivity check. They are only assigned,
/// never passed `inout`, so accesses cannot overlap. The compiler cannot prove that across targets.
package final class ShardContext {
    package let configuration: NodeConfiguration
    /// Computes the digests for deduplication.
    package let digester: Digester
    package let hashes: Hashes
    package let clock: NodeClock
    package let work: WorkMeter
    package let budgets = BudgetMonitor()
    package let tenancy = Tenancy()
    /// The rate limits for the writes that no publish causes.
    package private(set) lazy var ownWrites = OwnWrites(self)
    /// The monotonic time at which the shard was created.
    package let startedAt: Instant
    /// The `server_id` that clients see, which is the fingerprint of the store ID.
    package private(set) var serverID = ""

    @exclusivity(unchecked) package private(set) var limits: NodeLimits
    /// The remotes that are in force.
    package var remotes: [RemoteRoute]
    /// The disk limits that are in force, which `DiskHealth` replaces.
    package var diskLimits: DiskLimits
    /// The accounts that are in force.
    package private(set) var accounts: AccountTable { didSet { accountsChanged() } }
    /// The policy of the last reload, which decides whether a user can be stored.
    package private(set) var filePolicy: AccessPolicy
    /// This node's number, which changes only when a new node joins a cluster.
    package var selfID: NodeID { current.selfID }
    /// The seeded random source, whose draws must keep their order for a simulation to replay.
    package var random: KeyedRandom
    package var diskPace = DiskPace()

    /// The host's clocks at the current event.
    package var time: ShardTime { current.time }
    /// The monotonic clock at the current event.
    package var now: Instant { current.time.now }
    /// The number of times that the process has stood still for more than a second.
    package var freezeCount: UInt64 { current.freezeCount }
    /// The time of the next sweep, which handles retries and timeouts.
    @exclusivity(unchecked) package private(set) var nextSweep = Instant.zero
    private var nextTopicSweep = Instant.zero

    /// Whether anything other than heartbeats has arrived since the last turn ended.
    @exclusivity(unchecked) package private(set) var hasPendingWork = false
    /// Whether the shutdown has begun.
    package var isStopping: Bool { current.isStopping }
    /// Whether the node is in lame duck mode, and asks its clients to move.
    package private(set) var isLameDuck = false

    /// The values that all components read, which need no exclusivity check while they are private.
    private var current: (time: ShardTime, selfID: NodeID, isStopping: Bool, freezeCount: UInt64)
    private var pendingEffects: [ShardEffect] = []
    private let reads = ReadScheduler()
    private var innerCommands: [UInt64: (author: User?, completion: (AdminOutcome) -> Void)] = [:]
    private var nextToken: UInt64
    private var nextDialedConnection: UInt64 = 1

    package init(
        configuration: NodeConfiguration,
        limits: NodeLimits,
        superblock: Superblock,
        hashes: Hashes,
        random: KeyedRandom,
        time: ShardTime
    ) {
        self.configuration = configuration
        self.limits = limits
        accounts = configuration.access.accounts
        filePolicy = configuration.access
        remotes = configuration.jetStream.remotes
        diskLimits = DiskLimits(configuration)
        digester = hashes.digest
        self.hashes = hashes
        clock = NodeClock(settings: configuration.clock, time: time)
        work = WorkMeter(budget: limits.turnWork)
        startedAt = time.now
        self.random = random
        let id = superblock.clusterID == .zero ? configuration.nodeID : superblock.nodeID
        current = (time: time, selfID: id, isStopping: false, freezeCount: 0)
        nextToken = Self.firstToken(superblock)
        serverID = fingerprint(of: superblock.storeID).description
        if Mutant.nodeNumberListed.isOn { current.selfID = configuration.nodeID }
        if Mutant.requestsNumberedAnew.isOn { nextToken = 1 }
        accountsChanged()
    }

    // MARK: The node

    /// This node's entry in its own configuration; `nil` if it is not listed.
    package var ownAddress: NodeAddress? {
        configuration.nodes.first { $0.name == configuration.nodeName }
    }

    /// Adopts the number that the cluster has assigned to this node.
    package func adoptNodeID(_ id: NodeID) { current.selfID = id }

    /// Replaces the limits on clients, and records the time of the reload.
    package func reload(_ clientLimits: ClientLimits) {
        limits.clients = clientLimits
        limits.reloadedAt = now
    }

    /// Replaces the accounts and the users of the file.
    package func reload(_ policy: AccessPolicy) {
        filePolicy = policy
        accounts = policy.accounts
    }

    private func accountsChanged() {
        let global = accounts[.global]
        tenancy.reload(
            hasTenants: accounts.hasTenants,
            hasGlobalLimits: global?.limits != AccountLimits()
                || global?.jetStream != JetStreamLimits()
        )
    }

    /// Sets ``isLameDuck`` for the rest of the process.
    package func markLameDuck() { isLameDuck = true }

    /// Sets ``isStopping`` for the rest of the process.
    package func markStopping() { current.isStopping = true }

    // MARK: Turns and sweeps

    /// Sets the clocks for the next event.
    package func setTime(_ time: ShardTime) {
        let delay: Instant.Span = time.now.since(max(now, nextSweep))
        if delay > NodeClock.standstillMin {
            clock.noteStandstill(until: time.now)
            if delay > .seconds(1) { current.freezeCount += 1 }
        }
        current.time = time
        clock.read(time)
        work.resume()
    }

    /// Records an input after which the host must end the turn.
    package func markPendingWork() { hasPendingWork = true }

    /// Resets ``hasPendingWork``, when the end of a turn begins.
    package func clearPendingWork() { hasPendingWork = false }

    /// Runs the sweep at the end of this turn.
    package func requestSweep() { nextSweep = now }

    /// Runs the sweep no later than `deadline`.
    package func requestSweep(by deadline: Instant) { nextSweep = min(nextSweep, deadline) }

    /// Runs the sweep, including the slower one over all topics, at the end of this turn.
    package func requestTopicSweep() {
        nextSweep = now
        nextTopicSweep = now
    }

    /// Schedules the next sweep, and discards all earlier requests.
    package func scheduleSweep(after interval: Instant.Span) { nextSweep = now + interval }

    /// Returns whether the sweep over all topics is due, and if so schedules the next one.
    package func takeDueTopicSweep(interval: Instant.Span) -> Bool {
        guard nextTopicSweep <= now else { return false }
        nextTopicSweep = now + interval
        return true
    }

    // MARK: Effects

    /// Whether any effect is waiting for the end of the turn.
    package var hasEffects: Bool { !pendingEffects.isEmpty }

    /// The number of effects that are waiting for the end of the turn.
    package var effectCount: Int { pendingEffects.count }

    /// Queues an effect, which the host performs after the turn.
    package func emit(_ effect: ShardEffect) { pendingEffects.append(effect) }

    /// Queues an effect that reads from the disk, as soon as its topic's turn has come.
    ///
    /// The caller must pass the token to ``didFinishRead(_:)`` when the result arrives.
    package func emit(read: ShardEffect, token: UInt64, of group: GroupID, in account: AccountName)
    {
        reads.add(read, token: token, of: group, in: account)
        while let next = reads.next() { emit(next) }
    }

    /// Starts the next waiting read, if the token is that of a read.
    package func didFinishRead(_ token: UInt64) {
        reads.didEnd(token)
        while let next = reads.next() { emit(next) }
    }

    /// Removes the queued effects that `perform` has handled, so that the host does not get them.
    ///
    /// `perform` is called in the order of the queue, and must not emit effects.
    package func removeEffects(where perform: (ShardEffect) -> Bool) {
        pendingEffects = pendingEffects.filter { !perform($0) }
    }

    /// Queues a line for the node's log.
    package func trace(
        _ level: TraceEvent.Level,
        _ message: StaticString,
        _ metadata: [(String, any UTF8Text)] = []
    ) {
        let metadata = metadata.map { ($0, $1.description) }
        emit(.trace(TraceEvent(level: level, message: message, metadata: metadata)))
    }

    /// Ends the admin command with this token as refused.
    package func refuse(_ token: UInt64, _ code: ErrorCode, _ text: String) {
        finishCommand(token, .failed(code, text))
    }

    /// Returns the token for an admin command that a component of this shard submits.
    ///
    /// The outcome goes to `completion` instead of to the host.
    package func commandToken(
        by author: User? = nil,
        completion: @escaping (AdminOutcome) -> Void
    ) -> UInt64 {
        let token = token() | 1 << 63  // The host counts its tokens from zero.
        innerCommands[token] = (author, completion)
        return token
    }

    /// Returns the user on whose access the command with this token depends, if there is one.
    package func author(of token: UInt64) -> User? { innerCommands[token]?.author }

    /// Reports the outcome of the admin command with this token.
    package func finishCommand(_ token: UInt64, _ outcome: AdminOutcome) {
        guard let completion = innerCommands.removeValue(forKey: token)?.completion else {
            return emit(.adminDone(token, outcome))
        }
        completion(outcome)
    }

    /// Moves the effects of this turn to `effects`, whose storage is reused for the next turn.
    package func takeEffects(into effects: inout [ShardEffect]) {
        swap(&effects, &pendingEffects)
        pendingEffects.removeAll(keepingCapacity: true)
    }

    // MARK: Identifiers

    /// Returns a new identifier for a request.
    ///
    /// Tokens do not repeat after a restart, so a late reply never matches another request.
    package func token() -> UInt64 {
        defer { nextToken &+= 1 }
        return nextToken
    }

    /// Returns a new identifier for a ``ShardEffect/dial(_:host:port:)``.
    package func newDialedConnection() -> ConnectionID {
        defer { nextDialedConnection += 2 }
        return ConnectionID(rawValue: nextDialedConnection)
    }

    /// A digest of a cluster or store ID, which strangers may see; zero stays zero.
    ///
    /// Without peer TLS, the ID itself is enough to pose as a node.
    package func fingerprint(of id: UniqueID) -> UniqueID {
        guard id != .zero else { return .zero }
        var bytes: [UInt8] = []
        id.encode(into: &bytes)
        let digest = bytes.withUnsafeBytes(digester)
        return UniqueID(high: digest.high, low: digest.low)
    }

    /// Gives each incarnation of each data directory its own range of tokens.
    private static func firstToken(_ superblock: Superblock) -> UInt64 {
        superblock.incarnation << 40 | superblock.storeID.low >> 25
    }
}
