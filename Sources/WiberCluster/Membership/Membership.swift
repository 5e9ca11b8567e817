package import WiberBase
import WiberLog
package import WiberMeta
import WiberRaft
import WiberReplica
import WiberShard
import WiberStorage
import WiberTransport
import WiberWire

/// Keeps the peer table in step with the cluster's node list, and joins a cluster.
///
/// Which nodes there are: until a cluster has formed those of the configuration, then those of the
/// meta log.
package final class Membership {
    private let shard: ShardContext
    private let log: LogScheduler
    private let peers: PeerTable
    private let links: PeerTransport
    private let groups: GroupTable
    private let clocks: TopicClocks
    private let lifecycle: ReplicaLifecycle
    private let meta: MetaStore
    unowned var delegate: (any ClusterDelegate)?

    /// The nodes as a member of the cluster has told them, while this one knows no better.
    private var toldNodes: [NodeRecord] = []
    /// Whether others belong to the cluster of whom this node does not know.
    private(set) var isBehind = false
    /// The cluster that this node is about to join, and as which of its nodes.
    package private(set) var joining: (cluster: UniqueID, node: NodeID)?
    /// Whether the configuration should be compared with the nodes that there are.
    private var mustCompareNodes = false

    init(_ lower: ClusterDependencies, _ meta: MetaStore) {
        shard = lower.shard
        log = lower.storage.log
        peers = lower.transport.peers
        links = lower.transport.links
        groups = lower.replicas.groups
        clocks = lower.replicas.clocks
        lifecycle = lower.replicas.lifecycle
        self.meta = meta
    }

    package func logNodeChange(_ id: NodeID) {
        guard let node = meta.state.node(id) else { return }
        shard.trace(
            .info,
            node.isLeaving ? "node leaving cluster" : "node added to cluster",
            [("node", node.name), ("number", "\(id)"), ("address", "\(node.host):\(node.rpcPort)")]
        )
    }

    package func nodeForgotten(_ record: NodeRecord) {
        nodesChanged()
        shard.trace(
            .info,
            "node removed from cluster",
            [("node", record.name), ("number", "\(record.id)")]
        )
    }

    package func logTags(of id: NodeID) {
        guard let node = meta.state.node(id) else { return }
        shard.trace(
            .info,
            "node tags changed",
            [("node", node.name), ("tags", node.tags.joined(separator: " "))]
        )
    }

    /// The nodes as far as this one knows: committed, or only in its log, or as others have told it;
    /// empty until there is a cluster.
    var knownNodes: [NodeRecord] {
        var nodes = meta.state.nodes
        for node in meta.stateInLog.nodes where !nodes.contains(where: { $0.id == node.id }) {
            nodes.append(node)
        }
        // What the log says of a number counts, also that there is no such node any more.
        let last = max(meta.state.lastNode, nodes.map(\.id).max() ?? .zero)
        return (nodes + toldNodes.filter { $0.id > last }).sorted { $0.id < $1.id }
    }

    /// Goes by what is known of the nodes now.
    package func nodesChanged() {
        let nodes = knownNodes
        guard let last = nodes.last else { return }
        while peers.last?.isGuess == true {
            links.closeLinks(peers.count - 1)
            peers.removeGuess()
        }
        peers.growPeers(to: Int(last.id.rawValue))
        for place in peers.indices {
            let record = nodes.first { $0.id == peers[place].id }
            let isOther = peers[place].id != shard.selfID
            if isOther, record == nil || record?.name != peers[place].address.name {
                links.closeLinks(place)
            } else if isOther, let record, hasOtherStore(peers[place], record) {
                // It was let in before this was known: it greets again, and is told.
                peers[place].storeID = .zero
                links.closeLinks(place)
            }
            guard let record else {
                peers[place].isPresent = false
                continue
            }
            let configured = shard.configuration.nodes.first { $0.name == record.name }
            let address = isOther ? NodeAddress(record) : shard.ownAddress ?? NodeAddress(record)
            peers[place].take(address, configured: configured)
            peers[place].otherAddress = isOther && !record.isLeaving ? configured : nil
        }
        let present = peers.present.map(\.id)
        if !groups.isEmpty { groups.meta.replicas = present }
        delegate?.reachableNodesChanged()
        mustCompareNodes = true
        meta.requestDecision()
    }

    private func hasOtherStore(_ peer: Peer, _ record: NodeRecord) -> Bool {
        peer.storeID != .zero && record.storeID != .zero && peer.storeID != record.storeID
            && !Mutant.otherStoreAccepted.isOn
    }

    /// Meta is the truth; a list that says something else is worth a word
    /// (docs/invariants.md, "Cluster formation").
    package func warnOfUnknownNodes() {
        guard mustCompareNodes, meta.state.isFormed, groups.meta.leader != nil,
            groups.meta.applied == groups.meta.raft?.lastIndex
        else { return }
        mustCompareNodes = false
        for node in shard.configuration.nodes where meta.state.node(named: node.name) == nil {
            shard.trace(
                .warning,
                "configured node is not a cluster member",
                [
                    ("node", node.name),
                    ("what_to_do", "run wiber cluster add-node, or remove it from nodes"),
                ]
            )
        }
    }

    /// A member of a cluster calls that this node does not know, as it is new, or was away for long:
    /// the member is asked which nodes there are.
    func dialMember(_ hello: Hello) {
        let own = log.store.superblock.clusterID
        guard hello.cluster != .zero, own == .zero && knownNodes.isEmpty || own == hello.cluster,
            HostName.isValid(hello.host), hello.rpcPort > 0,
            peers.count(where: \.isGuess) < MetaState.nodesMax
        else { return }
        isBehind = true
        var address = NodeAddress(
            name: hello.node,
            host: hello.host,
            port: Int(hello.port),
            rpcPort: Int(hello.rpcPort),
            httpPort: Int(hello.httpPort),
            listen: hello.host
        )
        address.advertised = hello.advertised
        guard !peers.contains(where: { $0.isPresent && $0.address == address }) else { return }
        peers.growPeers(to: peers.count + 1)
        peers[peers.count - 1].take(address)
        peers[peers.count - 1].isGuess = true
        peers[peers.count - 1].formation = .committed
    }

    /// Takes over what a member says of the cluster's nodes; a node that came later, and knows
    /// nothing, becomes the one that they expect.
    func learn(_ cluster: UniqueID, _ list: [UInt8]) {
        guard !list.isEmpty, cluster != .zero, joining == nil,
            let nodes = list.withUnsafeBytes({ bytes -> [NodeRecord]? in
                var reader = ByteReader(bytes)
                return try? MetaCommand.decodeNodes(&reader)
            }),
            let own = own(among: nodes)
        else { return }
        if log.store.superblock.clusterID != .zero {
            guard log.store.superblock.clusterID == cluster else { return }
            toldNodes = nodes
            isBehind = false
            nodesChanged()
        } else if own.since > .zero {
            join(cluster, as: own, of: nodes)
        } else if own.id != shard.selfID {
            shard.emit(
                .fatal(
                    "Node \(own.name) is number \(own.id) in the cluster, but number"
                        + " \(shard.selfID) in its configuration. Restore the `nodes` list that the"
                        + " cluster was created with."
                )
            )
        }
    }

    private func own(among nodes: [NodeRecord]) -> NodeRecord? {
        if log.store.superblock.clusterID != .zero { return nodes.first { $0.id == shard.selfID } }
        let named = nodes.filter { $0.name == shard.configuration.nodeName }
        return named.first { $0.storeID == log.store.superblock.storeID }
            ?? named.first { $0.storeID == .zero }
    }

    private func join(_ cluster: UniqueID, as own: NodeRecord, of nodes: [NodeRecord]) {
        guard log.store.lastIndex(.meta) ?? .zero == .zero else {
            shard.emit(
                .fatal(
                    "The data directory of \(own.name) contains data from another cluster."
                        + " Start the node with an empty data directory."
                )
            )
            return
        }
        toldNodes = nodes
        joining = (cluster, own.id)
        isBehind = false
        lifecycle.retire(GroupTable.metaSlot)
        finishJoining()
    }

    /// Becomes the node that the cluster has told, once nothing of before is on its way to the disk.
    package func finishJoining() {
        guard let (cluster, id) = joining, !log.hasLogJob, !log.store.hasUnwritten else { return }
        joining = nil
        for place in peers.indices where peers[place].id != shard.selfID { links.closeLinks(place) }
        log.store.bind(clusterID: cluster, nodeID: id)
        shard.adoptNodeID(id)
        nodesChanged()
        lifecycle.setRecovered(log.store.describe(.meta), for: .meta)
        shard.trace(.info, "joining cluster", [("cluster_id", "\(cluster)"), ("as", "\(id)")])
        lifecycle.activate(GroupTable.metaSlot)
        clocks.updateClock()  // The provisional number may be another node's.
    }

    /// The nodes for one that knows none.
    func nodeList(for hello: Hello) -> [UInt8] {
        hello.wantsNodes && log.store.superblock.clusterID != .zero && meta.state.isFormed
            ? MetaCommand.encode(meta.state.nodes) : []
    }
}
