import WiberBase
import WiberLog
import WiberMeta
import WiberRaft
import WiberWire

/// HELLO: who may talk to whom (docs/invariants.md, "Cluster formation").
extension ShardCore {
    func receiveHello(_ hello: Hello, _ connection: ConnectionID) {
        let place = place(of: hello)
        let refusal = refusal(of: hello, place)
        var reply: [UInt8] = []
        var body = HelloReply(
            refusal: refusal?.code,
            text: refusal?.text ?? "",
            cluster: store.superblock.clusterID,
            node: configuration.nodeName,
            store: store.superblock.storeID,
            incarnation: store.superblock.incarnation,
            nodes: refusal == nil ? nodeList(for: hello) : []
        )
        body.wire = configuration.wire
        body.levels = configuration.levels
        body.level = level
        body.software = configuration.version
        FrameWriter.write(.helloReply(body), sequence: 0, into: &reply)
        emit(.write(connection, reply))
        if let refusal {
            if refusal.code == .unknownNode { dialMember(hello) }
            let own = store.superblock.clusterID
            if own != .zero, hello.cluster != .zero, hello.cluster != own { noteForeign(hello) }
            if refusal.code == .level { noteConflict(with: hello.level) }
            let level = TraceEvent.Level(refusal.code)
            trace(level, "peer handshake rejected", [("node", hello.node), ("why", refusal.text)])
            return emit(.close(connection, reason: refusal.text))
        }
        guard let place else { return }
        if let old = peers[place].incoming, old != connection {
            incoming[old] = nil
            failForwards(to: peers[place].id)
            forgetInterest(of: peers[place].id)
            emit(.close(old, reason: "the node reconnected"))
        }
        foreignGreeters.remove(hello.node)
        bootstrap.greeted(by: peers[place].id, hasOwnStore: true)
        peers[place].incoming = connection
        if peers[place].incarnation != hello.incarnation {
            peers[place].incarnation = hello.incarnation
            stepAll(.restarted(peers[place].id))
        }
        peers[place].storeID = hello.store
        take(hello.wire, hello.levels, hello.software, from: place)
        incoming[connection]?.reader.version = peers[place].wireVersion
        noteLevel(hello.level)
        peers[place].announced = announced(hello)
        peers[place].advertise(hello.advertised)
        lanesChanged()
        peers[place].formation = hello.cluster == .zero ? .none : .committed
        incoming[connection]?.node = peers[place].id
        heard(peers[place].id)
        // A node that came back is worth a call at once, also if one hangs that found nobody.
        if case .dialing(let old) = peers[place].lane, peers[place].failedDials > 0 {
            emit(.close(old, reason: "the node connected first"))
            forgetLane(old, place)
        }
        if peers[place].lane == .idle { planDial(place, after: .milliseconds(0)) }
        mustDecideMeta = true
        markDirty(ShardCore.metaSlot)
    }

    /// The nodes of the configuration are another cluster's: this node has the wrong data, even if it
    /// finds the cluster that it has data of.
    private func noteForeign(_ hello: Hello) {
        let others = configuration.nodes.filter { $0.name != configuration.nodeName }
        guard others.contains(where: { $0.name == hello.node }), !isAtHome(others),
            !meta.formerClusters.contains(hello.cluster),
            meta.node(named: hello.node)?.storeID != .zero,
            // Names that this cluster does not have count only for a node that is alone.
            meta.node(named: hello.node) != nil || !peers.contains(where: { $0.openLane != nil })
        else { return }
        foreignGreeters.insert(hello.node)
        guard foreignGreeters.count > others.count / 2 else { return }
        emit(
            .fatal(
                "The data directory of \(configuration.nodeName) belongs to cluster"
                    + " \(store.superblock.clusterID), but the configured nodes belong to cluster"
                    + " \(hello.cluster). Check the data directory and the configuration."
            )
        )
    }

    /// Whether this node is accepted where its configuration has others: then its data are the right ones.
    private func isAtHome(_ others: [NodeAddress]) -> Bool {
        peers.contains { peer in
            peer.openLane != nil
                && others.contains { other in
                    other.name == peer.address.name && other.host == peer.address.host
                        && other.rpcPort == peer.address.rpcPort
                }
        }
    }

    /// The place of a node that greets: the one that has its number or its store, or one of its name
    /// that has none yet; as long as the cluster's nodes are not known one that the configuration has.
    private func place(of hello: Hello) -> Int? {
        let known = knownNodes
        let own = store.superblock.clusterID
        guard !known.isEmpty else {
            // Another one may have the name by now, elsewhere: that one can tell which nodes there are.
            let isNumbered = hello.number != .zero && (own == .zero || own == hello.cluster)
            return peers.firstIndex {
                $0.isPresent && !$0.isGuess && $0.address.name == hello.node && $0.id != selfID
                    && (!isNumbered || $0.id == hello.number)
            }
        }
        if hello.number != .zero, hello.cluster == own {
            let isKnown = known.contains { $0.id == hello.number && $0.name == hello.node }
            return isKnown ? self.place(of: hello.number) : nil
        }
        let nodes = known.filter { $0.name == hello.node && $0.id != selfID }
        let found =
            nodes.first { $0.storeID == hello.store } ?? nodes.first { $0.storeID == .zero }
            ?? nodes.last
        return found.flatMap { self.place(of: $0.id) }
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
        let own = store.superblock.clusterID
        if let text = wireRefusal(of: hello.wire, hello.node) { return (.version, text) }
        if meta.formerClusters.contains(hello.cluster) {
            return (.otherCluster, RecoveryAdvice.formerMember(hello.node))
        }
        let isGone =
            own != .zero && own == hello.cluster && hello.number != .zero
            && hello.number <= meta.lastNode && meta.node(hello.number) == nil
        if isGone || meta.formerStores.contains(hello.store) {
            return (
                .removed,
                "Node \(hello.node) was removed from the cluster, and its data directory"
                    + " cannot be reused. To rejoin, delete the directory and add the node again."
            )
        }
        // Who replaces a node has its name, and perhaps its address; the lane is not for that one.
        if own != .zero, own == hello.cluster, hello.receiver != .zero, hello.receiver != selfID {
            return (
                .otherReceiver,
                "The handshake was meant for node \(hello.receiver), but reached node \(selfID)."
            )
        }
        guard let place else {
            return (
                .unknownNode,
                own == .zero || meta.nodes.isEmpty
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
        if own == .zero, hello.cluster == .zero, hello.listHash != configuration.listHash {
            return (
                .otherNodes,
                "The `cluster` or `nodes` settings of \(hello.node) and"
                    + " \(configuration.nodeName) differ. Use the same configuration on both."
            )
        }
        if let text = levelRefusal(of: hello) { return (.level, text) }
        let id = peers[place].id
        // Who was only told of the nodes leaves it to others to judge.
        if !meta.nodes.isEmpty,
            let bound = knownNodes.first(where: { $0.id == id })?.storeID, bound != .zero,
            bound != hello.store,
            !Mutant.otherStoreAccepted.isOn
        {
            bootstrap.greeted(by: id, hasOwnStore: false)
            let text = bootstrap.refusal(
                of: hello.node,
                registeredStore: bound,
                voters: groups[ShardCore.metaSlot].raft?.configuration,
                isConnected: isConnected
            )
            return (.otherStore, text)
        }
        return nil
    }

    func receiveHelloReply(_ reply: HelloReply, _ connection: ConnectionID) {
        guard let node = peerOfLane[connection], let place = place(of: node),
            case .greeting(connection, _) = peers[place].lane
        else { return }
        if let refusal = reply.refusal {
            return refused(refusal, reply, place, connection)
        }
        if let text = wireRefusal(of: reply.wire, reply.node) { return drop(connection, text) }
        joinRefusal = nil
        versionRefusal = nil
        learn(reply.cluster, reply.nodes)
        guard joining == nil, place < peers.count, peers[place].laneConnection == connection else {
            return
        }
        guard !peers[place].isGuess else {
            return emit(.close(connection, reason: "cluster discovery finished"))
        }
        guard reply.node == peers[place].address.name else {
            return drop(
                connection,
                "expected node \(peers[place].address.name), but \(reply.node) replied"
            )
        }
        if let bound = knownNodes.first(where: { $0.id == node })?.storeID, bound != .zero,
            bound != reply.store, !Mutant.otherStoreAccepted.isOn
        {
            trace(.warning, "peer has an unexpected data directory", [("node", reply.node)])
            return emit(.close(connection, reason: "peer has an unexpected data directory"))
        }
        let isSame = peers[place].incarnation == reply.incarnation
        if !isSame, let old = peers[place].incoming {
            // Of a process that is gone: what it said last is no word of the one that runs now.
            incoming[old] = nil
            peers[place].incoming = nil
            failForwards(to: node)
            forgetInterest(of: node)
            emit(.close(old, reason: "the node restarted"))
        }
        peers[place].incarnation = reply.incarnation
        peers[place].storeID = reply.store
        peers[place].formation = reply.cluster == .zero ? .none : .committed
        take(reply.wire, reply.levels, reply.software, from: place)
        noteLevel(reply.level)
        laneOpened(place, connection, isSame: isSame)
    }

    private func laneOpened(_ place: Int, _ connection: ConnectionID, isSame: Bool) {
        let node = peers[place].id
        peers[place].lane = .open(connection)
        peers[place].failedDials = 0
        peers[place].isRefusalNews = false
        peers[place].saidGoodbye = false
        peers[place].refusedAsForeign = false
        bootstrap.refusedSince = nil
        counters.lanesOpened += 1
        trace(
            .info,
            "peer connection opened",
            [("node", peers[place].address.name), ("same_incarnation", "\(isSame)")]
        )
        heard(node)
        sendBeat(to: place)
        sendInterest(to: place)
        // It may have to hear who leads: what has not changed is said again only after long.
        for slot in groups.indices { groups[slot].reported = nil }
        lanesChanged()
        let kept = peers[place].incomingKept
        stepAll(
            .laneOpened(
                node,
                isSameIncarnation: isSame,
                isNothingMissed: kept != nil && kept == peers[place].incoming
            )
        )
        mustDecideMeta = true
        markDirty(ShardCore.metaSlot)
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
        if store.superblock.clusterID == .zero, reply.cluster != .zero {
            peers[place].formation = .committed
        }
        trace(
            TraceEvent.Level(refusal),
            "handshake rejected by peer",
            [("by", peers[place].address.name), ("why", text)]
        )
        emit(.close(connection, reason: "refused"))
        switch refusal {
        case .removed: emit(.fatal(text))  // It is committed, and for ever.
        case .otherStore, .otherCluster:
            joinRefusal = text
            // One node with foreign data, or that lags behind, must not stop the others: a majority
            // decides, or whoever there is. One that has yet to come has the foreign data itself.
            guard meta.node(peers[place].id)?.storeID != .zero,
                !meta.formerClusters.contains(reply.cluster)
            else { return }
            peers[place].refusedAsForeign = true
            let others = presentPeers.filter { $0.id != selfID }
            let isMajority = others.count(where: \.refusedAsForeign) > others.count / 2
            let isAccepted = others.contains { $0.openLane != nil }
            let since = isAccepted ? time.now : bootstrap.refusedSince ?? time.now
            bootstrap.refusedSince = since
            if isMajority || time.now.since(since) > Self.refusalWait { emit(.fatal(text)) }
        case .unknownNode, .otherNodes: joinRefusal = text  // Somebody may be about to mend it.
        case .level: noteConflict(with: reply.level)
        case .version:
            if !peers.contains(where: { $0.openLane != nil }) { versionRefusal = text }
        case .otherReceiver, .unknown: break
        }
    }
}

extension TraceEvent.Level {
    /// How much a refusal matters; a node that is being replaced is called until it is forgotten.
    init(_ refusal: HelloRefusal) { self = refusal == .otherReceiver ? .debug : .warning }
}
