import WiberBase
import WiberBroker
import WiberCluster
import WiberFrontend
import WiberLog
import WiberReplica
import WiberShard
import WiberStorage
import WiberTransport
import WiberWire

/// An orderly stop: leadership first, then goodbye, then the log's seal.
struct ShutdownState {
    let deadline: Instant
    var isFarewellSaid = false
    var isSealed = false
    /// The batch that the durable mark must cover before the process ends.
    var lastBatch: UInt64?
    /// Whether the host was told that it may end: nothing begins any more.
    var isOver = false
}

/// A node that is to stop without haste, so that its clients move one after another.
struct LameDuckState {
    /// When clients that have not left by themselves begin to be disconnected.
    let graceEnd: Instant
    /// When the last of them is.
    let end: Instant
    /// When to look again whether something is led here.
    var nextHandover: Instant
    /// How many clients there were at the end of the grace period.
    var clientsAtGraceEnd: Int?
}

/// Stops the node, at once or in lame duck mode.
///
/// Lame duck mode: nobody new, leadership handed over, clients asked to move and at last
/// disconnected, spread over the time; then a shutdown.
final class Shutdown {
    private let shard: ShardContext
    private let storage: Storage
    private let transport: Transport
    private let replicas: Replicas
    private let cluster: Cluster
    private let broker: Broker
    private let frontend: Frontend

    private var shutdown: ShutdownState?
    /// `nil` unless the node is to stop without haste.
    private var lameDuck: LameDuckState?

    init(_ lower: NodeDependencies) {
        shard = lower.shard
        storage = lower.storage
        transport = lower.transport
        replicas = lower.replicas
        cluster = lower.cluster
        broker = lower.broker
        frontend = lower.frontend
    }

    func beginLameDuck() {
        guard lameDuck == nil, shutdown == nil else { return }
        let duration = shard.configuration.lameDuck.duration
        let grace = min(shard.configuration.lameDuck.grace, duration)
        lameDuck = LameDuckState(
            graceEnd: shard.now + grace,
            end: shard.now + duration,
            nextHandover: shard.now
        )
        shard.markLameDuck()
        shard.trace(
            .info,
            "lame duck mode: asking clients to move to other nodes",
            [
                ("clients", "\(frontend.sessions.count)"),
                ("seconds", "\(duration.nanoseconds / 1_000_000_000)"),
            ]
        )
        shard.emit(.stopListening)
        frontend.announcer.nodesChanged()
        // A node without a cluster names no others, but its clients hear of the mode.
        frontend.announcer.announceNow()
        shard.requestSweep()
    }

    /// Goes on with lame duck mode, if this node is in it.
    func advanceLameDuck() {
        guard let state = lameDuck, shutdown == nil else { return }
        guard frontend.sessions.count > 0, shard.now < state.end else { return beginShutdown() }
        if state.nextHandover <= shard.now { handLeadershipOver() }
        guard shard.now >= state.graceEnd else { return }
        let first = state.clientsAtGraceEnd ?? frontend.sessions.count
        lameDuck?.clientsAtGraceEnd = first
        let passed = shard.now.since(state.graceEnd).nanoseconds
        let spread = max(1, state.end.since(state.graceEnd).nanoseconds)
        // In floating point: this is no matter of one client more or less.
        let share = max(0, 1 - Double(passed) / Double(spread))
        let mayStay = Int(Double(first) * share)
        guard frontend.sessions.count > mayStay else { return }
        let oldest = frontend.sessions.connections
        for connection in oldest.prefix(frontend.sessions.count - mayStay) {
            frontend.disconnect(connection)
        }
    }

    /// Lets others lead, also what this node comes to lead in the meantime.
    private func handLeadershipOver() {
        lameDuck?.nextHandover = shard.now + .seconds(1)
        for slot in replicas.groups.indices
        where replicas.groups[slot].isLeader && cluster.leadership.canOthersLead(slot) {
            cluster.leadership.handOver(slot)
        }
    }

    func beginShutdown() {
        guard shutdown == nil else { return }
        shard.trace(.info, "shutting down")
        for slot in replicas.groups.indices { broker.commits.seal(slot) }
        shutdown = ShutdownState(deadline: shard.now + .milliseconds(1_000))
        shard.markStopping()
        for slot in replicas.groups.indices
        where replicas.groups[slot].isLeader && replicas.groups[slot].hasOtherVoters {
            cluster.leadership.handOver(slot)
        }
        shard.requestSweep()
    }

    /// Goes on with a shutdown, if there is one.
    func advanceShutdown() {
        guard let state = shutdown else { return }
        let leads = replicas.groups.contains { $0.isLeader && $0.hasOtherVoters }
        let waits = transport.clients.owesReplies
        guard (!leads && !waits) || shard.now >= state.deadline else { return }
        guard !state.isFarewellSaid else {
            // What waits for room need not be waited for.
            if storage.disk.fullDisk?.isOnlyLow == false { return end() }
            if storage.log.hasFlushJob { return }
            if !state.isSealed {
                shutdown?.isSealed = true
                return storage.log.store.seal()
            }
            guard !storage.log.hasLogJob else { return }
            // Leaders may go on sending entries, so later batches are not waited for.
            let batch = state.lastBatch ?? storage.log.store.durableMark.batch
            shutdown?.lastBatch = batch
            if storage.log.store.durableMark.syncedBatch >= batch { end() }
            return
        }
        shutdown?.isFarewellSaid = true
        transport.links.broadcast(.goodbye)
        storage.log.store.flushAll()
        shard.requestSweep()
    }

    private func end() {
        guard shutdown?.isOver == false else { return }
        shutdown?.isOver = true
        shard.emit(.stopped)
    }

    /// Whether the host has been told that it may exit. No disk job starts after that.
    var isOver: Bool { shutdown?.isOver == true }
}
