package import WiberBase
import WiberLog
import WiberMeta
package import WiberRaft
import WiberReplica
import WiberShard
import WiberStorage
import WiberTransport
package import WiberWire

/// Forms a new cluster, and decides whose votes count until then.
///
/// A cluster forms once (docs/invariants.md, "Cluster formation"): who may elect whom before
/// everybody knows that it has.
///
/// A data directory that was lost takes its promises along; the empty one in its place must not
/// help to elect a leader that lacks what the lost one had acknowledged. The meta log names the
/// store of each node, and an entry that names a store comes after all that its predecessor could
/// acknowledge. So a candidate counts the votes of the stores that its own log names, committed or
/// not: what it might lack cannot depend on them. Before there is such a log, a node that lost its
/// disk may vote twice in a term; so each term is one node's until its cluster has formed.
package final class Formation {
    private let shard: ShardContext
    private let log: LogScheduler
    private let peers: PeerTable
    private let groups: GroupTable
    private let meta: MetaStore
    private let membership: Membership

    var bootstrap = Bootstrap()

    init(_ lower: ClusterDependencies, _ meta: MetaStore, _ membership: Membership) {
        shard = lower.shard
        log = lower.storage.log
        peers = lower.transport.peers
        groups = lower.replicas.groups
        self.meta = meta
        self.membership = membership
    }

    /// What this node tells others in its beats.
    package var stage: Heartbeat.Formation {
        if log.store.superblock.clusterID != .zero { return .committed }
        return meta.stateInLog.isFormed ? .inLog : .none
    }

    private var hasMetFormed: Bool { peers.contains { $0.isPresent && $0.formation == .committed } }

    var formationObstacles: Bootstrap.Obstacles {
        Bootstrap.obstacles(
            among: peers.filter { $0.isPresent && $0.id != shard.selfID },
            isLogEmpty: groups.meta.lastEntry.index == .zero,
            isForced: shard.configuration.forcesBootstrap,
            at: shard.now
        )
    }

    /// Whether this node may try to lead: its log names its store, or it may found a cluster.
    package var mayCampaign: Bool {
        guard log.store.superblock.clusterID == .zero else { return true }
        let state = meta.stateInLog
        guard state.isFormed else { return formationObstacles.isEmpty }
        return state.node(shard.selfID)?.storeID == log.store.superblock.storeID
    }

    /// Whether this node may vote for another one: not for one that would form a second cluster.
    package func mayVote(for node: NodeID) -> Bool {
        guard log.store.superblock.clusterID == .zero, hasMetFormed else { return true }
        return peers.index(of: node).map { peers[$0].formation != .none } ?? false
    }

    /// Whether a vote for this node counts: if its log knows a cluster, then only from a store that
    /// the log names.
    package func countsVote(of node: NodeID) -> Bool {
        let state = meta.stateInLog
        guard state.isFormed else { return mayCampaign }
        guard !Mutant.unformedVotes.isOn else { return true }
        guard let place = peers.index(of: node), let record = state.node(node) else { return false }
        return record.storeID != .zero && record.storeID == peers[place].storeID
    }

    /// How many of so many nodes vote in meta: 3, from five nodes on 5; the others learn
    /// (docs/invariants.md, "Cluster formation").
    static func metaVoters(of nodes: Int) -> Int { nodes >= 5 ? 5 : min(3, nodes) }

    /// Who votes in meta when a cluster begins: the first of its nodes.
    private static func metaConfiguration(of nodes: Int) -> Configuration {
        let ids = (1...max(1, UInt64(nodes))).map { NodeID($0) }
        return Configuration(
            voters: Array(ids.prefix(metaVoters(of: ids.count))),
            learners: Array(ids.dropFirst(metaVoters(of: ids.count)))
        )
    }

    /// Who votes in meta before its log says so: for a node of a cluster as the first entry has it, or
    /// nobody; for others as their configuration has it.
    package func firstMetaConfiguration(_ log: [Chunk]) -> Configuration {
        for chunk in log {
            if case .form(_, let nodes)? = MetaCommand(chunk) {
                return Self.metaConfiguration(of: nodes.count)
            }
        }
        return self.log.store.superblock.clusterID == .zero && !shard.configuration.onlyJoins
            ? Self.metaConfiguration(of: shard.configuration.nodes.count)
            : Configuration(voters: [])
    }

    /// The first leader of an unformed cluster makes it one.
    func proposeFormation() {
        guard meta.mayDecide, !meta.state.isFormed, !bootstrap.isProposed else { return }
        bootstrap.isProposed = true
        let nodes = peers.prefix(shard.configuration.nodes.count).map { peer in
            var record = NodeRecord(peer.address)
            record.id = peer.id
            record.storeID = peer.id == shard.selfID ? log.store.superblock.storeID : peer.storeID
            return record
        }
        let cluster = UniqueID(high: shard.random.next(), low: shard.random.next() | 1)
        meta.propose(.form(clusterID: cluster, nodes: nodes))
    }

    /// Binds the stores of nodes that were not there when the cluster was formed.
    ///
    /// A founder is who its configuration says. Who joined later must know the cluster, if only from its
    /// log: until then it may become another one of its name, of which somebody tells it who is behind.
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

    package func formed(_ cluster: UniqueID) {
        shard.trace(.info, "cluster formed", [("cluster_id", "\(cluster)")])
        membership.nodesChanged()
        // A store that meta does not know yet joins once it is bound.
        guard meta.state.node(shard.selfID)?.storeID == log.store.superblock.storeID else { return }
        bind(cluster)
    }

    package func bind(_ cluster: UniqueID) {
        guard log.store.superblock.clusterID == .zero else { return }
        log.store.bind(clusterID: cluster, nodeID: shard.selfID)
        groups.meta.raft?.areTermsDivided = false
    }

    /// Allows a new proposal to form the cluster, because this node has been elected meta leader.
    package func didBecomeLeader() { bootstrap.isProposed = false }
}
