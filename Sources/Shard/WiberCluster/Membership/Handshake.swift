import WiberAuth
package import WiberBase
import WiberLog
import WiberMeta
package import WiberPeerProtocol
import WiberRaft
import WiberReplica
package import WiberShardContext
import WiberStorage
import WiberTransport

/// Accepts or rejects peer connections.
///
/// The dialing node sends `Hello`, and the other node answers with `HelloReply`. Both check that
/// they belong to the same cluster, that the peer has its registered data directory, and that they
/// share a protocol version and feature level (docs/design/membership.md#cluster-formation).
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
    private let rollback: RollbackGuard
    unowned var delegate: (any ClusterDelegate)?

    /// A node stops after some peers have refused it, and none has accepted it, for this long.
    private static let refusalTimeout = Instant.Span.seconds(3)

    /// The reason that a peer last gave for not admitting this node; `nil` after a successful
    /// reply.
    private(set) var joinRefusal: String?
    /// The reason why this node is incompatible with its peers, or `nil`.
    ///
    /// Either it does not support the cluster's feature level, or they share no protocol version.
    private(set) var versionRefusal: String?
    /// The names of the configured nodes that belong to another cluster.
    private var foreignNodes: Set<String> = []

    init(
        _ lower: ClusterDependencies,
        _ meta: MetaStore,
        _ membership: Membership,
        _ formation: Formation,
        _ levels: FeatureLevels,
        _ rollback: RollbackGuard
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
        self.rollback = rollback
    }

    // MARK: Incoming connections

    /// Answers a peer's handshake, and closes the connection if the peer is refused.
    package func receive(_ hello: Hello, _ connection: ConnectionID) {
        // An impostor's claims must have no effect, so this check comes first.
        if let text = certificateRefusal(of: hello, connection) {
            return refuse(hello, .certificate, text, connection)
        }
        let peerIndex = identify(hello)
        guard let (code, text) = refusal(of: hello, peerIndex) else {
            reply(to: hello, nil, "", connection)
            if let peerIndex { accept(hello, from: peerIndex, connection) }
            return
        }
        refuse(hello, code, text, connection)
        if code == .unknownNode { membership.discoverNodes(hello) }
        let ownCluster = log.superblock.clusterID
        if ownCluster == .zero || hello.cluster == ownCluster {
            if code == .level { noteConflict(with: hello.level) }
        } else if hello.cluster != .zero {
            noteForeign(hello)
        }
    }

    private func refuse(_ hello: Hello, _ code: HelloRefusal, _ text: String, _ id: ConnectionID) {
        reply(to: hello, code, text, id)
        let facts = [("node", hello.node), ("why", text)]
        shard.trace(TraceEvent.Level(code, shard.configuration), "peer handshake rejected", facts)
        shard.emit(.close(id, reason: text))
    }

    /// Sends the reply, which has this node's IDs only if the handshake is accepted.
    private func reply(to hello: Hello, _ code: HelloRefusal?, _ text: String, _ id: ConnectionID) {
        let own = log.superblock
        var body = HelloReply(
            refusal: code,
            text: text,
            cluster: code == nil ? own.clusterID : shard.fingerprint(of: own.clusterID),
            node: shard.configuration.nodeName,
            store: code == nil ? own.storeID : .zero,
            incarnation: code == nil ? own.incarnation : 0,
            nodes: code == nil ? membership.nodeList(for: hello) : []
        )
        body.wire = shard.configuration.formats.wire
        body.levels = shard.configuration.formats.levels
        body.level = meta.level
        body.software = shard.configuration.version
        if code == nil { body.knownPosition = log.durableMark.ledger.position(of: hello.store) }
        var bytes: [UInt8] = []
        FrameWriter.write(.helloReply(body), sequence: 0, into: &bytes)
        shard.emit(.write(id, bytes))
    }

    /// The reason to refuse a sender whose certificate is not for the node that it names, or `nil`.
    private func certificateRefusal(of hello: Hello, _ connection: ConnectionID) -> String? {
        let name = links.certifiedName(of: connection)
        let tls = shard.configuration.tls
        guard tls.peers != nil, tls.peerNames == .nodes, name != hello.node else { return nil }
        let presented = name.map { "the certificate of \($0)" } ?? "no node certificate"
        return "Node \(hello.node) presented \(presented). Set its cert_file to a certificate"
            + " that was issued for \(hello.node)."
    }

    /// Makes `connection` the peer's incoming link, and records the contents of `hello`.
    private func accept(_ hello: Hello, from peerIndex: PeerIndex, _ connection: ConnectionID) {
        if peers[peerIndex].incoming != connection {
            links.closeIncoming(from: peerIndex, reason: "the node reconnected")
        }
        foreignNodes.remove(hello.node)
        formation.bootstrap.recordHandshake(by: peers[peerIndex].id, hasOwnStore: true)
        let hasRestarted = peers[peerIndex].incarnation != hello.incarnation
        peers.didHandshake(peerIndex, hello, announcing: announced(hello), on: connection)
        if hasRestarted { consensus.stepAll(.restarted(peers[peerIndex].id)) }
        levels.activate(hello.level)
        delegate?.reachableNodesChanged()
        links.identify(connection, as: peerIndex, isProven: isProven(hello, peerIndex))
        peers.heardFrom(peers[peerIndex].id)
        links.dialBack(peerIndex)
        meta.decideSoon()
    }

    /// Whether the sender has shown what a node needs in order to announce a new address.
    private func isProven(_ hello: Hello, _ peerIndex: PeerIndex) -> Bool {
        // A mesh has no registered stores, and takes its addresses from the routes' greetings.
        guard !shard.configuration.isMesh else { return true }
        return hello.cluster == log.superblock.clusterID && hello.store != .zero
            && hello.store == membership.knownNodes.first { $0.id == peers[peerIndex].id }?.storeID
    }

    /// The peer index of the sender of `hello`, or `nil` if the sender is unknown.
    ///
    /// A member is matched by its number. Any other node is matched by name, preferring the record
    /// with its store and then a record without a store. Until the cluster's nodes are known, only
    /// configured nodes match.
    private func identify(_ hello: Hello) -> PeerIndex? {
        let known = membership.knownNodes
        let ownCluster = log.superblock.clusterID
        guard !known.isEmpty else {
            // A sender with another number has replaced the configured node. Treat it as unknown,
            // so that this node asks it for the node list.
            let isNumbered =
                hello.number != .zero && (ownCluster == .zero || ownCluster == hello.cluster)
            return peers.firstIndex {
                $0.isPresent && !$0.isGuess && $0.address.name == hello.node
                    && $0.id != shard.selfID
                    && (!isNumbered || $0.id == hello.number)
            }
        }
        if hello.number != .zero, hello.cluster == ownCluster {
            let isKnown = known.contains { $0.id == hello.number && $0.name == hello.node }
            return isKnown ? peers.index(of: hello.number) : nil
        }
        let nodes = known.filter { $0.name == hello.node && $0.id != shard.selfID }
        let found =
            nodes.first { $0.storeID == hello.store } ?? nodes.first { $0.storeID == .zero }
            ?? nodes.last
        return found.flatMap { peers.index(of: $0.id) }
    }

    /// The address that the sender of `hello` announces, if any.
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

    /// The reason to refuse a handshake, or `nil` to accept it.
    private func refusal(
        of hello: Hello,
        _ peerIndex: PeerIndex?
    ) -> (code: HelloRefusal, text: String)? {
        let ownCluster = log.superblock.clusterID
        if let text = wireRefusal(of: hello.wire, hello.node) { return (.version, text) }
        if meta.state.formerClusters.contains(hello.cluster) {
            return (.otherCluster, RecoveryAdvice.formerMember(hello.node))
        }
        let isRemoved =
            ownCluster != .zero && ownCluster == hello.cluster && hello.number != .zero
            && hello.number <= meta.state.lastNode && meta.state.node(hello.number) == nil
        if isRemoved || meta.state.formerStores.contains(hello.store) {
            return (
                .removed,
                "Node \(hello.node) was removed from the cluster, and its data directory"
                    + " cannot be reused. To rejoin, delete the directory and add the node again."
            )
        }
        // A replacement has the old node's name and perhaps its address, but another number.
        if ownCluster != .zero, ownCluster == hello.cluster, hello.receiver != .zero,
            hello.receiver != shard.selfID
        {
            return (
                .otherReceiver,
                "The handshake was meant for node \(hello.receiver), but reached node"
                    + " \(shard.selfID)."
            )
        }
        guard let peerIndex else { return (.unknownNode, strangerRefusal(of: hello)) }
        if ownCluster != .zero, hello.cluster != .zero, ownCluster != hello.cluster {
            return (
                .otherCluster,
                "The data directory of \(hello.node) belongs to cluster \(hello.cluster),"
                    + " not to the cluster of \(shard.configuration.nodeName). Start"
                    + " \(hello.node) with its own data directory."
            )
        }
        if ownCluster == .zero, hello.cluster == .zero,
            hello.listHash != shard.configuration.listHash
        {
            return (
                .otherNodes,
                "The `cluster` or `nodes` settings of \(hello.node) and"
                    + " \(shard.configuration.nodeName) differ. Use the same configuration on both."
            )
        }
        if let text = levelRefusal(of: hello) { return (.level, text) }
        if let text = storeRefusal(of: hello, peers[peerIndex].id) { return (.otherStore, text) }
        return nil
    }

    /// The reason to refuse a sender that this node does not know.
    private func strangerRefusal(of hello: Hello) -> String {
        guard shard.configuration.routes == nil else {
            return "Node \(hello.node) is not known as a member yet."
        }
        let ownCluster: UniqueID = log.superblock.clusterID
        guard ownCluster == .zero || meta.state.nodes.isEmpty else {
            return "Node \(hello.node) is not a member of the cluster yet. Run"
                + " `\(shell: "wiber cluster add-node \(hello.node)")` against an existing member."
        }
        // The file of a joining node need not list all members, so there is nothing to correct.
        if hello.cluster != .zero, ownCluster == .zero || ownCluster == hello.cluster {
            return "Node \(shard.configuration.nodeName) has not joined the cluster of"
                + " \(hello.node) yet."
        }
        return "Node \(hello.node) is not in this cluster's configuration. Add it"
            + " to `nodes` on every node."
    }

    /// The reason to refuse a member that has returned with another data directory, or `nil`.
    private func storeRefusal(of hello: Hello, _ id: NodeID) -> String? {
        if Mutant.otherStoreAccepted.isOn { return nil }
        // Skip the store ID check until this node has applied the node list from the meta log.
        guard !meta.state.nodes.isEmpty,
            let bound = membership.knownNodes.first(where: { $0.id == id })?.storeID,
            bound != .zero, bound != hello.store
        else { return nil }
        formation.bootstrap.recordHandshake(by: id, hasOwnStore: false)
        return formation.bootstrap.refusal(
            of: hello.node,
            serverID: shard.fingerprint(of: bound),
            voters: groups.meta.raft?.configuration,
            isConnected: peers.isConnected
        )
    }

    /// Records a peer from another cluster, and stops this node if most configured nodes are such.
    ///
    /// This node then has the wrong data directory, even if it can reach that directory's cluster.
    private func noteForeign(_ hello: Hello) {
        let others = shard.configuration.nodes.filter { $0.name != shard.configuration.nodeName }
        guard others.contains(where: { $0.name == hello.node }), !isAcceptedByAny(others),
            !meta.state.formerClusters.contains(hello.cluster),
            meta.state.node(named: hello.node)?.storeID != .zero,
            // Names that are unknown to this cluster count only while this node has no open link.
            meta.state.node(named: hello.node) != nil
                || !peers.contains(where: { $0.openLink != nil })
        else { return }
        foreignNodes.insert(hello.node)
        guard foreignNodes.count > others.count / 2 else { return }
        shard.emit(
            .fatal(
                "The data directory of \(shard.configuration.nodeName) belongs to cluster"
                    + " \(log.superblock.clusterID), but the configured nodes belong to"
                    + " cluster \(hello.cluster). Check the data directory and the configuration."
            )
        )
    }

    /// Whether a configured node has accepted this one at its configured address.
    ///
    /// If so, this node has the right data directory.
    private func isAcceptedByAny(_ others: [NodeAddress]) -> Bool {
        peers.contains { peer in
            peer.openLink != nil
                && others.contains { other in
                    other.name == peer.address.name && other.host == peer.address.host
                        && other.rpcPort == peer.address.rpcPort
                }
        }
    }

    // MARK: Outgoing connections

    /// The handshake that this node sends to the peer at `peerIndex`.
    package func hello(to peerIndex: PeerIndex) -> Hello {
        let known = membership.knownNodes
        var hello = Hello(
            cluster: log.superblock.clusterID,
            listHash: shard.configuration.listHash,
            node: shard.configuration.nodeName,
            store: log.superblock.storeID,
            incarnation: log.superblock.incarnation,
            shardCount: 1,
            wantsNodes: membership.isBehind || known.isEmpty
        )
        if log.superblock.clusterID != .zero { hello.number = shard.selfID }
        hello.wire = shard.configuration.formats.wire
        hello.levels = shard.configuration.formats.levels
        hello.level = meta.level
        hello.software = shard.configuration.version
        hello.advertised = shard.ownAddress?.advertised ?? AdvertisedAddresses()
        if known.contains(where: { $0.id == peers[peerIndex].id }) {
            hello.receiver = peers[peerIndex].id
        }
        if let record = shard.ownAddress.map({ NodeRecord($0) }) {
            hello.host = record.host
            hello.port = record.port
            hello.rpcPort = record.rpcPort
            hello.httpPort = record.httpPort
        }
        return hello
    }

    /// Handles the reply to this node's handshake, and opens the link if both sides agree.
    package func receive(_ reply: HelloReply, _ connection: ConnectionID) {
        guard let peerIndex = links.peerIndex(of: connection),
            case .handshake(connection, _) = peers[peerIndex].link
        else { return }
        let node = peers[peerIndex].id
        // Behind NAT, a fallback reaches another machine, whose reply must have no effect.
        let isExpected = reply.refusal == nil && reply.store == peers[peerIndex].storeID
        guard isExpected || !peers[peerIndex].isDialingFallback else {
            return shard.emit(.close(connection, reason: "the node is not at its source address"))
        }
        if let refusal = reply.refusal {
            return handleRefusal(refusal, reply, peerIndex, connection)
        }
        if let text = wireRefusal(of: reply.wire, reply.node) {
            return links.drop(connection, text)
        }
        joinRefusal = nil
        versionRefusal = nil
        membership.learn(reply.cluster, reply.nodes)
        guard membership.joining == nil, peerIndex < peers.endIndex,
            peers[peerIndex].linkConnection == connection
        else { return }
        guard !peers[peerIndex].isGuess else {
            return shard.emit(.close(connection, reason: "cluster discovery finished"))
        }
        guard reply.node == peers[peerIndex].address.name else {
            return links.drop(
                connection,
                "expected node \(peers[peerIndex].address.name), but \(reply.node) replied"
            )
        }
        if hasOtherStore(node, reply.store) {
            shard.trace(.warning, "peer has an unexpected data directory", [("node", reply.node)])
            return shard.emit(.close(connection, reason: "peer has an unexpected data directory"))
        }
        let isSameIncarnation = peers[peerIndex].incarnation == reply.incarnation
        // Frames from the previous process must not be mistaken for frames from the new one.
        if !isSameIncarnation { links.closeIncoming(from: peerIndex, reason: "the node restarted") }
        peers.didHandshake(peerIndex, reply)
        guard levels.activate(reply.level, announcedOn: connection) else { return }
        rollback.check(reply)
        linkOpened(peerIndex, connection, isSameIncarnation: isSameIncarnation)
    }

    /// Whether a store other than `store` is registered for a node.
    private func hasOtherStore(_ node: NodeID, _ store: UniqueID) -> Bool {
        if Mutant.otherStoreAccepted.isOn { return false }
        guard let bound = membership.knownNodes.first(where: { $0.id == node })?.storeID else {
            return false
        }
        return bound != .zero && bound != store
    }

    private func linkOpened(
        _ peerIndex: PeerIndex,
        _ connection: ConnectionID,
        isSameIncarnation: Bool
    ) {
        let node = peers[peerIndex].id
        formation.bootstrap.refusedSince = nil
        links.open(peerIndex, connection, isSameIncarnation: isSameIncarnation)
        detector.sendHeartbeat(to: peerIndex)
        delegate?.linkOpened(to: peerIndex)
        let kept = peers[peerIndex].incomingKept
        consensus.stepAll(
            .linkOpened(
                node,
                isSameIncarnation: isSameIncarnation,
                isNothingMissed: kept != nil && kept == peers[peerIndex].incoming
            )
        )
        meta.decideSoon()
    }

    private func handleRefusal(
        _ refusal: HelloRefusal,
        _ reply: HelloReply,
        _ peerIndex: PeerIndex,
        _ connection: ConnectionID
    ) {
        let text = reply.text
        // If the peer belongs to a cluster, wait to be admitted instead of forming a second one.
        if log.superblock.clusterID == .zero, reply.cluster != .zero {
            peers.didFindInCluster(peerIndex)
        }
        shard.trace(
            TraceEvent.Level(refusal, shard.configuration),
            "handshake rejected by peer",
            [("by", peers[peerIndex].address.name), ("why", text)]
        )
        shard.emit(.close(connection, reason: "refused"))
        switch refusal {
        case .removed: shard.emit(.fatal(text))  // A removal is committed and final.
        case .otherStore, .otherCluster:
            joinRefusal = text
            // One peer that lags or has foreign data must not stop this node. It stops only if most
            // peers refuse it, or if no peer accepts it for a while. Ignore a peer that has no
            // registered store or is from a former cluster: that peer has the wrong data itself.
            guard meta.state.node(peers[peerIndex].id)?.storeID != .zero,
                !meta.state.formerClusters.map(shard.fingerprint).contains(reply.cluster)
            else { return }
            peers.wasRefusedAsForeign(by: peerIndex)
            let others = peers.present.filter { $0.id != shard.selfID }
            let isMajority = others.count(where: \.refusedAsForeign) > others.count / 2
            let isAccepted = others.contains { $0.openLink != nil }
            let since = isAccepted ? shard.now : formation.bootstrap.refusedSince ?? shard.now
            formation.bootstrap.refusedSince = since
            if isMajority || shard.now.since(since) > Self.refusalTimeout {
                shard.emit(.fatal(text))
            }
        // Keep trying: an operator may be about to add the node or fix the configuration.
        case .unknownNode, .otherNodes, .certificate: joinRefusal = text
        case .level: noteConflict(with: reply.level)
        case .version:
            if !peers.contains(where: { $0.openLink != nil }) { versionRefusal = text }
        case .otherReceiver, .unknown: break
        }
    }

    // MARK: Versions and feature levels

    /// The reason why this node cannot talk to `node`, or `nil` if they share a protocol version.
    private func wireRefusal(of wire: WireVersions, _ node: String) -> String? {
        shard.configuration.formats.wire.common(with: wire) == nil
            ? WireVersions.conflict(
                node,
                wire,
                shard.configuration.nodeName,
                shard.configuration.formats.wire
            ) : nil
    }

    /// The reason why the sender or this node cannot run at the cluster's level, or `nil`.
    private func levelRefusal(of hello: Hello) -> String? {
        let theirs = LevelConflict(
            node: hello.node,
            software: SoftwareName.isValid(hello.software) ? hello.software : "",
            levels: hello.levels,
            at: meta.level
        )
        return (theirs ?? levels.ownConflict(with: max(meta.level, hello.level)))?.description
    }

    /// Records for the health check that this node does not support the cluster's feature level.
    private func noteConflict(with level: FeatureLevel) {
        if let conflict = levels.ownConflict(with: level) { versionRefusal = "\(conflict)" }
    }
}
