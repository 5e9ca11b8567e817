package import WiberBase
package import WiberRaft
package import WiberTime
package import WiberTopic

/// A Raft group on this node: consensus, the topic's state, and who waits for what.
///
/// A reference that only its shard holds: as a value, a look at one field often copied all 2.5 KB.
package final class Group {
    package let id: GroupID
    package var configuration: TopicConfiguration
    package let nameBytes: [UInt8]
    /// The subject of messages without one.
    package var ownSubject: [UInt8] { configuration.ownSubject.map { Array($0.utf8) } ?? nameBytes }
    /// The members that hold it, or are to hold it, as meta says.
    package var replicas: [NodeID]
    /// The meta entry that said so.
    package var placedAt = LogIndex.zero
    /// The nodes that may begin without being told who holds it.
    let firstReplicas: [NodeID]
    /// Whether its replica was taken into use here, or is being repaired for that.
    package internal(set) var wasActivated = false
    /// `nil` on a node that is not a replica.
    package var raft: Raft?
    package var topic: TopicState
    package internal(set) var applied = LogIndex.zero
    /// Another replica's log begins here: what is before it has left the topic, and a damaged entry
    /// there is passed over.
    package var skippedTo = LogIndex.zero
    /// The time of the last committed message.
    package internal(set) var lastMessageTime: Timestamp?
    /// Whether something is to be done at the end of the turn.
    package var isDirty = false
    /// How often consensus was stepped: what a checker has seen of it is old once this has grown.
    package internal(set) var stepCount: UInt64 = 0
    /// The bytes of all entries that this process has proposed for it.
    package internal(set) var proposedBytes: UInt64 = 0
    /// Since when no leader is known, for messages to clients.
    var leaderlessSince: Timestamp?
    /// For a node without a replica: who led last.
    package var leaderHint: NodeID?
    /// When this node became the leader; `nil` if it does not lead.
    package internal(set) var electedAt: Instant?
    package var clock = TopicClock()

    /// A group whose replica on this node, if there is one, is not in use yet.
    init(
        id: GroupID,
        configuration: TopicConfiguration,
        replicas: [NodeID],
        firstReplicas: [NodeID],
        topic: TopicState
    ) {
        self.id = id
        self.configuration = configuration
        nameBytes = Array(configuration.name.utf8)
        self.replicas = replicas
        self.firstReplicas = firstReplicas
        self.topic = topic
    }

    /// The member of its group that this node is; `nil` without a replica here.
    package var memberID: NodeID? { raft?.id }
    /// The last entry of its log.
    package var lastEntry: EntryID { raft?.lastEntry ?? .zero }
    /// The members of its group, as its own log says; as meta says, without a replica here.
    package var members: [NodeID] {
        let members = raft?.configuration.members ?? []
        return members.isEmpty ? replicas : members
    }
    /// Whether this node's replica may answer readers: one that only listens may be far behind.
    var servesReads: Bool { raft.map { $0.configuration.isVoter($0.id) } ?? false }
    /// Whether readers are sent to another node.
    package var proxiesReads: Bool {
        guard let raft else { return true }
        return !servesReads && raft.leader != nil
    }
    /// Whether its topic is gone, and its place free for another one.
    package var isVacant: Bool { nameBytes.isEmpty }
    /// Whether others vote beside this node.
    package var hasOtherVoters: Bool { raft.map { $0.configuration.voters.count > 1 } ?? false }
    /// Whether this node leads the group.
    package var isLeader: Bool { raft?.role == .leader }
    /// Whether this node wants to lead the group.
    var isCampaigning: Bool {
        switch raft?.role {
        case .preCandidate, .candidate: true
        case .follower, .leader, nil: false
        }
    }
    /// Whether this node leads the group, and an entry of its own term is committed.
    package var isTermCommitted: Bool { raft?.isTermCommitted ?? false }
    /// Steps its consensus; returns when that wants to be stepped again.
    func step(
        _ input: Input,
        _ now: Instant,
        _ liveness: Liveness,
        _ effects: inout [Effect]
    ) -> Instant {
        raft?.step(input, now: now, liveness: liveness, effects: &effects)
        return raft?.nextDeadline ?? .distantFuture
    }
    /// The node that leads, as far as this node knows.
    package var leader: NodeID? { raft == nil ? leaderHint : raft?.leader?.node }
    /// The member that a node is.
    package func member(on node: NodeID) -> NodeID? { members.first { $0.node == node } }
}

extension Group {
    /// The place of a topic that is gone.
    static func vacant(_ budget: DedupBudget) -> Group {
        let configuration = TopicConfiguration(name: "", replicas: 0)
        return Group(
            id: GroupID(.max),
            configuration: configuration,
            replicas: [],
            firstReplicas: [],
            topic: TopicState(configuration: configuration, budget: budget)
        )
    }
}
