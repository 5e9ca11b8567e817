package import WiberBase
import WiberClientProtocols
import WiberCluster
import WiberFrontend
import WiberJSON
import WiberMeta
import WiberPeerProtocol
import WiberRaft
import WiberRepair
import WiberReplica
package import WiberShardContext
import WiberTopic
import WiberTransport

/// Describes topics as JSON, for `STATS`, `TOPICS` and the HTTP API.
package final class TopicListing {
    private let shard: ShardContext
    private let peers: PeerTable
    private let groups: GroupTable
    private let eraser: Eraser
    private let meta: MetaStore
    private let reports: TopicReports
    private let diskUsage: DiskUsage
    private let subscriptions: TopicSubscriptions

    init(_ lower: FrontendDependencies, _ subscriptions: TopicSubscriptions) {
        shard = lower.shard
        peers = lower.transport.peers
        groups = lower.replicas.groups
        eraser = lower.repair.eraser
        meta = lower.cluster.meta
        reports = lower.cluster.reports
        diskUsage = lower.cluster.diskUsage
        self.subscriptions = subscriptions
    }

    /// The JSON of `/api/topics`: an array of an account's topics, sorted by name.
    package func topicsJSON(in account: AccountName) -> [UInt8] {
        topicsPage(in: account, search: "", offset: 0, limit: .max).complete().json
    }

    /// One page of the topics whose names contain `search`, as a JSON array sorted by name.
    ///
    /// The search is case-sensitive. `total` counts the matching topics on all pages. Without an
    /// account, the page has the topics of all accounts, sorted by account first.
    package func topicsPage(
        in account: AccountName?,
        search: String,
        offset: Int,
        limit: Int,
        isVisible: @escaping (_ slot: GroupSlot) -> Bool = { _ in true }
    ) -> Scan<(json: [UInt8], total: Int)> {
        let wanted = Array(search.utf8)
        shard.work.charge(steps: 8 * groups.count)
        let matches = groups.scanTopics(into: [TopicName]()) { matches, slot, group in
            let name = group.nameBytes
            guard account == nil || group.account == account,
                name.indices.contains(where: { name[$0...].starts(with: wanted) }),
                isVisible(slot)
            else { return }
            matches.append(group.qualifiedName)
        }
        return matches.page(offset: offset, limit: limit, by: <).then { [self] page in
            json(of: page.elements).map { (json: $0, total: page.total) }
        }
    }

    /// The names of an account's job queues, in no particular order.
    package func queueNames(in account: AccountName) -> Scan<[ByteString]> {
        groups.scanTopics(into: []) { names, _, group in
            guard group.account == account, group.configuration.isJobQueue else { return }
            names.append(group.configuration.name)
        }
    }

    /// The dead-letter queue of each of an account's queues that has one.
    package func deadQueues(in account: AccountName) -> Scan<[ByteString: ByteString]> {
        groups.scanTopics(into: [:]) { links, _, group in
            guard group.account == account, let name = group.configuration.stream.queue?.deadQueue
            else { return }
            links[group.configuration.name] = name
        }
    }

    /// A JSON array of these topics, without those that are deleted before their step.
    private func json(of names: [TopicName]) -> Scan<[UInt8]> {
        Scan(names, into: Array("[]".utf8)) { [self] json, name in
            guard let topic = topicJSON(name) else { return }
            let end = json.removeLast()
            if json.count > 1 { json.append(UInt8(ascii: ",")) }
            json += topic
            json.append(end)
        }
    }

    /// The topic that stores NATS publishes to a literal subject; `nil` if no topic captures it.
    package func topicName(capturing subject: String, in account: AccountName) -> ByteString? {
        let slot = meta.state.group(capturing: ByteString(subject), in: account)
            .flatMap { groups.slotOfGroup[$0] }
        return slot.map { groups[$0].configuration.name }
    }

    /// A literal subject that the topic captures: its own name if possible.
    ///
    /// - Returns: `nil` if the topic does not exist, or has only wildcard subjects that do not
    ///   match its name.
    package func defaultSubject(ofTopic name: TopicName) -> ByteString? {
        guard let slot = groups.slotOfName[name] else { return nil }
        let topic = groups[slot].configuration
        // No group captures a subject with wildcards.
        return ([topic.defaultSubject] + topic.subjects).first {
            meta.state.group(capturing: $0, in: name.account) == groups[slot].id
        }
    }

    /// The JSON of `/api/topics/<name>`; `nil` if there is no such topic.
    package func topicJSON(_ name: TopicName) -> [UInt8]? {
        guard let slot = groups.slotOfName[name] else { return nil }
        var json = JSONWriter()
        status(slot).write(into: &json)
        shard.work.charge(formatted: json.bytes.count)
        return json.bytes
    }

    private func status(_ slot: GroupSlot) -> TopicStatus {
        var status = TopicStatus(configuration: groups[slot].configuration)
        let group = groups[slot]
        let leader = reports.leader(slot)
        status.leader = leader.map { peers.name(of: $0) }
        status.preferredLeader = meta.state.topic(group.id)?.preferredLeader.map {
            peers.name(of: $0)
        }
        status.wantedReplicas = group.configuration.wantedReplicas(default: meta.defaultReplicas)
        status.isLost = group.isLost
        let report = reports.current(slot)
        let members = group.raft == nil ? report?.replicas.map(\.node) : nil
        status.replicas = (members ?? group.members).map { replica($0, of: group, leader, report) }
        status.target = meta.state.topic(group.id)?.move?.target.map { peers.name(of: $0) }.sorted()
        status.term = group.raft?.currentTerm.rawValue ?? report?.term.rawValue ?? 0
        if group.raft == nil {
            status.firstSequence = report?.first.rawValue ?? 1
            status.lastSequence = report?.next.previous.rawValue ?? 0
            status.messages = report?.messages ?? 0
            status.bytes = report?.bytes ?? 0
            status.disk = report?.disk
            status.lastTime = (report?.next ?? Sequence(1)) > Sequence(1) ? report?.lastTime : nil
        } else {
            // The replicas' positions are those of the leader's report, which may be older.
            let reported = group.isLeader ? nil : report?.committed
            status.commitIndex = min(group.applied, reported ?? group.applied).rawValue
            status.firstSequence = group.topic.firstSequence.rawValue
            status.lastSequence = group.topic.appliedNextSequence.previous.rawValue
            status.messages = group.topic.liveMessages
            status.bytes = group.topic.countedBytes
            status.disk = diskUsage.local(slot)
            status.lastTime = group.lastMessageTime
            status.firstTime = reports.firstTime(slot)
        }
        let span = status.lastSequence &+ 1 &- status.firstSequence
        status.removed = span > status.messages ? span - status.messages : 0
        status.erasuresPending = UInt64(eraser.pendingCount(slot))
        status.subjectCount = group.topic.subjectCount.map { UInt64($0) }
        status.subscribers = UInt64(subscriptions.subscribers(slot).count)
        status.consumers = UInt64(report?.consumers ?? 0)
        status.refused = reports.trouble(slot).refused
        status.origins = report?.origins ?? []
        status.archive = report?.archive
        status.publishRateThousandths = groups.publishRate(slot, at: shard.now)
        return status
    }

    private func replica(
        _ node: NodeID,
        of group: Group,
        _ leader: NodeID?,
        _ report: TopicReport?
    ) -> TopicStatus.Replica {
        let known = report?.replicas.first { $0.node == node.node }
        let isLearner = group.raft?.configuration.learners.contains(node) ?? false
        let role =
            leader == node.node
            ? "leader" : isLearner ? "learner" : leader == nil ? "unknown" : "follower"
        // The report may be older than the failure of a node.
        let isUp = peers.isUp(node)
        return TopicStatus.Replica(
            node: peers.name(of: node),
            role: role,
            matchIndex: known?.match.rawValue ?? (isUp ? nil : 0),
            isCurrent: leader != nil && isUp && known?.isCurrent ?? false
        )
    }
}
