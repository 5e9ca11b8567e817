public import WiberBase

/// The parts of a ``Raft`` that its driver reads most often, in a value that is cheap to copy.
public struct RaftStatus: Sendable {
    /// This member's ID.
    public let id: NodeID
    /// The highest term that this node has seen.
    public let term: Term
    /// The last index in the log, durable or not.
    public let lastIndex: LogIndex
    /// When the driver must next deliver ``Input/deadline``.
    public let nextDeadline: Instant
    /// The leader of the current term, or `nil` until this node hears from one.
    public let leader: NodeID?
    /// The current role.
    public let role: Role
    /// Whether this node leads, and would accept a proposal now.
    public let acceptsProposals: Bool
    /// Whether this node leads, and has committed an entry of its term.
    public let isTermCommitted: Bool
}
