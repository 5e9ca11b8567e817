public import WiberBase

/// The term and vote, which a node must sync before it sends any message in that term.
///
/// See Raft §5.1 and docs/design/elections.md#durable-before-sent.
public struct HardState: Equatable, Sendable, CustomStringConvertible {
    /// The highest term that this node has seen.
    public var term: Term
    /// The candidate that got this node's vote in `term`, or zero if the node has not voted.
    public var votedFor: NodeID

    /// Creates a hard state, by default that of a new replica.
    public init(term: Term = .zero, votedFor: NodeID = .zero) {
        self.term = term
        self.votedFor = votedFor
    }

    /// A summary such as `term=3 vote=2`.
    public var description: String { "term=\(term) vote=\(votedFor)" }
}
