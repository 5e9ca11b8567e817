package import WiberBase
import WiberLog
import WiberMeta
import WiberRaft
import WiberReplica
import WiberShard
import WiberStorage
import WiberTransport
import WiberWire

/// Proposes the changes that the meta leader makes on its own.
///
/// The meta group: formation of the cluster, nodes and topics.
package final class Controller {
    private let shard: ShardContext
    private let log: LogScheduler
    private let peers: PeerTable
    private let links: PeerTransport
    private let groups: GroupTable
    private let meta: MetaStore
    private let topicSync: TopicSync
    private let formation: Formation
    private let levels: FeatureLevels
    private let placement: TopicPlacement
    private let commands: CommandRouter

    /// Topics that this node is to create as the meta leader, oldest first.
    private var wantedTopics = RingBuffer<TopicConfiguration>()
    private var namesOfWantedTopics: Set<String> = []
    /// When this node may tell its tags again.
    private var nextTagReport = Instant.zero

    init(
        _ lower: ClusterDependencies,
        _ meta: MetaStore,
        _ topicSync: TopicSync,
        _ formation: Formation,
        _ levels: FeatureLevels,
        _ placement: TopicPlacement,
        _ commands: CommandRouter
    ) {
        shard = lower.shard
        log = lower.storage.log
        peers = lower.transport.peers
        links = lower.transport.links
        groups = lower.replicas.groups
        self.meta = meta
        self.topicSync = topicSync
        self.formation = formation
        self.levels = levels
        self.placement = placement
        self.commands = commands
    }

    /// Where nodes say that others dial them, if the log says something else.
    private func noteAddresses() {
        guard meta.mayDecide, meta.state.isFormed else { return }
        for node in meta.state.nodes where node.storeID != .zero {
            var announced = shard.ownAddress.map { NodeRecord($0) }
            if node.id != shard.selfID {
                guard let place = peers.index(of: node.id), peers[place].storeID == node.storeID
                else {
                    continue
                }
                announced = peers[place].announced
            }
            guard var record = announced, !node.hasAddress(of: record), record.hasAddress else {
                continue
            }
            record.id = node.id
            record.name = node.name
            return meta.propose(.moveNode(record))
        }
    }

    /// Creates the topics of the configuration that are missing, and were not deleted.
    private func createConfiguredTopics() {
        guard meta.mayDecide, meta.state.isFormed else { return }
        for topic in shard.configuration.topics
        where meta.state.group(named: topic.name) == nil
            && !topicSync.deletedByCommand.contains(topic.name)
        {
            if create(topic) { return }
        }
    }

    /// Creates a topic; what the configuration says of it counts more than what was asked for.
    ///
    /// - Returns: whether there are nodes for it; it waits until there are.
    @discardableResult
    private func create(_ asked: TopicConfiguration) -> Bool {
        var topic = shard.configuration.topics.first { $0.name == asked.name } ?? asked
        let replicas = placement.place(replicas: topic.replicas, on: topic.placement)
        if let why = placement.refusal(ofNew: topic, on: replicas) {
            placement.noteWithoutPlace(topic, why)
            return false
        }
        placement.unplacedTopics.remove(topic.name)
        if replicas.count < topic.replicas {
            if topic.replicaGoal == .current { topic.replicaGoal = .count(topic.replicas) }
            shard.trace(
                .warning,
                "topic has fewer replicas than wanted; run `wiber cluster balance` later",
                [("topic", topic.name), ("replicas", "\(replicas.count) of \(topic.replicas)")]
            )
        }
        topic.replicas = replicas.count
        let command = MetaCommand.createTopic(topic, replicas: replicas)
        meta.propose(command)
        _ = placement.plannedMeta?.apply(command, at: groups.meta.raft?.lastIndex ?? .zero)
        return true
    }

    /// Asks for a topic; returns whether anybody was asked.
    package func requestTopic(_ topic: TopicConfiguration) -> Bool {
        let slot = GroupTable.metaSlot
        if groups[slot].isLeader {
            guard meta.state.isFormed, wantedTopics.count < shard.limits.pendingTopics else {
                return false
            }
            guard meta.state.group(named: topic.name) == nil,
                namesOfWantedTopics.insert(topic.name).inserted
            else { return true }
            wantedTopics.append(topic)
            meta.requestDecision()
            groups.markDirty(slot)
            return true
        }
        guard let leader = groups[slot].leader, let place = peers.index(of: leader),
            peers[place].openLink != nil
        else { return false }
        links.send(.createTopic(MetaCommand.encode(topic)), to: place)
        return true
    }

    /// The most topics that are proposed at once.
    private static let topicsAtOnce = 64

    /// Makes the next topics that somebody asked this node for, as the meta leader.
    private func createWantedTopics() {
        guard groups.meta.isLeader else {
            wantedTopics = RingBuffer()
            namesOfWantedTopics = []
            return
        }
        guard wantedTopics.count > 0, meta.mayDecide else { return }
        placement.plannedMeta = meta.state
        defer { placement.plannedMeta = nil }
        for _ in 0..<Self.topicsAtOnce {
            guard let topic = wantedTopics.popFirst() else { return }
            namesOfWantedTopics.remove(topic.name)
            guard placement.refusal(ofAnotherTopic: topic.name) == nil else { continue }
            if meta.state.group(named: topic.name) == nil { create(topic) }
        }
    }

    package func receiveCreateTopic(_ encoded: [UInt8]) {
        guard let topic = try? MetaCommand.decodeTopic(encoded),
            TopicConfiguration.isValidName(Array(topic.name.utf8)),
            ReservedSubjects.refusal(ofAny: topic.subjects) == nil
        else { return }
        _ = requestTopicHere(topic)
    }

    /// As ``requestTopic(_:)``, never passed on.
    private func requestTopicHere(_ topic: TopicConfiguration) -> Bool {
        guard groups.meta.isLeader else { return false }
        return requestTopic(topic)
    }

    /// What a leader of meta proposes by itself; never while effects of a step are under way.
    func decideMeta() {
        guard meta.takeDecisionRequest() else { return }
        formation.proposeFormation()
        formation.bindStores()
        noteAddresses()
        createConfiguredTopics()
        createWantedTopics()
        placement.moveMisplaced()
        levels.noteAnnouncements()
    }

    /// The time between two words of a node about its tags.
    private static let tagPause = Instant.Span.milliseconds(500)

    /// Tells the meta leader this node's tags, if the log says something else.
    package func sweepTags() {
        guard nextTagReport <= shard.now, !shard.isStopping, meta.isCurrent,
            let own = meta.state.node(shard.selfID), own.storeID == log.store.superblock.storeID,
            own.tags != shard.configuration.tags, !own.isLeaving
        else { return }
        nextTagReport = shard.now + Self.tagPause
        let command = MetaCommand.tagNode(shard.selfID, tags: shard.configuration.tags)
        commands.send(command.encoded, .meta)
    }

    var queueLimits: [QueueLimit] {
        [QueueLimit("topics to create", wantedTopics.count, limit: shard.limits.pendingTopics)]
    }

    var metrics: [Metric] {
        [
            .gauge(
                "wiber_topics_wanted",
                "Topics queued for creation by the meta leader.",
                wantedTopics.count
            )
        ]
    }
}
