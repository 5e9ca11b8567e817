package import WiberBase
package import WiberRaft

/// The state of one Raft group on one node, for checkers.
package struct GroupView {
    package internal(set) var id: GroupID
    /// The topic's name, or `meta` for the meta group.
    package internal(set) var name: String
    /// Whether the topic keeps old messages only in the archive.
    package internal(set) var isTiered: Bool
    /// The group's members, according to this node's log.
    package internal(set) var configuration: Configuration
    /// This node's role in the group.
    package internal(set) var role: Role
    /// The newest term that this node knows.
    package internal(set) var term: Term
    /// The leader that this node knows of, if any.
    package internal(set) var leader: NodeID?
    /// The last entry in this node's log.
    package internal(set) var last: EntryID
    /// The last index that is durable on this node.
    package internal(set) var durable: LogIndex
    /// The last index that this node knows to be committed.
    package internal(set) var commit: LogIndex
    /// The last index that this node has applied.
    package internal(set) var applied: LogIndex
    /// The sequence of the oldest retained message.
    package internal(set) var firstSequence: Sequence
    /// The sequence that follows the last applied message.
    package internal(set) var nextSequence: Sequence
    /// The number of retained messages.
    package internal(set) var messages: UInt64
    /// The size of the retained messages.
    package internal(set) var bytes: UInt64
}
