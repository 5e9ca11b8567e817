public import WiberBase

/// A fencing token that protects a topic from idle deletions requested earlier
/// (docs/design/metadata.md#deleting-idle-topics).
public struct TopicClaim: Hashable, Comparable, Sendable {
    /// The term of the topic's leader that made the claim.
    public var term: Term
    /// The number of times that this leader has requested the topic's deletion in the term.
    public var round: UInt32

    /// Creates a claim; the default value means that no leader has claimed the topic.
    public init(term: Term = .zero, round: UInt32 = 0) {
        self.term = term
        self.round = round
    }

    /// Orders by term, then by round.
    public static func < (left: Self, right: Self) -> Bool {
        (left.term, left.round) < (right.term, right.round)
    }
}

/// A topic's entry in the cluster's metadata.
public struct TopicRecord: Equatable, Sendable {
    /// The maximum number of replicas of a topic.
    public static let replicasMax = 15

    /// The topic's Raft group, which is the index of the meta entry that created it.
    public var group: GroupID
    /// The topic's settings.
    public var configuration: TopicConfiguration
    /// The initial replicas, which form the first configuration of the Raft group.
    public let firstReplicas: [NodeID]
    /// The member IDs of the replicas; during a move, both the old and the new ones.
    public var replicas: [NodeID]
    /// The move in progress, if any.
    public var move: Move?
    /// The latest claim, which a leader must hold to store messages if idle deletion is enabled.
    public var claim = TopicClaim()
    /// The time of the meta entry that created the topic.
    public var created = Timestamp.zero
    /// The node to which an operator has last transferred the leadership, while it has a replica.
    public var preferredLeader: NodeID?

    /// A change of a topic's replica set.
    public struct Move: Equatable, Sendable {
        /// The index of the meta entry that started the move.
        public var id: LogIndex
        /// The member IDs of the replicas after the move.
        public var target: [NodeID]
    }

    init(group: GroupID, configuration: TopicConfiguration, replicas: [NodeID]) {
        self.group = group
        self.configuration = configuration
        self.replicas = replicas
        firstReplicas = replicas
    }

    /// Whether the topic had no replica on the node from which the cluster was recovered.
    ///
    /// A lost topic keeps its name and subjects until it is deleted or restored.
    public var isLost: Bool { replicas.isEmpty }

    /// Whether the node with this number has a replica.
    public func hasReplica(on node: NodeID) -> Bool { replicas.contains { $0.node == node } }

    /// The replica that campaigns first in a new topic, which rotates from one topic to the next.
    public var firstLeader: NodeID {
        replicas.isEmpty ? .zero : replicas[Int(group.rawValue % UInt64(replicas.count))]
    }
}
