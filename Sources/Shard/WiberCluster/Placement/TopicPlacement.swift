package import WiberBase
package import WiberMeta
import WiberPeerProtocol
import WiberRaft
package import WiberShardContext
import WiberStorage
import WiberTransport

/// Chooses the nodes for the replicas of a topic, on the meta leader.
///
/// Replicas go to nodes whose tags match the topic's placement rules. They move away from nodes
/// that are drained or no longer match.
package final class TopicPlacement {
    private let shard: ShardContext
    private let disk: DiskHealth
    private let peers: PeerTable
    private let meta: MetaStore

    /// The maximum number of concurrent moves that the cluster or the balancer starts.
    static let movesMax = 4
    /// The maximum size of ``unplacedTopics``.
    private static let unplacedTopicsMax = 1_024

    /// The metadata including the topics of the batch being proposed; `nil` outside a batch.
    ///
    /// Placing against it spreads the batch over the nodes.
    var plannedMeta: MetaState?
    /// The names of the topics that are waiting for eligible nodes, and have been logged as such.
    package private(set) var unplacedTopics: Set<TopicName> = []

    init(_ lower: ClusterDependencies, _ meta: MetaStore) {
        shard = lower.shard
        disk = lower.storage.disk
        peers = lower.transport.peers
        self.meta = meta
    }

    // MARK: New topics

    /// Chooses nodes for a topic's replicas, preferring nodes that stay up and have disk space.
    package func place(
        replicas: Int,
        on placement: TopicConfiguration.Placement,
        keeping kept: [NodeID] = [],
        avoiding avoided: [NodeID] = []
    ) -> [NodeID] {
        let down = meta.state.nodes.map(\.id).filter { !peers.isStaying($0) || cannotWrite($0) }
        return (plannedMeta ?? meta.state).place(
            replicas: replicas,
            on: placement,
            keeping: kept,
            avoiding: avoided + down
        )
    }

    /// Whether this node has a zone, and the other nodes of a new cluster may not have told theirs.
    func awaitsZones(electedAt: Instant?) -> Bool {
        guard NodeTag.zone(in: shard.configuration.tags) != nil, let electedAt,
            shard.now.since(electedAt) < .seconds(3)
        else { return false }
        return meta.state.nodes.contains { $0.tags.isEmpty && peers.isUp($0.id) }
    }

    /// The use of `max_topics`.
    package var budgetUse: BudgetUse {
        let (count, limit) = (meta.state.topicCount, shard.limits.clients.topics)
        return BudgetUse(.topics, used: count, limit: limit, isExhausted: count >= limit ?? .max)
    }

    /// The reason why `max_topics` forbids a new topic, or `nil`.
    ///
    /// Configured topics are always allowed.
    package func refusal(ofAnotherTopic name: TopicName) -> String? {
        let text = shard.limits.clients.refusal(
            ofTopicBeyond: (plannedMeta ?? meta.state).topicCount
        )
        return text == nil || shard.configuration.topics.contains { $0.qualifiedName == name }
            ? nil : text
    }

    /// The reason why this node refuses a command that makes a topic tiered, or `nil`.
    package func refusal(ofTiering command: MetaCommand) -> String? {
        guard shard.configuration.archive == nil else { return nil }
        var alternative = "leave out local_max_age and local_max_bytes"
        switch command {
        case .createTopic(let topic, _) where topic.isTiered:
            if topic.phase == .restoring(receiver: nil) {
                alternative = "restore all its messages to disk with `wiber restore --no-tiering`"
            }
        case .updateTopic(_, let old, let new) where new.isTiered && !old.isTiered: break
        case _: return nil
        }
        return "The topic cannot be tiered, because node \(shard.configuration.nodeName) has no"
            + " archive. Add `archive` to the configuration of every node, or \(alternative)."
    }

    /// The reason why a topic cannot be created on `nodes`, or `nil`.
    ///
    /// A majority of the nodes must be up. Otherwise the group could not elect a leader, and would
    /// never be able to if a missing node were lost for good.
    func refusal(ofNew topic: TopicConfiguration, on nodes: [NodeID]) -> String? {
        guard !nodes.isEmpty, topic.placement.isAnywhere || nodes.count == topic.replicas else {
            return meta.state.refusal(of: .createTopic(topic, replicas: []))?.text
                ?? "Cannot place the topic: no node is available."
        }
        let down = nodes.filter { !peers.isUp($0) }
        guard down.count * 2 >= nodes.count else { return nil }
        return
            "Cannot create the topic: too few of its \(nodes.count) nodes are up. Start"
            + " \(down.map { peers.name(of: $0) }.joined(separator: ", ")), or replace or add"
            + " nodes."
    }

    /// Logs that a topic is waiting for eligible nodes, once until it is created.
    func noteUnplaced(_ topic: TopicConfiguration, _ reason: String) {
        guard unplacedTopics.count < Self.unplacedTopicsMax,
            unplacedTopics.insert(topic.qualifiedName).inserted
        else { return }
        shard.trace(
            .warning,
            "topic waiting for eligible nodes",
            [("topic", topic.qualifiedName), ("why", reason)]
        )
    }

    /// Records that a topic no longer waits for eligible nodes.
    func notePlaced(_ topic: TopicConfiguration) { unplacedTopics.remove(topic.qualifiedName) }

    /// Whether a node's disk is full or stalled.
    func cannotWrite(_ node: NodeID) -> Bool {
        node.node == shard.selfID ? disk.fullDisk != nil : peers.liveness.isDiskStalled(node)
    }

    /// Whether a node should get leaderships: it is up and staying, with a good disk and clock.
    func isFitToLead(_ node: NodeID) -> Bool {
        meta.state.node(node)?.isDrained == false && !shard.clock.isUnfitToLead(node)
            && peers.isStaying(node) && !cannotWrite(node)
    }

    // MARK: Moves

    /// Proposes the next move away from nodes that may no longer have a replica of the topic.
    func moveMisplaced() {
        guard meta.mayDecide else { return }
        let others = isAtMoveLimit ? [] : meta.state.topicsToMove
        let eligibleCount = meta.state.nodes.count(where: \.canHold)
        for record in meta.state.movingTopics + others
        where eligibleCount >= record.move?.target.count ?? record.replicas.count {
            guard let target = newTarget(for: record) else { continue }
            return meta.propose(.move(record.group, to: target))
        }
    }

    /// Whether a move can finish: the new nodes and a majority of the old ones are available.
    func canFinish(_ move: TopicRecord.Move, of record: TopicRecord) -> Bool {
        let new = move.target.filter { $0.since == move.id }
        let before = record.replicas.filter { $0.since != move.id }
        return !new.contains { isUnavailable($0, to: move) }
            && before.count(where: peers.isDead) * 2 < before.count
    }

    /// Whether further moves must wait.
    ///
    /// Moves that cannot finish do not count.
    private var isAtMoveLimit: Bool {
        guard meta.state.movingCount >= Self.movesMax else { return false }
        let activeCount = meta.state.movingTopics.count { record in
            record.move.map { canFinish($0, of: record) } ?? false
        }
        return activeCount >= Self.movesMax
    }

    /// New target nodes for a topic that cannot stay on its nodes or finish its move.
    ///
    /// - Returns: `nil` if no change is needed or possible.
    private func newTarget(for record: TopicRecord) -> [NodeID]? {
        let isMisplaced = meta.state.isMisplaced(record.group)
        guard isMisplaced || record.move.map({ needsNewTarget($0, of: record) }) ?? true else {
            return nil
        }
        let kept = record.replicas.filter { node in
            meta.state.node(node)?.isDrained == false
                && !(record.move.map { isUnavailable(node, to: $0) } ?? false)
        }
        guard isMisplaced || kept.count < record.replicas.count else { return nil }
        let count = record.move?.target.count ?? record.replicas.count
        let target = place(replicas: count, on: record.configuration.placement, keeping: kept)
        // With too few nodes the topic stays, because a move must not reduce its replica count.
        guard target.count == count,
            target.allSatisfy({
                kept.map(\.node).contains($0) || peers.isStaying($0) && !peers.isStuck($0)
            })
        else { return nil }
        let present = record.move?.target.map(\.node) ?? []
        return Set(present) == Set(target) ? nil : target
    }

    /// Whether a move needs a new target.
    ///
    /// It does if a target node is drained. It also does if the topic must leave its current nodes
    /// and a target node is unavailable.
    private func needsNewTarget(_ move: TopicRecord.Move, of record: TopicRecord) -> Bool {
        let before = record.replicas.filter { $0.since != move.id }
        let mustLeave =
            record.replicas.contains { meta.state.node($0)?.isDrained ?? true }
            || !meta.state.fits(before, record.configuration.placement)
        return move.target.contains {
            meta.state.node($0)?.isDrained ?? true || mustLeave && isUnavailable($0, to: move)
        }
    }

    /// Whether a node is dead, or is new in this move and has been unable to write for a long time.
    private func isUnavailable(_ node: NodeID, to move: TopicRecord.Move) -> Bool {
        peers.isDead(node) || node.since == move.id && peers.isStuck(node)
    }

    // MARK: Metrics

    var metrics: [Metric] {
        [
            .gauge(
                "wiber_topics_misplaced",
                "Topics that violate their placement rules and are not yet being moved.",
                meta.state.misplacedCount
            )
        ]
    }
}
