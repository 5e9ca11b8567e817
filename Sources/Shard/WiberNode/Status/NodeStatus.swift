import WiberAppService
import WiberAuth
import WiberBase
import WiberBroker
import WiberClientProtocols
import WiberCluster
import WiberCopies
import WiberDelivery
import WiberFrontend
import WiberJSON
import WiberJetStreamService
import WiberLeafService
import WiberLog
import WiberMQTTService
import WiberMeta
import WiberMonitoring
import WiberPeerProtocol
import WiberRaft
import WiberRepair
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTextService
import WiberTime
import WiberTopic
import WiberTransport

/// Assembles the status documents and metrics that span several components.
final class NodeStatus {
    private let lower: NodeDependencies
    private let shard: ShardContext
    private let storage: Storage
    private let transport: Transport
    private let replicas: Replicas
    private let repair: Repair
    private let cluster: Cluster
    private let broker: Broker
    private let consumers: ConsumerService
    private let copies: CopyService
    private let jetStream: JetStreamService
    let turns: TurnMonitor

    init(_ lower: NodeDependencies) {
        self.lower = lower
        shard = lower.shard
        storage = lower.storage
        transport = lower.transport
        replicas = lower.replicas
        repair = lower.repair
        cluster = lower.cluster
        broker = lower.broker
        consumers = lower.consumers
        copies = lower.copies
        jetStream = lower.jetStream
        turns = TurnMonitor(shard, lower.frontend)
    }

    /// The JSON of `/api/stats`.
    ///
    /// Traffic counts only this node's own clients, so that a sum over all nodes counts nothing
    /// twice. The topic figures cover the whole cluster.
    func statsJSON() -> Scan<[UInt8]> { topicTotals().map(statsJSON(_:)) }

    private func statsJSON(_ totals: TopicTotals) -> [UInt8] {
        var json = JSONWriter()
        json.object { json in
            json.field("node", shard.configuration.nodeName)
            json.field(
                "uptime_seconds",
                shard.now.since(shard.startedAt).nanoseconds / 1_000_000_000
            )
            lower.monitoring.pages.writeOwnTraffic(into: &json)
            json.field("topics", totals.topics)
            json.field("messages", totals.messages)
            json.field("bytes", totals.bytes)
            json.field("under_replicated_topics", totals.underReplicated)
            json.field("leaderless_topics", totals.leaderless)
            json.field("stopped_copies", totals.stoppedCopies)
            json.field("archives_behind", totals.archivesBehind)
            json.object("lag_entries") { json in
                for (peer, lag) in zip(transport.peers, totals.lagEntries)
                where lag > 0 || transport.peers.isUp(peer.id) {
                    if peer.isPresent, !peer.isGuess { json.field(peer.address.name, lag) }
                }
            }
            json.object("latency") { json in
                json.object("publish", transport.clients.publishLatency.write)
                json.object("commit", replicas.consensus.commitLatency.histogram.write)
                json.object("fsync", storage.log.syncLatency.write)
            }
        }
        return json.bytes
    }

    func settings(of topic: TopicName) -> TopicConfiguration? {
        replicas.groups.slotOfName[topic].map { replicas.groups[$0].configuration }
    }

    func accountListing() -> Scan<AccountListing> {
        AccountListing.scan(shard.accounts, replicas.groups, cluster.reports)
    }

    /// The document at `/api/cluster`, which reveals nothing of other accounts if one is given.
    func clusterStatus(confinedTo account: AccountName?) -> Scan<ClusterStatus> {
        replicas.groups.scanTopics(into: [NodeID: Share]()) { [self] shares, slot, group in
            guard account == nil || group.account == account else { return }
            for node in Set(group.replicas.map(\.node)) {
                shares[node, default: Share()].replicas += 1
            }
            guard let leader = group.leader, cluster.reports.leader(slot) != nil else { return }
            shares[leader, default: Share()].leaders += 1
        }.map { [self] in clusterStatus(confinedTo: account, $0) }
    }

    /// The numbers of topics that one node stores and leads.
    private struct Share {
        var replicas = 0
        var leaders = 0
    }

    private func clusterStatus(
        confinedTo account: AccountName?,
        _ shares: [NodeID: Share]
    ) -> ClusterStatus {
        let nodes = transport.peers.present.map { peer in
            var node = ClusterStatus.Node(
                id: peer.address.name,
                host: peer.address.host,
                port: peer.address.port,
                httpPort: peer.address.httpPort,
                state: peer.id == shard.selfID ? "alive" : peer.health.rawValue,
                isDrained: cluster.meta.state.node(peer.id)?.isDrained ?? false,
                isLeaving: cluster.meta.state.node(peer.id)?.isLeaving ?? false,
                metaRole: metaRole(of: peer.id),
                tags: cluster.meta.state.node(peer.id)?.tags ?? [],
                replicas: shares[peer.id]?.replicas ?? 0,
                leaders: shares[peer.id]?.leaders ?? 0,
                since: peer.healthSince,
                roundTrip: peer.id == shard.selfID ? nil : peer.roundTrip,
                levels: peer.id == shard.selfID
                    ? shard.configuration.formats.levels
                    : peer.levels ?? cluster.meta.state.node(peer.id)?.levels,
                wire: peer.id == shard.selfID ? shard.configuration.formats.wire : peer.wire,
                software: software(of: peer)
            )
            let status = shard.clock.status(of: peer.id, named: node.id)
            node.advertised = peer.address.advertised
            node.clock = status.state
            node.clockOffset = status.reading?.clusterOffset
            guard account == nil else { return node }
            node.certificate = transport.detector.certificate(of: peer.id).map {
                ($0, $0.state(at: shard.time.wall))
            }
            node.exhaustedBudgets = transport.detector.exhaustedBudgets(of: peer.id)
            return node
        }
        var status = ClusterStatus(
            cluster: shard.configuration.cluster,
            clusterID: storage.log.superblock.clusterID,
            node: shard.configuration.nodeName,
            metaLeader: metaLeader.map { transport.peers.name(of: $0) },
            level: cluster.meta.level,
            levelWaitsFor: cluster.levels.obstacle,
            nodes: nodes
        )
        status.account = account
        status.hasMQTT = shard.configuration.mqtt != nil
        status.hasLeaves = account == nil && shard.configuration.leaves != nil
        return status
    }

    /// The state of the nodes, and of the topics of one account or of all.
    ///
    /// It has the nodes' certificates and budgets only `withNodeDetails`.
    func healthSnapshot(of account: AccountName?, withNodeDetails: Bool) -> Scan<HealthSnapshot> {
        var topics: [HealthSnapshot.Topic] = []
        let health = TopicHealth(lower)
        let totals = topicTotals { [self] slot, availability in
            guard account == nil || replicas.groups[slot].account == account else { return }
            topics.append(health.describe(slot, availability))
        }
        shard.work.charge(steps: 8 * replicas.groups.count)
        return totals.then { [self] _ in
            clusterStatus(confinedTo: withNodeDetails ? nil : account ?? .global)
        }.map { [self] nodes in
            var snapshot = HealthSnapshot(
                time: shard.time.wall,
                cluster: nodes,
                quorum: quorum,
                topics: topics
            )
            (snapshot.clusterTime, snapshot.notes) = (
                shard.clock.estimate, cluster.meta.state.notes
            )
            snapshot.roles = cluster.meta.state.roles.filter { account == nil || $0.key == account }
            snapshot.zoneCount = health.zones.names.count
            if withNodeDetails, snapshot.zoneCount > 1 {
                let voters = replicas.groups.meta.raft?.configuration.voters ?? []
                snapshot.criticalZone = health.zones.criticalZone(of: voters)
            }
            return snapshot
        }
    }

    /// The JSON of `/api/usage`.
    func usageJSON() -> Scan<[UInt8]> {
        replicas.groups.scanTopics(into: DiskTally()) { [self] tally, slot, group in
            guard group.raft != nil else { return }
            tally.add(cluster.diskUsage.local(slot), of: group.configuration)
        }.map { [self] in NodeUsage(lower, turns, $0).json }
    }

    private var quorum: HealthSnapshot.Quorum {
        guard metaLeader == nil, !shard.configuration.isMesh else { return .present }
        let (up, voters) = metaVoters
        guard up > voters / 2 else { return .minority(up: up, voters: voters) }
        return storage.log.superblock.clusterID == .zero ? .notFormed : .electing
    }

    /// The leader of the meta group, unless it is down or has lost its majority.
    private var metaLeader: NodeID? {
        let (up, voters) = metaVoters
        return replicas.groups.meta.leader.flatMap {
            transport.peers.isUp($0) && up > voters / 2 ? $0 : nil
        }
    }

    /// Counts the voters of the meta group, or all nodes before the cluster has formed.
    private var metaVoters: (up: Int, all: Int) {
        let nodes = transport.peers.present.map(\.id)
        let voters = nodes.filter { replicas.groups.meta.raft?.configuration.isVoter($0) == true }
        let counted = voters.isEmpty ? nodes : voters
        return (counted.count(where: transport.peers.isUp), counted.count)
    }

    /// The release that a node has reported, or else the one that the meta log records.
    private func software(of peer: Peer) -> String? {
        if peer.id == shard.selfID { return shard.configuration.version }
        return peer.software.isEmpty ? cluster.meta.state.node(peer.id)?.software : peer.software
    }

    /// A node's role in the meta group.
    private func metaRole(of node: NodeID) -> String {
        guard let configuration = replicas.groups.meta.raft?.configuration else {
            return "unknown"
        }
        if configuration.isVoter(node) { return "voter" }
        return configuration.learners.contains(node) ? "learner" : "none"
    }

    /// Sums up all topics, and passes the availability of each to `visit`.
    ///
    /// Takes O(topics) time, and allocates only for active topics that this node leads.
    private func topicTotals(
        visit: @escaping (GroupSlot, HealthSnapshot.Availability) -> Void = { _, _ in }
    ) -> Scan<TopicTotals> {
        let down = transport.peers.present.filter { $0.id != shard.selfID && $0.health != .alive }
        let totals = TopicTotals(
            nodeCount: transport.peers.count,
            downNodes: down.map(\.id),
            defaultReplicas: cluster.meta.defaultReplicas
        )
        return replicas.groups.scanTopics(into: totals) { [self] totals, slot, group in
            let availability = totals.add(
                group,
                hasLeader: cluster.reports.leader(slot) != nil,
                report: cluster.reports.received(slot),
                replicas: replicaProgress(slot)
            )
            visit(slot, availability)
            if cluster.reports.isCopyingStopped(slot) { totals.stoppedCopies += 1 }
            if cluster.reports.isArchiveBehind(slot) { totals.archivesBehind += 1 }
        }
    }

    /// The leader's view of a topic's replicas; `nil` if the leader has not reported it.
    private func replicaProgress(_ slot: GroupSlot) -> [TopicReport.Replica]? {
        guard replicas.groups[slot].isLeader else {
            return cluster.reports.received(slot)?.replicas
        }
        guard transport.peers.count > 1 else { return [] }
        // A message from a replica or a change of a node's health activates the topic, and an
        // active topic is reported. So the last report of a quiescent topic is still accurate.
        if !replicas.groups.isActive(slot), let last = cluster.reports.lastSent(slot) {
            return last.replicas
        }
        return cluster.reports.current(slot)?.replicas
    }

    // MARK: Metrics

    /// Measures the consumers' lags, which can start disk reads, and returns all metrics.
    func scrape() -> Scan<[Metric]> {
        consumers.measureLags()
        return metrics()
    }

    /// All metrics of the shard.
    func metrics() -> Scan<[Metric]> {
        var series = Dictionary(grouping: metrics(of: replicas.groups.meta, .meta), by: \.name)
        var lags: [Metric] = []
        return topicTotals { [self] slot, _ in
            let group = replicas.groups[slot]
            for metric in metrics(of: group, slot) {
                series[metric.name, default: []].append(metric)
            }
            lags += lagMetrics(of: group)
        }.then { [self] totals in
            let topics = series.sorted { $0.key < $1.key }.map(\.value)
            let parts = topics + [healthMetrics(totals), lags]
            return Scan(parts.joined(), into: layerMetrics) { $0.append($1) }
        }
    }

    private var layerMetrics: [Metric] {
        let layers = [
            lower.frontend.metrics, lower.text.metrics, lower.monitoring.pages.accounts.metrics,
            lower.leaves?.metrics ?? [], jetStream.metrics, consumers.metrics, copies.metrics,
            broker.metrics,
            cluster.metrics,
            repair.metrics, replicas.metrics,
            transport.metrics, storage.metrics, turns.metrics,
            shard.budgets.metrics(of: lower.budgetUses), shard.tenancy.metrics,
            lower.mqtt?.metrics ?? [],
            lower.app?.metrics ?? [],
        ]
        return layers.flatMap { $0 }
    }

    private func metrics(of group: Group, _ slot: GroupSlot) -> [Metric] {
        guard group.raft != nil else { return [] }
        var metrics: [Metric] = []
        // No topic can have this name.
        let labels = group.id == .meta ? [("topic", "$meta")] : group.qualifiedName.metricLabels
        func add(_ name: String, _ help: String, _ value: UInt64) {
            metrics.append(
                Metric(
                    name: name,
                    help: help,
                    kind: .gauge,
                    labels: labels,
                    value: Double(value)
                )
            )
        }
        let term = group.raft?.currentTerm.rawValue ?? 0
        add("wiber_raft_term", "Current Raft term of the group.", term)
        add(
            "wiber_raft_is_leader",
            "1 if this node leads the group, otherwise 0.",
            group.isLeader ? 1 : 0
        )
        add(
            "wiber_raft_commit_index",
            "Index of the last committed entry.",
            group.applied.rawValue
        )
        guard group.id != .meta else { return metrics }
        add("wiber_stream_messages", "Messages in the topic.", group.topic.liveMessages)
        add("wiber_stream_bytes", "Bytes of messages in the topic.", group.topic.countedBytes)
        let disk = cluster.diskUsage.local(slot)
        add("wiber_stream_disk_bytes", "Size of this node's replica on disk, in bytes.", disk.total)
        for part in DiskPart.allCases where part.bytes(in: disk) > 0 {
            let help = "Size of one part of this node's replica on disk, in bytes."
            let metric = Metric.gauge("wiber_stream_disk_part_bytes", help, part.bytes(in: disk))
            metrics.append(metric.labelled(labels + [("part", part.rawValue)]))
        }
        let refused = Metric.counter(
            "wiber_topic_refused_total",
            "Publishes that this node has refused as leader, other than for a failed condition.",
            cluster.reports.troubles.refusedCount(slot)
        )
        if refused.value > 0 { metrics.append(refused.labelled(labels)) }
        add(
            "wiber_topic_subscribers",
            "Connections on this node that are subscribed to the topic.",
            UInt64(lower.text.subscriptions.subscribers(slot).count)
        )
        return metrics
    }

    private func healthMetrics(_ totals: TopicTotals) -> [Metric] {
        let peersUp = transport.peers.present.filter { $0.id != shard.selfID }.map { peer in
            Metric(
                name: "wiber_peer_up",
                help: "1 if this node hears the other node's heartbeats, otherwise 0.",
                kind: .gauge,
                labels: [("node", peer.address.name)],
                value: peer.health == .alive ? 1 : 0
            )
        }
        let diverged = Metric(
            name: "wiber_replicas_diverged",
            help: "Replicas on this node with committed entries that their leader has lost.",
            kind: .gauge,
            labels: [],
            value: Double(storage.log.groups.divergences.count)
        )
        return peersUp + totals.metrics + [diverged]
    }

    private func lagMetrics(of group: Group) -> [Metric] {
        guard group.isLeader, group.id != .meta else { return [] }
        return group.members.filter { $0.node != shard.selfID }.compactMap { member in
            let match = min(group.raft?.progress(of: member)?.match ?? .zero, group.applied)
            // The position of a replica that has been down since the election is unknown.
            guard match > .zero || transport.peers.isUp(member) else { return nil }
            return Metric(
                name: "wiber_replica_lag_entries",
                help: "Committed log entries that a follower has not confirmed to the leader.",
                kind: .gauge,
                labels: group.qualifiedName.metricLabels + [
                    ("node", transport.peers.name(of: member))
                ],
                value: Double(group.applied.rawValue - match.rawValue)
            )
        }
    }
}
