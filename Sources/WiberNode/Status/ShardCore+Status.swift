import WiberBase
import WiberLog
import WiberMeta
import WiberRaft
import WiberTime
import WiberTopic
import WiberWire

/// What a node says about itself: JSON that HTTP and the line protocol share.
extension ShardCore {
    /// The reason why the node wants no more clients, or `nil` if it is not stopping.
    public var reasonForLeaving: String? {
        guard shutdown == nil else { return "shutting down" }
        return lameDuck == nil ? nil : "lame duck mode: asking clients to move to other nodes"
    }

    /// `nil` once the node serves; else the reason for which it does not.
    public func readiness() -> String? {
        if let reason = reasonForLeaving ?? fullDisk?.summary { return reason }
        if let versionRefusal { return versionRefusal }
        guard joining == nil else { return "this node is joining the cluster" }
        guard store.superblock.clusterID != .zero else {
            if let joinRefusal { return joinRefusal }
            if configuration.onlyJoins { return explained("no cluster to join has been found yet") }
            return explained(Bootstrap.reason(formationObstacles))
        }
        if let divergence = store.divergences.first { return "\(divergence)" }
        if let reason = recoveryReadiness(ignoringSoleReplicas: meta.nodes.count > 1) {
            return reason
        }
        guard groups[ShardCore.metaSlot].leader != nil else {
            return explained("the meta group has no leader") + ". " + RecoveryAdvice.lostMajority
        }
        guard meta.node(selfID) != nil else {
            return "this node is joining the cluster and waiting for the meta log"
        }
        guard areTopicsKnown, !isCreatingConfiguredTopics else {
            return "this node has just started and is still syncing the topic list"
        }
        let waiting = groups.first { $0.raft != nil && $0.leader == nil }
        return waiting.map {
            "topic \($0.configuration.name) has no leader. \(RecoveryAdvice.lostMajority)"
        }
    }

    /// The next step for a client whose request failed for lack of a meta leader.
    var leaderlessAdvice: String {
        guard store.superblock.clusterID == .zero, let reason = readiness() else {
            return RecoveryAdvice.lostMajority
        }
        return "This node is not ready: \(reason)."
    }

    private func explained(_ reason: String) -> String {
        let others = presentPeers.filter { $0.id != selfID }
        return ([reason] + others.connectionProblems(configuration)).joined(separator: ". ")
    }

    /// The JSON of `/api/cluster`.
    public func clusterJSON() -> [UInt8] {
        let nodes = presentPeers.map { peer in
            var node = ClusterStatus.Node(
                id: peer.address.name,
                host: peer.address.host,
                port: peer.address.port,
                httpPort: peer.address.httpPort,
                state: peer.id == selfID ? "alive" : peer.health.rawValue,
                isDrained: meta.node(peer.id)?.isDrained ?? false,
                isLeaving: meta.node(peer.id)?.isLeaving ?? false,
                metaRole: metaRole(of: peer.id),
                tags: meta.node(peer.id)?.tags ?? [],
                replicas: replicaCount(peer.id),
                leaders: groups.count { $0.id != .meta && $0.leader == peer.id },
                since: peer.healthSince,
                roundTrip: peer.id == selfID ? nil : peer.roundTrip,
                levels: peer.id == selfID
                    ? configuration.levels : peer.levels ?? meta.node(peer.id)?.levels,
                wire: peer.id == selfID ? configuration.wire : peer.wire,
                software: software(of: peer)
            )
            let status = clock.status(of: peer.id, named: node.id)
            node.advertised = peer.address.advertised
            node.clock = status.state
            node.clockOffset = status.reading?.clusterOffset
            return node
        }
        return ClusterStatus(
            cluster: configuration.cluster,
            clusterID: store.superblock.clusterID,
            node: configuration.nodeName,
            metaLeader: groups[ShardCore.metaSlot].leader.map { name(of: $0) },
            level: level,
            levelWaitsFor: levelWaits,
            nodes: nodes
        ).json
    }

    /// What a node says that it runs, or what the log says of one that is away.
    private func software(of peer: Peer) -> String? {
        if peer.id == selfID { return configuration.version }
        return peer.software.isEmpty ? meta.node(peer.id)?.software : peer.software
    }

    /// What a node is in the meta group.
    private func metaRole(of node: NodeID) -> String {
        guard let configuration = groups[ShardCore.metaSlot].raft?.configuration else {
            return "unknown"
        }
        if configuration.isVoter(node) { return "voter" }
        return configuration.learners.contains(node) ? "learner" : "none"
    }

    /// How many topics a node holds.
    private func replicaCount(_ node: NodeID) -> Int {
        groups.count { $0.id != .meta && $0.replicas.contains { $0.node == node } }
    }

    /// The JSON of `/api/topics`: an array.
    public func topicsJSON() -> [UInt8] { topicsPage(search: "", offset: 0, limit: .max).json }

    /// One page of the topics whose names contain `search`, as a JSON array sorted by name.
    ///
    /// The search is case-sensitive. `total` counts the matching topics on all pages.
    public func topicsPage(search: String, offset: Int, limit: Int) -> (json: [UInt8], total: Int) {
        let wanted = Array(search.utf8)
        var matches: [(name: String, slot: Int)] = []
        for (slot, group) in groups.enumerated() where group.id != .meta && !group.isVacant {
            let name = group.nameBytes
            guard name.indices.contains(where: { name[$0...].starts(with: wanted) }) else {
                continue
            }
            matches.append((group.configuration.name, slot))
        }
        matches.sort { $0.name < $1.name }
        var json = JSONWriter()
        json.array(matches.dropFirst(max(0, offset)).prefix(max(0, limit))) { json, match in
            status(match.slot).write(into: &json)
        }
        return (json.bytes, matches.count)
    }

    /// The addresses of the cluster's current nodes, including this node.
    public func nodeAddresses() -> [NodeAddress] { presentPeers.map(\.address) }

    /// The topic that stores NATS publishes to a literal subject; `nil` if no topic captures it.
    public func topicName(capturing subject: String) -> String? {
        let slot = meta.group(capturing: subject).flatMap { slotOfGroup[$0] }
        return slot.map { groups[$0].configuration.name }
    }

    /// A literal subject that the topic captures: its own name if possible.
    ///
    /// - Returns: `nil` if the topic does not exist, or has only wildcard subjects that do not
    ///   match its name.
    public func defaultSubject(ofTopic name: String) -> String? {
        guard let slot = slotOfName[Array(name.utf8)] else { return nil }
        let topic = groups[slot].configuration
        // No group captures a subject with wildcards.
        return ([topic.ownSubject ?? name] + topic.subjects).first {
            meta.group(capturing: $0) == groups[slot].id
        }
    }

    /// The JSON of `/api/topics/<name>`; `nil` if there is no such topic.
    public func topicJSON(_ name: String) -> [UInt8]? {
        guard let slot = slotOfName[Array(name.utf8)] else { return nil }
        var json = JSONWriter()
        status(slot).write(into: &json)
        return json.bytes
    }

    private func status(_ slot: Int) -> TopicStatus {
        var status = TopicStatus(configuration: groups[slot].configuration)
        let group = groups[slot]
        status.leader = group.leader.map { name(of: $0) }
        status.wantedReplicas = group.configuration.wantedReplicas(default: defaultReplicas)
        status.isLost = group.isLost
        let report = currentReport(slot)
        let members = group.raft == nil ? report?.replicas.map(\.node) : nil
        status.replicas = (members ?? group.members).map { replica($0, of: group, report) }
        status.target = meta.topic(group.id)?.move?.target.map { name(of: $0) }.sorted()
        status.term = group.raft?.currentTerm.rawValue ?? report?.term.rawValue ?? 0
        if group.raft == nil {
            status.firstSequence = report?.first.rawValue ?? 1
            status.lastSequence = report?.next.previous.rawValue ?? 0
            status.messages = report?.messages ?? 0
            status.bytes = report?.bytes ?? 0
            status.lastTime = (report?.next ?? Sequence(1)) > Sequence(1) ? report?.lastTime : nil
        } else {
            status.commitIndex = group.applied.rawValue
            status.firstSequence = group.topic.firstSequence.rawValue
            status.lastSequence = group.topic.appliedNextSequence.previous.rawValue
            status.messages = group.topic.liveMessages
            status.bytes = group.topic.liveBytes
            status.lastTime = group.lastMessageTime
            status.firstTime = group.topic.liveMessages > 0 ? firstTime(slot) : nil
        }
        let span = status.lastSequence &+ 1 &- status.firstSequence
        status.removed = span > status.messages ? span - status.messages : 0
        let isAwaited = group.topic.hasErasures  // From the command's end until the next sweep.
        status.erasuresPending = UInt64(group.erasures.count + (isAwaited ? 1 : 0))
        status.subjectCount = group.topic.subjectCount.map { UInt64($0) }
        status.subscribers = UInt64(group.subscribers.count)
        status.publishRateThousandths = groups[slot].topic.publishRate(now: time.now)
        return status
    }

    private func firstTime(_ slot: Int) -> Timestamp? {
        if let time = groups[slot].topic.firstTime { return time }
        let first = groups[slot].topic.firstSequence
        guard case .chunk(let chunk) = place(of: first, slot) else { return nil }
        var found: Timestamp?
        chunk.forEachMessage { message in
            guard message.sequence >= first else { return true }
            found = message.time
            return false
        }
        return found
    }

    private func replica(
        _ node: NodeID,
        of group: Group,
        _ report: TopicReport?
    ) -> TopicStatus.Replica {
        let known = report?.replicas.first { $0.node == node.node }
        let isLearner = group.raft?.configuration.learners.contains(node) ?? false
        let role =
            group.leader == node.node
            ? "leader" : isLearner ? "learner" : group.leader == nil ? "unknown" : "follower"
        return TopicStatus.Replica(
            node: name(of: node),
            role: role,
            matchIndex: known?.match.rawValue,
            isCurrent: group.leader != nil && known?.isCurrent ?? false
        )
    }
}
