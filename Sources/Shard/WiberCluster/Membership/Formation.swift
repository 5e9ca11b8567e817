package import WiberBase
import WiberLog
import WiberMeta
package import WiberPeerProtocol
package import WiberRaft
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTransport

/// Forms a new cluster, and decides whose votes count in elections.
///
/// A cluster forms once (docs/design/membership.md#cluster-formation). When a data directory is
/// lost, its votes and acknowledgements are lost too. Its empty replacement must not help to elect
/// a leader that lacks entries which the old one acknowledged.
///
/// The meta log names the store of each node. The entry that names a store follows every entry that
/// the store's predecessor could have acknowledged. A candidate therefore counts votes only from
/// the stores that its own log names, committed or not
/// (docs/design/elections.md#whose-votes-count).
///
/// Before such a log exists, a node that lost its disk may vote twice in one term. Each term is
/// therefore reserved for one candidate until the cluster has formed.
package final class Formation {
    private let shard: ShardContext
    private let log: LogScheduler
    private let writer: LogWriter
    private let peers: PeerTable
    private let groups: GroupTable
    private let meta: MetaStore
    private let discovery: Discovery
    private let membership: Membership

    var bootstrap = Bootstrap()

    init(
        _ lower: ClusterDependencies,
        _ meta: MetaStore,
        _ discovery: Discovery,
        _ membership: Membership
    ) {
        shard = lower.shard
        writer = lower.writer
        log = lower.storage.log
        peers = lower.transport.peers
        groups = lower.replicas.groups
        self.meta = meta
        self.discovery = discovery
        self.membership = membership
    }

    /// The progress of formation on this node, which its heartbeats announce.
    package var stage: Heartbeat.Formation {
        if log.superblock.clusterID != .zero { return .committed }
        return meta.stateInLog.isFormed || meta.cursor.awaitsCheckpoint ? .inLog : .none
    }

    /// The founders that keep this node from founding a cluster.
    var obstacles: Bootstrap.Obstacles {
        Bootstrap.obstacles(
            among: peers.filter { $0.isPresent && $0.id != shard.selfID },
            isLogEmpty: groups.meta.lastEntry.index == .zero,
            isForced: shard.configuration.bootstrap.isForced,
            at: shard.now
        )
    }

    // MARK: Elections

    /// Whether this node may start an election.
    ///
    /// It may if it belongs to a cluster, if its log names its store, or if it may found a cluster.
    package var mayCampaign: Bool {
        guard log.superblock.clusterID == .zero else { return true }
        let state = meta.stateInLog
        guard state.isFormed else { return !meta.cursor.awaitsCheckpoint && obstacles.isEmpty }
        return state.node(shard.selfID)?.storeID == log.superblock.storeID
    }

    /// Whether this node may vote for `node`.
    ///
    /// It must not if `node` would form a second cluster.
    package func mayVote(for node: NodeID) -> Bool {
        guard log.superblock.clusterID == .zero, hasFormedPeer else { return true }
        return peers.index(of: node).map { peers[$0].formation != .none } ?? false
    }

    /// Whether this node, as a candidate, counts the vote of `node`.
    ///
    /// Once the log contains a cluster, only the stores that it names count.
    package func countsVote(of node: NodeID) -> Bool {
        let state = meta.stateWithNodesInLog
        guard state.isFormed else { return !meta.cursor.awaitsCheckpoint && mayCampaign }
        if Mutant.unformedVotes.isOn { return true }
        guard let peerIndex = peers.index(of: node), let record = state.node(node) else {
            return false
        }
        return record.storeID != .zero && record.storeID == peers[peerIndex].storeID
    }

    /// Allows a new proposal to form the cluster, because this node has been elected meta leader.
    package func didBecomeLeader() { bootstrap.isProposed = false }

    private var hasFormedPeer: Bool {
        peers.contains { $0.isPresent && $0.formation == .committed }
    }

    // MARK: Forming the cluster

    /// Proposes the `form` entry, as the leader of a cluster that has not formed yet.
    func proposeFormation() {
        guard meta.mayDecide, !meta.state.isFormed, !bootstrap.isProposed else { return }
        bootstrap.isProposed = true
        let nodes = peers.prefix(shard.configuration.nodes.count).map { peer in
            var record = NodeRecord(peer.address)
            record.id = peer.id
            record.storeID = peer.id == shard.selfID ? log.superblock.storeID : peer.storeID
            return record
        }
        let cluster = UniqueID(high: shard.random.next(), low: shard.random.next() | 1)
        meta.propose(.form(clusterID: cluster, nodes: nodes))
    }

    /// Registers the store of the next node that was absent at formation or was added later.
    ///
    /// A founder's configuration fixes its identity. A node that was added later must first know
    /// the cluster, at least from its log. Until then, a lagging member could assign it the
    /// identity of another node with the same name.
    func bindStores() {
        guard meta.mayDecide, meta.state.isFormed else { return }
        for peer in peers.present where peer.id != shard.selfID && peer.storeID != .zero {
            if let record = meta.state.node(peer.id), record.storeID == .zero,
                record.since == .zero || peer.formation != .none,
                !meta.state.nodes.contains(where: { $0.storeID == peer.storeID }),
                peer.levels?.contains(meta.state.level) ?? false
            {
                return meta.propose(.bindStore(node: peer.id, storeID: peer.storeID))
            }
        }
    }

    /// Handles the applied `form` entry.
    package func formed(_ cluster: UniqueID) {
        shard.trace(.info, "cluster formed", [("cluster_id", "\(cluster)")])
        membership.nodesChanged()
        // If the entry does not name this store, the node waits for a `bindStore` entry.
        guard meta.state.node(shard.selfID)?.storeID == log.superblock.storeID else { return }
        bind(cluster)
    }

    /// Records the cluster ID and this node's number in the superblock, unless it has them.
    package func bind(_ cluster: UniqueID) {
        guard log.superblock.clusterID == .zero else { return }
        writer.bind(clusterID: cluster, nodeID: shard.selfID)
        groups.endDividedTerms()
    }

    // MARK: Initial voters

    /// The meta group's configuration before any configuration entry.
    ///
    /// It follows from the `form` entry or a checkpoint in `log`. Without either, a founder takes
    /// it from the configuration file, and any other node starts with no voters.
    package func firstMetaConfiguration(_ log: [Chunk]) -> Configuration {
        for chunk in log {
            if case .form(_, let nodes)? = MetaCommand(chunk) {
                return Self.metaConfiguration(of: nodes.count)
            }
            if let cluster = CheckpointPiece(chunk)?.cluster {
                return Self.metaConfiguration(of: cluster.founderCount)
            }
        }
        // With routes, only a founder can have a log before it has a cluster ID.
        let isFounder =
            shard.configuration.routes == nil
            ? !shard.configuration.bootstrap.onlyJoins : discovery.isFounding || !log.isEmpty
        return self.log.superblock.clusterID == .zero && isFounder
            ? Self.metaConfiguration(of: shard.configuration.nodes.count)
            : Configuration(voters: [])
    }

    /// The number of meta voters in a cluster of `nodes` nodes.
    ///
    /// The other nodes are learners.
    static func metaVoters(of nodes: Int) -> Int { nodes >= 5 ? 5 : min(3, nodes) }

    /// The meta group of a new cluster, in which the lowest-numbered nodes vote.
    private static func metaConfiguration(of nodes: Int) -> Configuration {
        let ids = (1...max(1, UInt64(nodes))).map { NodeID($0) }
        return Configuration(
            voters: Array(ids.prefix(metaVoters(of: ids.count))),
            learners: Array(ids.dropFirst(metaVoters(of: ids.count)))
        )
    }
}
