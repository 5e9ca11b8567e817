package import WiberBase
package import WiberLog
package import WiberTopic

/// The time, settings, random source and effect buffer that all components of a shard share.
package final class ShardContext {
    package let configuration: NodeConfiguration
    package var limits: NodeLimits
    package let digester: Digester
    /// This node's number; it changes once, when a new node joins a cluster.
    package var selfID: NodeID
    package var random: RandomSource
    package let clock: NodeClock
    package let startedAt: Instant
    package var diskPace = DiskPace()
    /// Never the same in two processes of a node.
    private var nextToken: UInt64
    private var nextDialedConnection: UInt64 = 1
    package var nextSweep = Instant.zero
    package var nextTopicSweep = Instant.zero
    package private(set) var pendingEffects: [ShardEffect] = []
    /// Whether anything but beats has come since the last turn ended.
    package var hasPendingWork = false
    /// The monotonic clock at the last event.
    package private(set) var now: Instant
    /// Whether the shutdown has begun.
    package var isStopping = false
    /// Whether the node is in lame duck mode, and asks its clients to move.
    package var isLameDuck = false

    package init(
        configuration: NodeConfiguration,
        limits: NodeLimits,
        superblock: Superblock,
        digester: @escaping Digester,
        seed: UInt64,
        time: ShardTime
    ) {
        self.configuration = configuration
        self.limits = limits
        self.digester = digester
        self.time = time
        now = time.now
        clock = NodeClock(settings: configuration.clock, time: time)
        startedAt = time.now
        random = RandomSource(seed: seed)
        self.selfID = superblock.clusterID == .zero ? configuration.nodeID : superblock.nodeID
        nextToken = Self.firstToken(superblock)
        if Mutant.nodeNumberListed.isOn { self.selfID = configuration.nodeID }
        if Mutant.requestsNumberedAnew.isOn { nextToken = 1 }
    }

    /// Sets the clocks for the next event.
    package func setTime(_ time: ShardTime) {
        self.time = time
        now = time.now
        self.clock.read(time)
    }

    /// Runs the sweep at the end of this turn.
    package func requestSweep() { nextSweep = now }

    /// Runs the sweep no later than `deadline`.
    package func requestSweep(by deadline: Instant) { nextSweep = min(nextSweep, deadline) }

    /// Runs the sweep, including the slower one over all topics, at the end of this turn.
    package func requestTopicSweep() {
        nextSweep = now
        nextTopicSweep = now
    }

    /// Moves the effects of this turn to `effects`, whose storage is reused for the next turn.
    package func takeEffects(into effects: inout [ShardEffect]) {
        swap(&effects, &pendingEffects)
        pendingEffects.removeAll(keepingCapacity: true)
    }

    package func refuse(_ token: UInt64, _ text: String) {
        emit(.adminDone(token, .refused(text)))
    }

    package func newDialedConnection() -> ConnectionID {
        defer { nextDialedConnection += 2 }
        return ConnectionID(rawValue: nextDialedConnection)
    }

    /// This node as its own configuration has it.
    package var ownAddress: NodeAddress? {
        configuration.nodes.first { $0.name == configuration.nodeName }
    }

    /// The clocks at the last event.
    package private(set) var time: ShardTime

    package func emit(_ effect: ShardEffect) { pendingEffects.append(effect) }

    package func trace(
        _ level: TraceEvent.Level,
        _ message: StaticString,
        _ metadata: [(String, String)] = []
    ) {
        emit(.trace(TraceEvent(level: level, message: message, metadata: metadata)))
    }

    /// A number for a request, which no other request of this node has, or had before a restart: an
    /// answer that comes late must never pass for that to another request.
    package func token() -> UInt64 {
        defer { nextToken &+= 1 }
        return nextToken
    }

    private static func firstToken(_ superblock: Superblock) -> UInt64 {
        superblock.incarnation << 40 | superblock.storeID.low >> 25
    }
}
