package import WiberBase
import WiberLog
package import WiberMeta
import WiberPeerProtocol
import WiberRaft
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTransport

/// Keeps the peer table in step with the cluster's node list, and joins a cluster.
///
/// The configuration file lists the nodes until the cluster has formed. After that, the meta log
/// does.
package final class Membership {
    private let shard: ShardContext
    private let log: LogScheduler
    private let writer: LogWriter
    private let peers: PeerTable
    private let links: PeerTransport
    private let groups: GroupTable
    private let clocks: TopicClocks
    private let lifecycle: ReplicaLifecycle
    private let meta: MetaStore
    private let discovery: Discovery
    unowned var delegate: (any ClusterDelegate)?

    /// The node list that a member sent in a handshake.
    ///
    /// It covers nodes that the local log lacks.
    private var learnedNodes: [NodeRecord] = []
    /// Whether the cluster has members that this node does not know, so that it needs the node
    /// list.
    private(set) var isBehind = false
    /// The cluster that this node is joining and its number there; `nil` if no join is in progress.
    package private(set) var joining: (cluster: UniqueID, node: NodeID)?
    /// Whether the node list has changed since it was last compared with the configuration file.
    private var mustCompareNodes = false

    init(_ lower: ClusterDependencies, _ meta: MetaStore, _ discovery: Discovery) {
        shard = lower.shard
        writer = lower.writer
        log = lower.storage.log
        peers = lower.transport.peers
        links = lower.transport.links
        groups = lower.replicas.groups
        clocks = lower.replicas.clocks
        lifecycle = lower.replicas.lifecycle
        self.meta = meta
        self.discovery = discovery
    }

    // MARK: The node list

    /// The cluster's nodes, sorted by number; empty until this node knows of a cluster.
    ///
    /// The list merges the applied metadata, the unapplied log and the list that a member has sent.
    var knownNodes: [NodeRecord] {
        var nodes = meta.state.nodes
        for node in meta.stateInLog.nodes where !nodes.contains(where: { $0.id == node.id }) {
            nodes.append(node)
        }
        // The log is authoritative for every number that it has assigned, including removed nodes.
        let last = max(meta.state.lastNode, nodes.map(\.id).max() ?? .zero)
        return (nodes + learnedNodes.filter { $0.id > last }).sorted { $0.id < $1.id }
    }

    /// Updates the peer table from the known nodes, and closes the links that are no longer valid.
    package func nodesChanged() {
        let nodes = knownNodes
        guard let last = nodes.last else { return }
        while peers.last?.isGuess == true {
            links.closeLinks(peers.endIndex.advanced(by: -1))
            peers.removeGuess()
        }
        peers.growPeers(to: Int(last.id.rawValue))
        for peerIndex in peers.indices {
            let record = nodes.first { $0.id == peers[peerIndex].id }
            let isOther = peers[peerIndex].id != shard.selfID
            if isOther, record == nil || record?.name != peers[peerIndex].address.name {
                links.closeLinks(peerIndex)
            } else if isOther, let record, hasOtherStore(peers[peerIndex], record) {
                // The peer was admitted before its store was known. Its next handshake is refused.
                peers.forgetStore(peerIndex)
                links.closeLinks(peerIndex)
            }
            guard let record else {
                peers.didRemove(peerIndex)
                continue
            }
            let configured = shard.configuration.nodes.first { $0.name == record.name }
            let address = isOther ? NodeAddress(record) : shard.ownAddress ?? NodeAddress(record)
            let other = isOther && !record.isLeaving ? configured : nil
            if isOther, !record.isLeaving, let found = discovery.address(of: record.name) {
                // A node with routes may only have guessed the address in its record.
                peers.didList(peerIndex, at: found, configured: found, other: address)
            } else {
                peers.didList(peerIndex, at: address, configured: configured, other: other)
            }
        }
        groups.placeMeta(on: peers.present.map(\.id))
        delegate?.reachableNodesChanged()
        mustCompareNodes = true
        meta.requestDecision()
    }

    /// Drops a node that the metadata no longer lists, and logs its removal.
    package func nodeForgotten(_ record: NodeRecord) {
        nodesChanged()
        shard.trace(
            .info,
            "node removed from cluster",
            [("node", record.name), ("number", "\(record.id)")]
        )
    }

    private func hasOtherStore(_ peer: Peer, _ record: NodeRecord) -> Bool {
        if Mutant.otherStoreAccepted.isOn { return false }
        return peer.storeID != .zero && record.storeID != .zero && peer.storeID != record.storeID
    }

    // MARK: Discovery and joining

    /// Dials the unknown sender of `hello` to ask for the node list, if the sender is a member.
    ///
    /// This happens when this node is new, or was down while the sender joined.
    func discoverNodes(_ hello: Hello) {
        let own = log.superblock.clusterID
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
        address = discovery.address(of: hello.node) ?? address
        guard !peers.contains(where: { $0.isPresent && $0.address == address }) else { return }
        peers.addGuess(address)
    }

    /// The encoded node list for a handshake reply; empty if it was not requested or is unknown.
    func nodeList(for hello: Hello) -> [UInt8] {
        hello.wantsNodes && log.superblock.clusterID != .zero && meta.state.isFormed
            ? MetaCommand.encode(meta.state.nodes) : []
    }

    /// Adopts the encoded node list from a handshake reply.
    ///
    /// If this node was added to the cluster and has no identity yet, it starts to join.
    func learn(_ cluster: UniqueID, _ list: [UInt8]) {
        guard !list.isEmpty, cluster != .zero, joining == nil,
            let nodes = list.withUnsafeBytes({ bytes -> [NodeRecord]? in
                var reader = ByteReader(bytes)
                return try? MetaCommand.decodeNodes(&reader)
            }),
            let own = ownRecord(among: nodes)
        else { return }
        if log.superblock.clusterID != .zero {
            guard log.superblock.clusterID == cluster else { return }
            learnedNodes = nodes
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

    /// Completes a join by adopting the assigned node number, once no log write is pending.
    package func finishJoining() {
        guard let (cluster, id) = joining, !log.hasLogJob, !writer.hasUnwritten else { return }
        joining = nil
        for peerIndex in peers.indices where peers[peerIndex].id != shard.selfID {
            links.closeLinks(peerIndex)
        }
        writer.bind(clusterID: cluster, nodeID: id)
        shard.adoptNodeID(id)
        nodesChanged()
        lifecycle.setRecovered(log.groups.describe(.meta), for: .meta)
        shard.trace(.info, "joining cluster", [("cluster_id", "\(cluster)"), ("as", "\(id)")])
        lifecycle.activate(GroupSlot.meta)
        clocks.updateClock()  // The provisional number may have been another node's.
    }

    /// This node's record: by number if it belongs to a cluster, or else by name and store.
    private func ownRecord(among nodes: [NodeRecord]) -> NodeRecord? {
        if log.superblock.clusterID != .zero { return nodes.first { $0.id == shard.selfID } }
        let named = nodes.filter { $0.name == shard.configuration.nodeName }
        return named.first { $0.storeID == log.superblock.storeID }
            ?? named.first { $0.storeID == .zero }
    }

    /// Stops the provisional meta replica, and prepares to become the node `own`.
    private func join(_ cluster: UniqueID, as own: NodeRecord, of nodes: [NodeRecord]) {
        guard log.groups.lastIndex(.meta) ?? .zero == .zero else {
            shard.emit(
                .fatal(
                    "The data directory of \(own.name) contains data from another cluster."
                        + " Start the node with an empty data directory."
                )
            )
            return
        }
        learnedNodes = nodes
        joining = (cluster, own.id)
        isBehind = false
        lifecycle.retire(GroupSlot.meta)
        finishJoining()
    }

    // MARK: Logging

    /// Logs that a node was added or is leaving.
    package func logNodeChange(_ id: NodeID) {
        guard let node = meta.state.node(id) else { return }
        shard.trace(
            .info,
            node.isLeaving ? "node leaving cluster" : "node added to cluster",
            [("node", node.name), ("number", "\(id)"), ("address", "\(node.host):\(node.rpcPort)")]
        )
    }

    /// Logs a node's new tags.
    package func logTags(of id: NodeID) {
        guard let node = meta.state.node(id) else { return }
        shard.trace(
            .info,
            "node tags changed",
            [("node", node.name), ("tags", node.tags.joined(separator: " "))]
        )
    }

    /// Warns about configured nodes that are not members, once after each change of the node list.
    ///
    /// The meta log defines the membership (docs/design/membership.md#cluster-formation).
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
}
