import WiberBase
import WiberMeta
import WiberReplica
import WiberShardContext
import WiberTransport

/// Limits the time for which a node that is cut off admits its stored users
/// (docs/design/security.md#the-user-store).
///
/// A read index of the meta group renews the lease. The lease counts from the request, so the node
/// has applied every change that was committed before its start.
package final class UserLease {
    private let shard: ShardContext
    private let peers: PeerTable
    private let groups: GroupTable
    private let readIndex: ReadIndex
    private let meta: MetaStore
    private let topicSync: TopicSync

    private var start: Instant
    private var nextRequest = Instant.zero
    /// Whether the lease had ended at the last ``sweep()``.
    package private(set) var isExpired = false

    init(_ lower: ClusterDependencies, _ meta: MetaStore, _ topicSync: TopicSync) {
        shard = lower.shard
        peers = lower.transport.peers
        groups = lower.replicas.groups
        readIndex = lower.replicas.readIndex
        self.meta = meta
        self.topicSync = topicSync
        start = lower.shard.now
    }

    /// The length of a lease; `nil` for a single node, or if no user has ever been stored.
    private var length: Instant.Span? {
        guard meta.state.usersRevision > 0, meta.state.nodes.count > 1 else { return nil }
        return shard.limits.clients.userLease
    }

    /// Updates ``isExpired``, and asks for a renewal once a tenth of the lease has passed.
    package func sweep() {
        let now = shard.now
        guard let length, topicSync.areTopicsKnown else {
            (start, isExpired) = (now, false)
            return
        }
        let age = now.since(start)
        isExpired = age >= length
        guard age.scaled(by: 10) >= length, nextRequest <= now, groups.meta.leader != nil else {
            return
        }
        nextRequest = now + .seconds(1)
        readIndex.request(GroupSlot.meta) { [unowned self] result in
            if case .applied = result { start = max(start, now) }
        }
    }

    /// Whether a node that this meta leader cannot reach may still admit stored users.
    func mayBeHeld(byUnreachable node: NodeRecord) -> Bool {
        guard let length, node.storeID != .zero, !peers.isConnected(node.id),
            let peer = peers.index(of: node.id)
        else { return false }
        // An earlier leader may have renewed the lease until the election.
        let latest = max(peers[peer].lastHeard ?? Instant.zero, groups.meta.electedAt ?? shard.now)
        // A tenth more allows for the other node's clock and sweeps.
        return shard.now.since(latest).scaled(by: 10) < length.scaled(by: 11)
    }
}
