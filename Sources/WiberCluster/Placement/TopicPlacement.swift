import WiberBase
import WiberMeta
import WiberRaft
import WiberShard
import WiberStorage
import WiberTransport

/// Chooses the nodes for the replicas of a topic.
///
/// Which nodes hold topics, as the meta leader decides it: away from drained nodes, and where a topic's
/// placement and the nodes' tags have it.
package final class TopicPlacement {
    private let shard: ShardContext
    private let disk: DiskHealth
    private let peers: PeerTable
    private let meta: MetaStore

    /// What meta will be with the topics that are being proposed: the next ones go where there are fewer.
    var plannedMeta: MetaState?
    /// Topics of which it was said that no nodes will do for them.
    package internal(set) var unplacedTopics: Set<String> = []

    init(_ lower: ClusterDependencies, _ meta: MetaStore) {
        shard = lower.shard
        disk = lower.storage.disk
        peers = lower.transport.peers
        self.meta = meta
    }

    /// Why `max_topics` forbids a new topic; the topics of the configuration are always allowed.
    package func refusal(ofAnotherTopic name: String) -> String? {
        let text = shard.limits.clients.refusal(
            ofTopicBeyond: (plannedMeta ?? meta.state).topicCount
        )
        return text == nil || shard.configuration.topics.contains { $0.name == name } ? nil : text
    }

    /// How many topics move at a time without anybody having asked for each.
    static let movesMax = 4

    /// The most topics of which it is remembered that no nodes will do for them.
    private static let topicsNotedMax = 1_024

    /// Nodes for a topic's replicas; those that are up and have room first.
    func place(
        replicas: Int,
        on placement: TopicConfiguration.Placement,
        keeping kept: [NodeID] = []
    ) -> [NodeID] {
        let down = meta.state.nodes.map(\.id).filter { !peers.isUp($0) || hasNoRoom($0) }
        return (plannedMeta ?? meta.state).place(
            replicas: replicas,
            on: placement,
            keeping: kept,
            avoiding: down
        )
    }

    /// Whether a node's disk is full, or does not answer.
    func hasNoRoom(_ node: NodeID) -> Bool {
        node.node == shard.selfID ? disk.fullDisk != nil : peers.liveness.isDiskStalled(node)
    }

    /// Whether a move leads to a node that must be left itself; or to one that cannot get the topic, and
    /// away from where it may not be.
    private func isVain(_ move: TopicRecord.Move, of record: TopicRecord) -> Bool {
        let before = record.replicas.filter { $0.since != move.id }
        let isAway =
            record.replicas.contains { meta.state.node($0)?.isDrained ?? true }
            || !meta.state.fits(before, record.configuration.placement)
        return move.target.contains {
            meta.state.node($0)?.isDrained ?? true || isAway && isLost($0, to: move)
        }
    }

    /// Whether a move can end: who is to come is there, and so are most of those that the topic had.
    func canEnd(_ move: TopicRecord.Move, of record: TopicRecord) -> Bool {
        let new = move.target.filter { $0.since == move.id }
        let before = record.replicas.filter { $0.since != move.id }
        return !new.contains { isLost($0, to: move) }
            && before.count(where: peers.isDead) * 2 < before.count
    }

    /// Whether a node that a topic is on its way to cannot get it: it is dead, or is new to the topic and
    /// has had no room for long.
    private func isLost(_ node: NodeID, to move: TopicRecord.Move) -> Bool {
        peers.isDead(node) || node.since == move.id && peers.isStuck(node)
    }

    /// Why a topic is not made on these nodes: they are too few, or could not decide anything, and if
    /// one of them were lost for good they never would.
    func refusal(ofNew topic: TopicConfiguration, on nodes: [NodeID]) -> String? {
        guard !nodes.isEmpty, topic.placement.isAnywhere || nodes.count == topic.replicas else {
            return meta.state.refusal(of: .createTopic(topic, replicas: []))
                ?? "Cannot place the topic: no node is available."
        }
        let down = nodes.filter { !peers.isUp($0) }
        guard down.count * 2 >= nodes.count else { return nil }
        return
            "Cannot create the topic: too few of its \(nodes.count) nodes are up. Start"
            + " \(down.map { peers.name(of: $0) }.joined(separator: ", ")), or replace or add nodes."
    }

    /// A topic waits for nodes; said once, unless it has been made meanwhile.
    func noteWithoutPlace(_ topic: TopicConfiguration, _ why: String) {
        guard unplacedTopics.count < Self.topicsNotedMax,
            unplacedTopics.insert(topic.name).inserted
        else { return }
        shard.trace(
            .warning,
            "topic waiting for eligible nodes",
            [("topic", topic.name), ("why", why)]
        )
    }

    /// Asks for the next moves away from nodes that may not hold a topic, as the meta leader.
    func moveMisplaced() {
        guard meta.mayDecide else { return }
        let others = hasMovesEnough ? [] : meta.state.topicsToMove
        let able = meta.state.nodes.count(where: \.canHold)
        for record in meta.state.movingTopics + others
        where able >= record.move?.target.count ?? record.replicas.count {
            guard let target = betterPlace(for: record) else { continue }
            return meta.propose(.move(record.group, to: target))
        }
    }

    /// Whether so many topics move that others wait; those that wait for dead nodes do not count.
    private var hasMovesEnough: Bool {
        guard meta.state.movingCount >= Self.movesMax else { return false }
        let going = meta.state.movingTopics.count { record in
            record.move.map { canEnd($0, of: record) } ?? false
        }
        return going >= Self.movesMax
    }

    /// Nodes for a topic that cannot stay where it is, or on its way there; `nil` if it can, or must.
    private func betterPlace(for record: TopicRecord) -> [NodeID]? {
        let isMisplaced = meta.state.isMisplaced(record.group)
        guard isMisplaced || record.move.map({ isVain($0, of: record) }) ?? true else { return nil }
        let stay = record.replicas.filter { node in
            meta.state.node(node)?.isDrained == false
                && !(record.move.map { isLost(node, to: $0) } ?? false)
        }
        guard isMisplaced || stay.count < record.replicas.count else { return nil }
        let count = record.move?.target.count ?? record.replicas.count
        let target = place(replicas: count, on: record.configuration.placement, keeping: stay)
        // With too few nodes a topic stays: it must not have fewer replicas than asked for.
        guard target.count == count,
            target.allSatisfy({
                stay.map(\.node).contains($0) || peers.isUp($0) && !peers.isStuck($0)
            })
        else { return nil }
        let present = record.move?.target.map(\.node) ?? []
        return Set(present) == Set(target) ? nil : target
    }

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
