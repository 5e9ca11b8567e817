package import WiberBase
import WiberBroker
import WiberCluster
import WiberFrontend
package import WiberLog
import WiberMeta
package import WiberRaft
import WiberRepair
package import WiberReplica
import WiberShard
import WiberStorage
package import WiberTime
import WiberTopic
import WiberTransport
package import WiberWire

/// A read-only view of a shard, for the simulator's checkers and for tests.
///
/// The inside of a shard, for checkers: read only, and only in simulations and tests.
package final class ShardInspector {
    private let shard: ShardContext
    private let storage: Storage
    private let transport: Transport
    private let replicas: Replicas
    private let repair: Repair
    private let cluster: Cluster
    private let broker: Broker
    private let frontend: Frontend

    init(_ lower: NodeDependencies) {
        shard = lower.shard
        storage = lower.storage
        transport = lower.transport
        replicas = lower.replicas
        repair = lower.repair
        cluster = lower.cluster
        broker = lower.broker
        frontend = lower.frontend
    }

    /// Why the node does not serve yet, if a group is being repaired.
    package var recoveryProblem: String? {
        cluster.readiness.recoveryProblem(ignoringSoleReplicas: false)
    }

    /// A topic that is where it may not be, though there are nodes for it; `nil` if there is none.
    package var needlesslyMisplaced: String? {
        let topic = cluster.meta.state.misplacedTopics.first { topic in
            let count = topic.configuration.replicas
            let placement = topic.configuration.placement
            return cluster.meta.state.place(replicas: count, on: placement).count == count
        }
        return topic?.configuration.name
    }

    /// What names this node's data directory.
    package var storeID: UniqueID { storage.log.store.superblock.storeID }

    /// Whether this node belongs to a cluster.
    package var isFormed: Bool { storage.log.store.superblock.clusterID != .zero }

    /// The store of each node by this node's meta log, committed or not; `nil`: no cluster in it.
    package var storesInLog: [NodeID: UniqueID]? {
        let state = cluster.meta.stateInLog
        guard state.isFormed else { return nil }
        return Dictionary(uniqueKeysWithValues: state.nodes.map { ($0.id, $0.storeID) })
    }

    /// This node's number.
    package var nodeNumber: NodeID { shard.selfID }

    /// Whether a node belongs to the cluster, as far as this one has applied the meta log.
    package func hasNode(_ node: NodeID) -> Bool { cluster.meta.state.node(node) != nil }

    /// The feature level of what this node writes.
    package var levelInForce: FeatureLevel { cluster.meta.level }

    /// Whether a replica here fetches closed segments from others.
    package var isCatchingUp: Bool { repair.fetcher.isFetching }

    /// Whether damage was found here that is not put right yet.
    package var isRepairing: Bool { repair.segmentRepair.isRepairing }

    /// The feature level, as this node has it.
    package var levels: LevelView {
        LevelView(
            applied: cluster.meta.state.level,
            onDisk: storage.log.store.superblock.level,
            nodes: cluster.meta.state.nodes.map { node in
                LevelView.Node(
                    id: node.id,
                    told: node.levels?.max,
                    hasCome: node.storeID != .zero,
                    isLeaving: node.isLeaving
                )
            }
        )
    }

    /// The level that is needed to read all of the meta log, committed or not.
    package var levelOfLog: FeatureLevel {
        let last = replicas.groups.meta.raft?.lastIndex ?? .zero
        let chunks = (try? entries(.meta, through: last)) ?? []
        return chunks.compactMap { MetaCommand($0)?.level }.max() ?? .base
    }

    /// Whether a data directory is one of the cluster's.
    package func hasStore(_ store: UniqueID) -> Bool {
        cluster.meta.state.nodes.contains { $0.storeID == store }
    }

    /// Whether any node is to come.
    package var expectsNode: Bool { cluster.meta.state.nodes.contains { $0.storeID == .zero } }

    /// Whether a node of a name is to come.
    package func expects(_ name: String) -> Bool {
        cluster.meta.state.nodes.contains { $0.name == name && $0.storeID == .zero }
    }

    /// Whether a node is on its way in or out.
    package var areNodesChanging: Bool {
        cluster.meta.state.nodes.contains { $0.isLeaving || $0.storeID == .zero }
    }

    /// The nodes, for people.
    package var nodesText: String {
        cluster.meta.state.nodes.map { node in
            "\(node.name)#\(node.id)\(node.isLeaving ? " leaves" : "")"
                + "\(node.storeID == .zero ? " did not come" : "")"
                + "\(cluster.meta.state.isInUse(node.id) ? " holds topics" : "")"
        }.joined(separator: ", ")
    }

    /// Whether a node is on its way out.
    package var hasLeavingNode: Bool { cluster.meta.state.nodes.contains(where: \.isLeaving) }

    /// Whether a node has come, and is not on its way out.
    package func isStaying(_ node: NodeID) -> Bool {
        cluster.meta.state.stayingNodes.contains { $0.id == node && $0.storeID != .zero }
    }

    /// Which process this is, of all that ran on this data directory.
    package var incarnation: UInt64 { storage.log.store.superblock.incarnation }

    /// How far this node, as leader of a group, counts the log of another node's process; `nil` if it
    /// does not lead, or has not been greeted by that process.
    package func match(_ id: GroupID, of node: NodeID, incarnation: UInt64) -> LogIndex? {
        guard let slot = replicas.groups.slotOfGroup[id], replicas.groups[slot].isLeader,
            let place = transport.peers.index(of: node),
            transport.peers[place].incarnation == incarnation
        else { return nil }
        return replicas.groups[slot].raft?.progress(of: node)?.match
    }

    /// How many groups this node knows.
    package var groupCount: Int { replicas.groups.count }

    /// Whether a topic exists, as far as this node has applied the meta log.
    package func knows(_ group: GroupID) -> Bool {
        group == .meta || cluster.meta.state.topic(group) != nil
    }

    /// Whether a topic is on its way to other nodes.
    package func isMoving(_ group: GroupID) -> Bool { cluster.meta.state.topic(group)?.move != nil }

    /// Whether this node has no room for messages, and hands over what it leads.
    package var isDiskFull: Bool { storage.disk.fullDisk != nil }

    /// Whether somebody has asked for something that is not done, such as another leader.
    package var hasCommands: Bool { cluster.commands.taskCount > 0 }

    /// Whether this node, as the meta leader, finds no nodes for a topic that is to be made.
    package func waitsForPlace(_ topic: String) -> Bool {
        replicas.groups.meta.isLeader && cluster.placement.unplacedTopics.contains(topic)
    }

    /// Whether a NATS client of this node has a publish whose outcome is still open.
    package var owesNATSReplies: Bool { frontend.owesNATSReplies }

    /// Whether a node shall lead nothing.
    package var hasDrainedNode: Bool { cluster.meta.state.nodes.contains(where: \.isDrained) }

    /// How often a group's consensus was stepped: unless it was, nothing of it has changed.
    package func stepCount(_ slot: Int) -> UInt64 { replicas.groups[slot].stepCount }

    /// How often the consensus of all groups was stepped.
    package var totalStepCount: UInt64 { replicas.groups.reduce(0) { $0 &+ $1.stepCount } }

    /// The term and vote with which a group came into use, as the disk had them.
    package func recoveredHardState(_ group: GroupID) -> HardState? {
        replicas.lifecycle.recoveredGroups[group].map {
            HardState(term: $0.term, votedFor: $0.votedFor)
        }
    }

    /// One group; `nil` if this node holds no replica of it.
    package func view(_ slot: Int) -> GroupView? {
        guard let raft = replicas.groups[slot].raft else { return nil }
        return GroupView(
            id: replicas.groups[slot].id,
            name: replicas.groups[slot].configuration.name,
            isArchived: replicas.groups[slot].configuration.isArchived,
            configuration: raft.configuration,
            role: raft.role,
            term: raft.currentTerm,
            leader: raft.leader,
            last: raft.lastEntry,
            durable: raft.durableIndex,
            commit: raft.commitIndex,
            applied: replicas.groups[slot].applied,
            firstSequence: replicas.groups[slot].topic.firstSequence,
            nextSequence: replicas.groups[slot].topic.appliedNextSequence,
            messages: replicas.groups[slot].topic.liveMessages,
            bytes: replicas.groups[slot].topic.liveBytes
        )
    }

    /// The group of a topic on this node, if it holds a replica of it.
    package func view(of topic: String) -> GroupView? {
        replicas.groups.slotOfName[Array(topic.utf8)].flatMap { view($0) }
    }

    /// Whether a message of a topic is gone from the middle, as far as this node has applied.
    package func isRemoved(_ topic: String, _ sequence: Sequence) -> Bool {
        guard let slot = replicas.groups.slotOfName[Array(topic.utf8)] else { return false }
        return replicas.groups[slot].topic.isRemoved(sequence)
    }

    /// What is to be erased from this node's disk and is not yet.
    package var erasures: Int { repair.eraser.totalPendingCount }

    /// The floor of a topic, as far as this node has applied the meta log.
    package func keepFrom(_ topic: String) -> UInt64? {
        replicas.groups.slotOfName[Array(topic.utf8)].flatMap {
            replicas.groups[$0].configuration.keepFrom
        }
    }

    /// The term of an entry; `nil` outside of this node's log.
    package func term(_ slot: Int, at index: LogIndex) -> Term? {
        replicas.groups[slot].raft?.log.term(at: index)
    }

    /// An entry that is in memory.
    package func chunk(_ group: GroupID, at index: LogIndex) -> Chunk? {
        storage.log.withStore { $0.chunk(group, at: index) }
    }

    /// All entries of a group from `index` to `end` that this node still has, memory and disk.
    ///
    /// - Throws: ``LogError`` if one of them cannot be read.
    package func entries(
        _ group: GroupID,
        through end: LogIndex
    ) throws(LogError) -> [Chunk] {
        guard var index = storage.log.store.firstIndex(group) else { return [] }
        var found: [Chunk] = []
        while index <= end {
            if let chunk = storage.log.store.chunk(group, at: index) {
                found.append(chunk)
            } else if let plan = storage.log.store.plan(group, from: index, byteBudget: 1 << 20) {
                let read = try storage.log.readBlocking(plan).filter {
                    $0.header.index >= index && $0.header.index <= end
                }
                guard !read.isEmpty else { break }
                found += read
            } else {
                break
            }
            index = (found.last?.header.index ?? index).next
        }
        return found
    }

    /// Describes a queue that exceeds its limit; `nil` if none does.
    package var queueOverLimit: String? {
        let queues =
            transport.clients.queueLimits + repair.queueLimits + cluster.queueLimits
            + broker.queueLimits
        let queue = queues.first { $0.count > $0.limit }
        return queue.map { "\($0.name): \($0.count) exceeds the limit of \($0.limit)" }
    }

    /// The state of the cluster shard.clock.
    package var timeStatus: TimeStatus { replicas.clocks.timeStatus }

    /// Calls `watcher` after each step of each Raft group, before the step's effects run.
    package func watchRaft(_ watcher: @escaping (RaftStep) -> Void) {
        replicas.consensus.watcher = watcher
    }

    /// Whether a majority has confirmed cluster time since this node started.
    package var isClockConfirmed: Bool { shard.clock.isConfirmed }

    /// The range that contains the true time; `nil` until a majority has been measured.
    package var clusterTimeBounds: ClosedRange<Timestamp>? { shard.clock.bounds }

    /// The measurement of a node's system clock; `nil` without a recent probe.
    package func clockReading(of node: NodeID) -> ClockReading? { shard.clock.reading(of: node) }
}
