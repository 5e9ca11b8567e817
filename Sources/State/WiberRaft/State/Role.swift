public import WiberBase

/// A node's role in its group (Raft §5.1).
public enum Role: Equatable, Sendable {
    /// Accepts entries from a leader, or waits for a leader.
    case follower
    /// Asks whether it could win an election, without changing any term (Raft thesis §9.6).
    case preCandidate
    /// Has started a new term and requests votes.
    case candidate
    /// Appends entries and replicates them.
    case leader
}

extension Role: CustomStringConvertible {
    /// The name of the case, without the reflection that would slow down each start.
    public var description: String {
        switch self {
        case .follower: "follower"
        case .preCandidate: "preCandidate"
        case .candidate: "candidate"
        case .leader: "leader"
        }
    }
}

/// A node's role, term and known leader, reported whenever one of them changes.
public struct RoleChange: Equatable, Sendable, CustomStringConvertible {
    /// The new role.
    public var role: Role
    /// The node's current term.
    public var term: Term
    /// The leader of the term, or `nil` until the node hears from one.
    public var leader: NodeID?

    /// Creates a report from its fields.
    public init(role: Role, term: Term, leader: NodeID?) {
        self.role = role
        self.term = term
        self.leader = leader
    }

    /// A summary such as `follower term=3 leader=2`.
    public var description: String {
        "\(role) term=\(term) leader=\(leader.map(\.description) ?? "none")"
    }
}

/// The reason why a node does not accept proposals now.
public enum ProposalRefusal: Equatable, Sendable {
    /// This node is not the leader.
    case notLeader
    /// A leadership transfer is in progress.
    case transferring
    /// Uncommitted entries have reached ``RaftOptions/uncommittedBytesMax``.
    case uncommittedLimit
}
