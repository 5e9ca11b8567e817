package import WiberBase
import WiberLog
import WiberMeta
import WiberPeerProtocol
import WiberRaft
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTransport

/// Proposes the changes that the meta leader makes on its own.
///
/// The controller forms the cluster, records the nodes' addresses and tags, creates configured and
/// implicit topics, and moves misplaced replicas.
package final class Controller {
    private let shard: ShardContext
    private let log: LogScheduler
    private let peers: PeerTable
    private let links: PeerTransport
    private let groups: GroupTable
    private let meta: MetaStore
    private let topicSync: TopicSync
    private let discovery: Discovery
    private let formation: Formation
    private let levels: FeatureLevels
    private let placement: TopicPlacement
    private let quotas: AccountQuotas
    private let commands: CommandRouter

    /// The maximum number of topics that are proposed in one batch.
    private static let topicBatchMax = 64
    /// The interval at which a node resends its tags.
    private static let tagReportInterval = Instant.Span.milliseconds(500)

    /// The topics that this node will create as the meta leader, oldest first.
    private var requestedTopics = RingBuffer<TopicConfiguration>()
    private var requestedNames: Set<TopicName> = []
    /// The earliest time at which this node may resend its tags to the meta leader.
    private var nextTagReport = Instant.zero
    /// The position in the configured topics at which the search for a missing one begins.
    private var nextConfigured = 0

    init(
        _ lower: ClusterDependencies,
        _ meta: MetaStore,
        _ topicSync: TopicSync,
        _ discovery: Discovery,
        _ formation: Formation,
        _ levels: FeatureLevels,
        _ placement: TopicPlacement,
        _ quotas: AccountQuotas,
        _ commands: CommandRouter
    ) {
        shard = lower.shard
        log = lower.storage.log
        peers = lower.transport.peers
        links = lower.transport.links
        groups = lower.replicas.groups
        self.meta = meta
        self.topicSync = topicSync
        self.discovery = discovery
        self.formation = formation
        self.levels = levels
        self.placement = placement
        self.quotas = quotas
        self.commands = commands
    }

    /// Makes the meta leader's next proposals, if a decision has been requested.
    ///
    /// This must not be called while the effects of a Raft step are being processed.
    func decide() {
        guard meta.takeDecisionRequest() else { return }
        formation.proposeFormation()
        formation.bindStores()
        recordAddresses()
        discovery.addNodes()
        createConfiguredTopics()
        createRequestedTopics()
        placement.moveMisplaced()
        levels.recordAnnouncements()
        levels.raiseLevel()
    }

    // MARK: Topics

    /// Asks the meta leader, which may be this node, to create a topic.
    ///
    /// The request may be lost, so the caller repeats it until the topic exists.
    ///
    /// - Returns: `false` if the leader is unreachable, or is this node and cannot queue the topic.
    package func requestTopic(_ topic: TopicConfiguration) -> Bool {
        let slot = GroupSlot.meta
        if groups[slot].isLeader {
            guard meta.state.isFormed, requestedTopics.count < shard.limits.pendingTopics else {
                return false
            }
            guard meta.state.group(named: topic.qualifiedName) == nil,
                requestedNames.insert(topic.qualifiedName).inserted
            else { return true }
            requestedTopics.append(topic)
            meta.requestDecision()
            groups.markDirty(slot)
            return true
        }
        guard let leader = groups[slot].leader, let peerIndex = peers.index(of: leader),
            peers[peerIndex].openLink != nil
        else { return false }
        links.send(.createTopic(MetaCommand.encode(topic)), to: peerIndex)
        return true
    }

    /// Handles another node's request to create a topic, and drops it if it is invalid.
    package func receiveCreateTopic(_ encoded: [UInt8]) {
        guard let topic = try? MetaCommand.decodeTopic(encoded),
            TopicConfiguration.isValidName(Array(topic.name.utf8)),
            ReservedSubjects.refusal(ofAny: topic.subjects) == nil
        else { return }
        // A request is never forwarded twice. The sender retries with the new leader.
        if groups.meta.isLeader { _ = requestTopic(topic) }
    }

    /// Proposes the next configured topics that are missing, unless a user has deleted them.
    private func createConfiguredTopics() {
        guard meta.mayDecide, meta.state.isFormed,
            !placement.awaitsZones(electedAt: groups.meta.electedAt)
        else { return }
        // Planning copies the table of topics, so only a large table gets large batches.
        var remaining = max(1, min(Self.topicBatchMax, meta.state.topicCount / 8))
        defer { placement.plannedMeta = nil }
        // The search continues after the last new topic, or thousands would take quadratic time.
        let topics = shard.configuration.topics
        let start = nextConfigured
        for step in topics.indices {
            let position = (start + step) % topics.count
            let name = topics[position].qualifiedName
            guard groups.slotOfName[name] == nil, meta.state.group(named: name) == nil,
                !topicSync.deletedByCommand.contains(name)
            else { continue }
            if remaining > 1, case nil = placement.plannedMeta {
                placement.plannedMeta = meta.state
            }
            guard create(topics[position]) else { continue }
            nextConfigured = position + 1
            remaining -= 1
            guard remaining > 0 else { return }
        }
    }

    /// Proposes the next batch of requested topics.
    ///
    /// A node that no longer leads drops the queue.
    private func createRequestedTopics() {
        guard groups.meta.isLeader else {
            requestedTopics = RingBuffer()
            requestedNames = []
            return
        }
        guard requestedTopics.count > 0, meta.mayDecide else { return }
        // Planning copies the table of topics, which a single topic does not need.
        if requestedTopics.count > 1 { placement.plannedMeta = meta.state }
        defer { placement.plannedMeta = nil }
        var planned: [TopicConfiguration] = []
        for _ in 0..<Self.topicBatchMax {
            guard let topic = requestedTopics.popFirst() else { return }
            requestedNames.remove(topic.qualifiedName)
            guard placement.refusal(ofAnotherTopic: topic.qualifiedName) == nil,
                meta.state.group(named: topic.qualifiedName) == nil,
                quotas.refusal(ofImplicit: topic, besides: planned) == nil
            else { continue }
            // A configured topic of the same name overrides the requested settings.
            let configured = shard.configuration.topics.first {
                $0.qualifiedName == topic.qualifiedName
            }
            if create(configured ?? topic) { planned.append(topic) }
        }
    }

    /// Proposes a topic.
    ///
    /// - Returns: `false` if the topic cannot be placed yet, or waits for a promotion.
    @discardableResult
    private func create(_ requested: TopicConfiguration) -> Bool {
        var topic = requested
        guard meta.state.refusal(byRoleOfImplicit: topic) == nil else { return false }
        let replicas = placement.place(replicas: topic.replicas, on: topic.placement)
        if let reason = placement.refusal(ofNew: topic, on: replicas) {
            placement.noteUnplaced(topic, reason)
            return false
        }
        if replicas.count < topic.replicas {
            if topic.replicaGoal == .current { topic.replicaGoal = .count(topic.replicas) }
            shard.trace(
                .warning,
                "topic has fewer replicas than wanted; run `wiber cluster balance` later",
                [
                    ("topic", topic.qualifiedName),
                    ("replicas", "\(replicas.count) of \(topic.replicas)"),
                ]
            )
        }
        topic.replicas = replicas.count
        let command = MetaCommand.createTopic(topic, replicas: replicas)
        placement.notePlaced(topic)
        meta.propose(command)
        _ = placement.plannedMeta?.apply(command, at: groups.meta.raft?.lastIndex ?? .zero)
        return true
    }

    // MARK: Nodes

    /// Sends this node's tags to the meta leader if they differ from the metadata.
    package func sweepTags() {
        guard nextTagReport <= shard.now, !shard.isStopping, meta.isCurrent,
            let own = meta.state.node(shard.selfID), own.storeID == log.superblock.storeID,
            own.tags != shard.configuration.tags, !own.isLeaving
        else { return }
        nextTagReport = shard.now + Self.tagReportInterval
        let command = MetaCommand.tagNode(shard.selfID, tags: shard.configuration.tags)
        commands.send(command.encoded, .meta)
    }

    /// Records the new address of the first node whose announced address differs from the metadata.
    private func recordAddresses() {
        guard meta.mayDecide, meta.state.isFormed else { return }
        for node in meta.state.nodes where node.storeID != .zero {
            var announced = shard.ownAddress.map { NodeRecord($0) }
            if node.id != shard.selfID {
                guard let peerIndex = peers.index(of: node.id),
                    peers[peerIndex].storeID == node.storeID
                else {
                    continue
                }
                announced = peers[peerIndex].announced
            }
            guard var record = announced, !node.hasAddress(of: record), record.hasAddress else {
                continue
            }
            record.id = node.id
            record.name = node.name
            return meta.propose(.moveNode(record))
        }
    }

    // MARK: Metrics

    var queueLimits: [QueueLimit] {
        [QueueLimit("topics to create", requestedTopics.count, limit: shard.limits.pendingTopics)]
    }

    var metrics: [Metric] {
        [
            .gauge(
                "wiber_topics_wanted",
                "Topics queued for creation by the meta leader.",
                requestedTopics.count
            )
        ]
    }
}
