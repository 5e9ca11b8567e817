import WiberBase
import WiberLog
import WiberMeta
import WiberRaft
import WiberReplica
package import WiberShardContext
import WiberStorage
import WiberTransport

/// Acts on the nodes that the host has found through routes (docs/design/membership.md#routes).
///
/// One node founds a cluster by itself when its host says so. The meta leader then adds each empty
/// node, which joins like a node that an operator has added. Nodes without JetStream form no
/// cluster, and only link to each other. Without routes, this component does nothing.
package final class Discovery {
    private let shard: ShardContext
    private let log: LogScheduler
    private let peers: PeerTable
    private let links: PeerTransport
    private let groups: GroupTable
    private let lifecycle: ReplicaLifecycle
    private let meta: MetaStore

    /// An empty node is added only this soon after it was heard, because it may have gone since.
    private static let freshness = Instant.Span.seconds(3)
    private static let nodesMax = 4 * MetaState.nodesMax

    /// The nodes that the host has reported, with the latest report last.
    private var found: [(node: DiscoveredNode, at: Instant)] = []
    /// The last reason for not adding a node, so that it is logged once.
    private var lastRefusal: String?
    /// Whether the host has told this node to found a cluster.
    private(set) var isFounding = false

    init(_ lower: ClusterDependencies, _ meta: MetaStore) {
        shard = lower.shard
        log = lower.storage.log
        peers = lower.transport.peers
        links = lower.transport.links
        groups = lower.replicas.groups
        lifecycle = lower.replicas.lifecycle
        self.meta = meta
    }

    /// This node's description of itself; `nil` without routes.
    package var own: DiscoveredNode? {
        guard let routes = shard.configuration.routes, let address = shard.ownAddress else {
            return nil
        }
        var node = DiscoveredNode(
            address: address,
            store: shard.fingerprint(of: log.superblock.storeID)
        )
        node.cluster = shard.fingerprint(of: log.superblock.clusterID)
        node.isEmpty = isEmpty
        node.hasTemporaryStore = routes.hasTemporaryStore
        return node
    }

    private var isEmpty: Bool {
        log.superblock.clusterID == .zero && !isFounding && groups.meta.lastEntry.index == .zero
    }

    // MARK: Addresses

    /// Records a node that the host has just reached or heard from.
    ///
    /// - Returns: Whether the node is new or has another address.
    package func record(_ node: DiscoveredNode) -> Bool {
        let name = node.address.name
        guard name != shard.configuration.nodeName else { return false }
        guard !shard.configuration.isMesh else { return link(to: node) }
        // A stranger with a member's name must not divert the member's link.
        if let member = meta.state.node(named: name), member.storeID != .zero,
            shard.fingerprint(of: member.storeID) != node.store, peers.isConnected(member.id)
        {
            return false
        }
        let isChanged = address(of: name) != node.address
        found.removeAll { $0.node.address.name == name }
        found = found.suffix(Self.nodesMax - 1) + [(node, shard.now)]
        if node.isEmpty { meta.decideSoon() }
        return isChanged
    }

    /// The address at which the host has found a node.
    func address(of name: String) -> NodeAddress? {
        found.last { $0.node.address.name == name }?.node.address
    }

    /// Gives a node of a mesh an entry in the peer table, whose numbers are local to this node.
    private func link(to node: DiscoveredNode) -> Bool {
        let address = node.address
        let others = peers.indices.filter { peers[$0].id != shard.selfID }
        if let index = others.first(where: { peers[$0].address.name == address.name }) {
            guard peers[index].address != address else { return false }
            peers.didDiscover(index, at: address)
            return true
        }
        let unlinked = others.filter { peers[$0].openLink == nil }
        var vacant = unlinked.first {
            peers[$0].address.host == address.host && peers[$0].address.rpcPort == address.rpcPort
        }
        if vacant == nil, peers.count < MetaState.nodesMax {
            vacant = peers.endIndex
            peers.growPeers(to: peers.count + 1)
        }
        guard let index = vacant ?? unlinked.first(where: { peers[$0].health == .dead }) else {
            refuse(node, "A cluster can have at most \(MetaState.nodesMax) nodes.")
            return false
        }
        peers.didDiscover(index, at: address)
        links.closeLinks(index)  // This also dials at once.
        return true
    }

    // MARK: Founding and adding

    /// Makes this node the only voter of a new meta group, unless it belongs to a cluster.
    package func foundCluster() {
        guard isEmpty, shard.configuration.routes != nil, !shard.configuration.isMesh,
            !peers.contains(where: \.isGuess)
        else { return }
        isFounding = true
        lifecycle.retire(GroupSlot.meta)
        lifecycle.setRecovered(log.groups.describe(.meta), for: .meta)
        lifecycle.activate(GroupSlot.meta)
    }

    /// Proposes to add the next empty node, as the meta leader.
    func addNodes() {
        guard !found.isEmpty, meta.mayDecide, meta.state.isFormed else { return }
        for (node, time) in found where node.isEmpty && shard.now.since(time) < Self.freshness {
            let old = meta.state.node(named: node.address.name)
            if let old, !isSuperseded(old, by: node) { continue }
            let command = MetaCommand.addNode(NodeRecord(node.address), replacing: old?.id)
            guard let text = meta.state.refusal(of: command)?.text else {
                return meta.propose(command)
            }
            refuse(node, text)
        }
    }

    /// Whether a member has restarted without a store directory, and so has deleted its own data.
    ///
    /// Only an operator replaces a member whose store was meant to last.
    private func isSuperseded(_ member: NodeRecord, by node: DiscoveredNode) -> Bool {
        node.hasTemporaryStore && member.storeID != .zero && !peers.isConnected(member.id)
            && shard.fingerprint(of: member.storeID) != node.store
    }

    private func refuse(_ node: DiscoveredNode, _ text: String) {
        guard text != lastRefusal else { return }
        lastRefusal = text
        shard.trace(.warning, "node not added", [("node", node.address.name), ("why", text)])
    }

    /// Whether a new cluster still lacks some of its first nodes, and so must not store anything.
    package var awaitsFounders: Bool {
        guard let count = shard.configuration.routes?.founderCount else { return false }
        return meta.state.lastNode.rawValue < count
            || meta.state.nodes.contains { $0.id.rawValue <= count && $0.storeID == .zero }
    }

    /// The reason why a new cluster is not ready yet, or `nil`.
    var problem: String? {
        guard let count = shard.configuration.routes?.founderCount else { return nil }
        guard !awaitsFounders else { return "the cluster is waiting for its first \(count) nodes" }
        let joined = meta.state.stayingNodes.count { $0.storeID != .zero && peers.isUp($0.id) }
        let voters = groups.meta.raft?.configuration.voters.count ?? 0
        return voters < min(3, joined) ? "the meta group is still adding its voters" : nil
    }
}
