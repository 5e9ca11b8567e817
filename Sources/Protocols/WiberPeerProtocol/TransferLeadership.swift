public import WiberBase

/// Asks a group's leader to transfer leadership to another replica.
public struct TransferLeadership: Sendable, Equatable {
    /// The Raft group.
    public var group: GroupID
    /// The node that should become the leader.
    public var node: NodeID
    /// Creates a request.
    public init(group: GroupID, node: NodeID) {
        self.group = group
        self.node = node
    }
}
