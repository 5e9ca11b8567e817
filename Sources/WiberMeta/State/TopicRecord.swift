public import WiberBase

/// A leader's word that it may store messages in a topic, and that no deletion from before is to take it.
public struct TopicClaim: Hashable, Comparable, Sendable {
    /// The term in which it leads the topic.
    public var term: Term
    /// How often it has asked for the topic's end in that term.
    public var round: UInt32

    /// A claim; the default one is nobody's.
    public init(term: Term = .zero, round: UInt32 = 0) {
        self.term = term
        self.round = round
    }

    /// Orders by term, then by round.
    public static func < (left: Self, right: Self) -> Bool {
        (left.term, left.round) < (right.term, right.round)
    }
}

/// A topic as the cluster knows it.
public struct TopicRecord: Equatable, Sendable {
    /// The most nodes that may hold a topic.
    public static let replicasMax = 15

    /// Its group: the meta index of the entry that made it.
    public var group: GroupID
    /// What somebody asked it to be.
    public var configuration: TopicConfiguration
    /// The nodes that held it first: they begin with this as the group's configuration.
    public let firstReplicas: [NodeID]
    /// The nodes that hold it, as members of its group; while it moves, also those that are to.
    public var replicas: [NodeID]
    /// Where it is on its way to.
    public var move: Move?
    /// What a leader needs before it stores anything, if the topic may end by itself; zero at first.
    public var claim = TopicClaim()

    /// A change of who holds a topic.
    public struct Move: Equatable, Sendable {
        /// The meta entry that asked for it.
        public var id: LogIndex
        /// Who shall hold it.
        public var target: [NodeID]
    }

    /// A topic that begins.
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

    /// The replica that campaigns when the topic begins: another one for the next topic.
    public var firstLeader: NodeID {
        replicas.isEmpty ? .zero : replicas[Int(group.rawValue % UInt64(replicas.count))]
    }
}
