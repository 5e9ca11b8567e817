package import WiberBase
package import WiberMeta
import WiberShard

/// Looks at each entry of the meta log in its order, for simulations: no topic is ever given to nodes
/// that it may not be on.
package struct PlacementAudit {
    private var meta = MetaState()
    /// The entry that formed the cluster.
    package private(set) var formation: LogIndex?
    /// The topic that the last entry ended, as nobody used it.
    package private(set) var expired: TopicRecord?

    /// Nothing was seen.
    package init() {}

    /// Takes the next entry; returns what is wrong with it.
    package mutating func problem(with chunk: Chunk) -> String? {
        expired = nil
        guard let command = MetaCommand(chunk) else { return nil }
        for change in meta.apply(command, at: chunk.header.index) {
            switch change {
            case .topicCreated(let group), .topicMoved(let group):
                guard isDecision(command), meta.isMisplaced(group), let topic = meta.topic(group)
                else { continue }
                let nodes = (topic.move?.target ?? topic.replicas).map { "\($0)" }
                return "\(topic.configuration.name) is given to \(nodes.joined(separator: ", "))"
            case .formed: formation = chunk.header.index
            case .topicDeleted(let record):
                if case .expireTopic = command { expired = record }
            case .storeBound, .topicUpdated, .topicClaimed, .drained, .nodeAdded,
                .nodeLeaving, .nodeForgotten, .nodeMoved, .nodeTagged, .nodeAnnounced, .levelRaised:
                continue
            }
        }
        return nil
    }

    /// Whether a node belongs to the cluster, by the entries so far.
    package func hasNode(_ node: NodeID) -> Bool { meta.node(node) != nil }

    /// Whether a node belongs to the cluster and was not told to leave it, by the entries so far.
    package func isStaying(_ node: NodeID) -> Bool { meta.node(node)?.isLeaving == false }

    /// Whether a command chooses nodes.
    private func isDecision(_ command: MetaCommand) -> Bool {
        switch command {
        case .createTopic, .move, .resize: true
        case .form, .bindStore, .deleteTopic, .updateTopic, .settled, .drain, .addNode,
            .removeNode, .forgetNode, .moveNode, .restored, .tagNode, .claimTopic, .expireTopic,
            .announce, .raise, .markTestLevel, .recovered, .lostTopic:
            false
        }
    }
}
