import WiberBase
import WiberLog
import WiberMeta
import WiberRaft
import WiberReplica
package import WiberShard
import WiberStorage
import WiberTransport
package import WiberWire

/// Accepts or rejects peer connections.
///
/// HELLO: who may talk to whom (docs/invariants.md, "Cluster formation").
///
/// What nodes tell each other in HELLO of what they can, and whether that is enough.
package final class Handshake {
    private let shard: ShardContext
    private let log: LogScheduler
    private let peers: PeerTable
    private let links: PeerTransport
    private let detector: FailureDetector
    private let groups: GroupTable
    private let consensus: RaftDriver
    private let meta: MetaStore
    private let membership: Membership
    private let formation: Formation
    private let levels: FeatureLevels
    unowned var delegate: (any ClusterDelegate)?

    /// Why this node may not join the cluster, as a member says.
    private(set) var joinRefusal: String?
    /// Why this node cannot work with the others: the cluster is at a feature level that it does not
    /// know, or they speak no common version of the protocol between nodes.
    private(set) var versionRefusal: String?
    /// Nodes of the configuration that belong to another cluster than this one.
    private var foreignNodes: Set<String> = []

    init(
        _ lower: ClusterDependencies,
        _ meta: MetaStore,
        _ membership: Membership,
        _ formation: Formation,
        _ levels: FeatureLevels
    ) {
        shard = lower.shard
        log = lower.storage.log
        peers = lower.transport.peers
        links = lower.transport.links
        detector = lower.transport.detector
        groups = lower.replicas.groups
        consensus = lower.replicas.consensus
        self.meta = meta
        self.membership = membership
        self.formation = formation
        self.levels = levels
    }

    package func receive(_ hello: Hello, _ connection: ConnectionID) {
        let place = place(of: hello)
        let refusal = refusal(of: hello, place)
        var reply: [UInt8] = []
        var body = HelloReply(
            refusal: refusal?.code,
            text: refusal?.text ?? "",
            cluster: log.store.superblock.clusterID,
            node: shard.configuration.nodeName,
            store: log.store.superblock.storeID,
            incarnation: log.store.superblock.incarnation,
            nodes: refusal == nil ? membership.nodeList(for: hello) : []
        )
        body.wire = shard.configuration.wire
        body.levels = shard.configuration.levels
        body.level = meta.level
        body.software = shard.configuration.version
        FrameWriter.write(.helloReply(body), sequence: 0, into: &reply)
        shard.emit(.write(connection, reply))
        if let refusal {
            if refusal.code == .unknownNode { membership.dialMember(hello) }
            let own = log.store.superblock.clusterID
            if own != .zero, hello.cluster != .zero, hello.cluster != own { noteForeign(hello) }
            if refusal.code == .level { noteConflict(with: hello.level) }
            let level = TraceEvent.Level(refusal.code)
            shard.trace(
                level,
                "peer handshake rejected",
                [("node", hello.node), ("why", refusal.text)]
            )
            return shard.emit(.close(connection, reason: refusal.text))
        }
        guard let place else { return }
        if peers[place].incoming != connection {
            links.closeIncoming(from: place, reason: "the node reconnected")
        }
        foreignNodes.remove(hello.node)
        formation.bootstrap.greeted(by: peers[place].id, hasOwnStore: true)
        peers[place].incoming = connection
        if peers[place].incarnation != hello.incarnation {
            peers[place].incarnation = hello.incarnation
            consensus.stepAll(.restarted(peers[place].id))
        }
        peers[place].storeID = hello.store
        take(hello.wire, hello.levels, hello.software, from: place)

        levels.activate(hello.level)
        peers[place].announced = announced(hello)
        peers[place].advertise(hello.advertised)
        delegate?.reachableNodesChanged()
        peers[place].formation = hello.cluster == .zero ? .none : .committed
        links.identify(connection, as: place)
        peers.heardFrom(peers[place].id)
        links.dialBack(place)
        meta.decideSoon()
    }

    /// The nodes of the configuration are another cluster's: this node has the wrong data, even if it
    /// finds the cluster that it has data of.
    private func noteForeign(_ hello: Hello) {
        let others = shard.configuration.nodes.filter { $0.name != shard.configuration.nodeName }
        guard others.contains(where: { $0.name == hello.node }), !isAtHome(others),
            !meta.state.formerClusters.contains(hello.cluster),
            meta.state.node(named: hello.node)?.storeID != .zero,
            // Names that this cluster does not have count only for a node that is alone.
            meta.state.node(named: hello.node) != nil
                || !peers.contains(where: { $0.openLink != nil })
        else { return }
        foreignNodes.insert(hello.node)
        guard foreignNodes.count > others.count / 2 else { return }
        shard.emit(
            .fatal(
                "The data directory of \(shard.configuration.nodeName) belongs to cluster"
                    + " \(log.store.superblock.clusterID), but the configured nodes belong to cluster"
                    + " \(hello.cluster). Check the data directory and the configuration."
            )
        )
    }

    /// Whether this node is accepted where its configuration has others: then its data are the right ones.
    private func isAtHome(_ others: [NodeAddress]) -> Bool {
        peers.contains { peer in
            peer.openLink != nil
                && others.contains { other in
                    other.name == peer.address.name && other.host == peer.address.host
                        && other.rpcPort == peer.address.rpcPort
                }
        }
    }

    /// The place of a node that greets: the one that has its number or its store, or one of its name
    /// that has none yet; as long as the cluster's nodes are not known one that the configuration has.
    private func place(of hello: Hello) -> Int? {
        let known = membership.knownNodes
        let own = log.store.superblock.clusterID
        guard !known.isEmpty else {
            // Another one may have the name by now, elsewhere: that one can tell which nodes there are.
            let isNumbered = hello.number != .zero && (own == .zero || own == hello.cluster)
            return peers.firstIndex {
                $0.isPresent && !$0.isGuess && $0.address.name == hello.node
                    && $0.id != shard.selfID
                    && (!isNumbered || $0.id == hello.number)
            }
        }
        if hello.number != .zero, hello.cluster == own {
            let isKnown = known.contains { $0.id == hello.number && $0.name == hello.node }
            return isKnown ? peers.index(of: hello.number) : nil
        }
        let nodes = known.filter { $0.name == hello.node && $0.id != shard.selfID }
        let found =
            nodes.first { $0.storeID == hello.store } ?? nodes.first { $0.storeID == .zero }
            ?? nodes.last
        return found.flatMap { peers.index(of: $0.id) }
    }

    private func announced(_ hello: Hello) -> NodeRecord? {
        let record = NodeRecord(
            id: .zero,
            name: hello.node,
            host: hello.host,
            port: hello.port,
            rpcPort: hello.rpcPort,
            httpPort: hello.httpPort,
            storeID: hello.store
        )
        return record.hasAddress ? record : nil
    }

    private func refusal(
        of hello: Hello,
        _ place: Int?
    ) -> (code: HelloRefusal, text: String)? {
        let own = log.store.superblock.clusterID
        if let text = wireRefusal(of: hello.wire, hello.node) { return (.version, text) }
        if meta.state.formerClusters.contains(hello.cluster) {
            return (.otherCluster, RecoveryAdvice.formerMember(hello.node))
        }
        let isGone =
            own != .zero && own == hello.cluster && hello.number != .zero
            && hello.number <= meta.state.lastNode && meta.state.node(hello.number) == nil
        if isGone || meta.state.formerStores.contains(hello.store) {
            return (
                .removed,
                "Node \(hello.node) was removed from the cluster, and its data directory"
                    + " cannot be reused. To rejoin, delete the directory and add the node again."
            )
        }
        // Who replaces a node has its name, and perhaps its address; the lane is not for that one.
        if own != .zero, own == hello.cluster, hello.receiver != .zero,
            hello.receiver != shard.selfID
        {
            return (
                .otherReceiver,
                "The handshake was meant for node \(hello.receiver), but reached node \(shard.selfID)."
            )
        }
        guard let place else {
            return (
                .unknownNode,
                own == .zero || meta.state.nodes.isEmpty
                    ? "Node \(hello.node) is not in this cluster's configuration. Add it"
                        + " to `nodes` on every node."
                    : "Node \(hello.node) is not a member of the cluster yet. Run `wiber"
                        + " cluster add-node \(hello.node)` against an existing member."
            )
        }
        if own != .zero, hello.cluster != .zero, own != hello.cluster {
            return (
                .otherCluster,
                "The data directory of \(hello.node) belongs to cluster \(hello.cluster),"
                    + " not to cluster \(own). Start \(hello.node) with its own data directory."
            )
        }
        if own == .zero, hello.cluster == .zero, hello.listHash != shard.configuration.listHash {
            return (
                .otherNodes,
                "The `cluster` or `nodes` settings of \(hello.node) and"
                    + " \(shard.configuration.nodeName) differ. Use the same configuration on both."
            )
        }
        if let text = levelRefusal(of: hello) { return (.level, text) }
        let id = peers[place].id
        // Who was only told of the nodes leaves it to others to judge.
        if !meta.state.nodes.isEmpty,
            let bound = membership.knownNodes.first(where: { $0.id == id })?.storeID,
            bound != .zero,
            bound != hello.store,
            !Mutant.otherStoreAccepted.isOn
        {
            formation.bootstrap.greeted(by: id, hasOwnStore: false)
            let text = formation.bootstrap.refusal(
                of: hello.node,
                registeredStore: bound,
                voters: groups.meta.raft?.configuration,
                isConnected: peers.isConnected
            )
            return (.otherStore, text)
        }
        return nil
    }

    package func receive(_ reply: HelloReply, _ connection: ConnectionID) {
        guard let place = links.peerIndex(of: connection),
            case .handshake(connection, _) = peers[place].link
        else { return }
        let node = peers[place].id
        if let refusal = reply.refusal {
            return refused(refusal, reply, place, connection)
        }
        if let text = wireRefusal(of: reply.wire, reply.node) {
            return links.drop(connection, text)
        }
        joinRefusal = nil
        versionRefusal = nil
        membership.learn(reply.cluster, reply.nodes)
        guard membership.joining == nil, place < peers.count,
            peers[place].linkConnection == connection
        else {
            return
        }
        guard !peers[place].isGuess else {
            return shard.emit(.close(connection, reason: "cluster discovery finished"))
        }
        guard reply.node == peers[place].address.name else {
            return links.drop(
                connection,
                "expected node \(peers[place].address.name), but \(reply.node) replied"
            )
        }
        if let bound = membership.knownNodes.first(where: { $0.id == node })?.storeID,
            bound != .zero,
            bound != reply.store, !Mutant.otherStoreAccepted.isOn
        {
            shard.trace(.warning, "peer has an unexpected data directory", [("node", reply.node)])
            return shard.emit(.close(connection, reason: "peer has an unexpected data directory"))
        }
        let isSame = peers[place].incarnation == reply.incarnation
        // Frames from the previous process must not pass for those of the new one.
        if !isSame { links.closeIncoming(from: place, reason: "the node restarted") }
        peers[place].incarnation = reply.incarnation
        peers[place].storeID = reply.store
        peers[place].formation = reply.cluster == .zero ? .none : .committed
        take(reply.wire, reply.levels, reply.software, from: place)
        levels.activate(reply.level)
        linkOpened(place, connection, isSame: isSame)
    }

    private func linkOpened(_ place: Int, _ connection: ConnectionID, isSame: Bool) {
        let node = peers[place].id

        peers[place].refusedAsForeign = false
        formation.bootstrap.refusedSince = nil
        links.open(place, connection, isSameIncarnation: isSame)
        detector.sendHeartbeat(to: place)
        delegate?.linkOpened(to: place)
        let kept = peers[place].incomingKept
        consensus.stepAll(
            .linkOpened(
                node,
                isSameIncarnation: isSame,
                isNothingMissed: kept != nil && kept == peers[place].incoming
            )
        )
        meta.decideSoon()
    }

    /// After this time in which some nodes refuse this one, and none accepts it, it gives up.
    private static let refusalWait = Instant.Span.seconds(3)

    private func refused(
        _ refusal: HelloRefusal,
        _ reply: HelloReply,
        _ place: Int,
        _ connection: ConnectionID
    ) {
        let text = reply.text
        // Who refuses may have a cluster: new nodes wait until they belong to it, and form no other one.
        if log.store.superblock.clusterID == .zero, reply.cluster != .zero {
            peers[place].formation = .committed
        }
        shard.trace(
            TraceEvent.Level(refusal),
            "handshake rejected by peer",
            [("by", peers[place].address.name), ("why", text)]
        )
        shard.emit(.close(connection, reason: "refused"))
        switch refusal {
        case .removed: shard.emit(.fatal(text))  // It is committed, and for ever.
        case .otherStore, .otherCluster:
            joinRefusal = text
            // One node with foreign data, or that lags behind, must not stop the others: a majority
            // decides, or whoever there is. One that has yet to come has the foreign data itself.
            guard meta.state.node(peers[place].id)?.storeID != .zero,
                !meta.state.formerClusters.contains(reply.cluster)
            else { return }
            peers[place].refusedAsForeign = true
            let others = peers.present.filter { $0.id != shard.selfID }
            let isMajority = others.count(where: \.refusedAsForeign) > others.count / 2
            let isAccepted = others.contains { $0.openLink != nil }
            let since = isAccepted ? shard.now : formation.bootstrap.refusedSince ?? shard.now
            formation.bootstrap.refusedSince = since
            if isMajority || shard.now.since(since) > Self.refusalWait { shard.emit(.fatal(text)) }
        case .unknownNode, .otherNodes: joinRefusal = text  // Somebody may be about to mend it.
        case .level: noteConflict(with: reply.level)
        case .version:
            if !peers.contains(where: { $0.openLink != nil }) { versionRefusal = text }
        case .otherReceiver, .unknown: break
        }
    }

    package func hello(to place: Int) -> Hello {
        let known = membership.knownNodes
        var hello = Hello(
            cluster: log.store.superblock.clusterID,
            listHash: shard.configuration.listHash,
            node: shard.configuration.nodeName,
            store: log.store.superblock.storeID,
            incarnation: log.store.superblock.incarnation,
            shardCount: 1,
            wantsNodes: membership.isBehind || known.isEmpty
        )
        if log.store.superblock.clusterID != .zero { hello.number = shard.selfID }
        hello.wire = shard.configuration.wire
        hello.levels = shard.configuration.levels
        hello.level = meta.level
        hello.software = shard.configuration.version
        hello.advertised = shard.ownAddress?.advertised ?? AdvertisedAddresses()
        if known.contains(where: { $0.id == peers[place].id }) { hello.receiver = peers[place].id }
        if let record = shard.ownAddress.map({ NodeRecord($0) }) {
            hello.host = record.host
            hello.port = record.port
            hello.rpcPort = record.rpcPort
            hello.httpPort = record.httpPort
        }
        return hello
    }

    /// Takes in what a node says that it can.
    private func take(
        _ wire: WireVersions,
        _ levels: LevelRange,
        _ software: String,
        from place: Int
    ) {
        peers[place].wire = wire
        peers[place].wireVersion =
            shard.configuration.wire.common(with: wire) ?? peers[place].wireVersion
        peers[place].levels = levels
        peers[place].software = SoftwareName.isValid(software) ? software : ""
    }

    /// Why this node cannot talk to another one; `nil` if both speak a version.
    private func wireRefusal(of wire: WireVersions, _ node: String) -> String? {
        shard.configuration.wire.common(with: wire) == nil
            ? WireVersions.conflict(
                node,
                wire,
                shard.configuration.nodeName,
                shard.configuration.wire
            ) : nil
    }

    /// Remembers for `/healthz` that the others are at a level at which this node cannot work.
    private func noteConflict(with level: FeatureLevel) {
        if let conflict = levels.ownConflict(with: level) { versionRefusal = "\(conflict)" }
    }

    /// Why one of this node and another one has no part in the cluster; `nil` if both know its level.
    private func levelRefusal(of hello: Hello) -> String? {
        let theirs = LevelConflict(
            node: hello.node,
            software: SoftwareName.isValid(hello.software) ? hello.software : "",
            levels: hello.levels,
            at: meta.level
        )
        return (theirs ?? levels.ownConflict(with: max(meta.level, hello.level)))?.description
    }
}

extension TraceEvent.Level {
    /// How much a refusal matters; a node that is being replaced is called until it is forgotten.
    init(_ refusal: HelloRefusal) { self = refusal == .otherReceiver ? .debug : .warning }
}
