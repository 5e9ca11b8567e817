import WiberBase
import WiberMeta
import WiberRaft
import WiberReplica
import WiberShardContext
import WiberTransport

/// Knows whether this node is cut off from its cluster, so that other clusters can leave it
/// (docs/design/copies.md#link-health).
package final class ClusterContact {
    /// The time without a majority or a meta leader that no ordinary election takes.
    private static let patience = Instant.Span.seconds(5)

    private let shard: ShardContext
    private let peers: PeerTable
    private let groups: GroupTable
    private let meta: MetaStore

    private var lostAt: Instant?
    package private(set) var isCutOff = false

    init(_ lower: ClusterDependencies, _ meta: MetaStore) {
        shard = lower.shard
        peers = lower.transport.peers
        groups = lower.replicas.groups
        self.meta = meta
    }

    /// The server IDs of the nodes that this node has not heard for several seconds.
    package var lostServers: [String] {
        peers.present.filter { peers.isDead($0.id) }.map {
            shard.fingerprint(of: meta.state.node($0.id)?.storeID ?? $0.storeID).description
        }
    }

    /// Updates ``isCutOff``, and returns whether it has changed.
    package func review() -> Bool {
        lostAt = hasContact ? nil : lostAt ?? shard.now
        let wasCutOff = isCutOff
        isCutOff = lostAt.map { shard.now.since($0) >= Self.patience } ?? false
        return isCutOff != wasCutOff
    }

    private var hasContact: Bool {
        guard peers.contains(where: { !peers.isUp($0.id) }), !shard.configuration.isMesh else {
            return true
        }
        return groups.meta.leader.map(peers.isUp) == true
            && groups.meta.raft?.configuration.isQuorum(peers.isUp) == true
    }
}
