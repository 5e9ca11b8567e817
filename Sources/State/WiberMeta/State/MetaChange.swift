public import WiberBase

/// A change that a meta command made, to which the node must react.
public enum MetaChange: Equatable, Sendable {
    /// The cluster was formed.
    case formed(UniqueID)
    /// A node's store ID was recorded.
    case storeBound(NodeID, UniqueID)
    /// A topic was created.
    case topicCreated(GroupID)
    /// A topic was deleted; the value is its last record.
    case topicDeleted(TopicRecord)
    /// A topic's configuration changed.
    case topicUpdated(GroupID, before: TopicConfiguration)
    /// A topic's move started, made progress or ended.
    case topicMoved(GroupID)
    /// A topic's leader claimed the topic, and may now store messages.
    case topicClaimed(GroupID)
    /// A node's drain started or ended.
    case drained(NodeID)
    /// A node was added.
    case nodeAdded(NodeID)
    /// A node started to leave.
    case nodeLeaving(NodeID)
    /// A node was removed; the value is its last record.
    case nodeForgotten(NodeRecord)
    /// A node's address changed.
    case nodeMoved(NodeID)
    /// A node's tags changed.
    case nodeTagged(NodeID)
    /// A node's feature levels or release changed.
    case nodeAnnounced(NodeID)
    /// The cluster's feature level rose.
    case levelRaised(FeatureLevel)
    /// An account's JWT was stored or deleted.
    case accountStored(AccountRecord)
    /// Stored users with these names were added, edited or removed; `nil` if any may have been.
    case usersChanged([ByteString]?)
    /// The state was replaced by a checkpoint; the value is its list of deleted topics' names.
    case checkpointLoaded(deletedNames: [TopicName])
}
