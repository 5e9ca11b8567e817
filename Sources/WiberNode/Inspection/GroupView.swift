package import WiberBase
package import WiberRaft

/// What a checker sees of one group on one node.
package struct GroupView {
    /// The group.
    package internal(set) var id: GroupID
    /// Its topic; `meta` for the meta group.
    package internal(set) var name: String
    /// Whether limits wait for the archive.
    package internal(set) var isArchived: Bool
    /// The nodes that have a part in it, as its log says.
    package internal(set) var configuration: Configuration
    /// What this node is in it.
    package internal(set) var role: Role
    /// The newest term that this node knows.
    package internal(set) var term: Term
    /// The leader as this node believes.
    package internal(set) var leader: NodeID?
    /// The last entry in its log.
    package internal(set) var last: EntryID
    /// Its log is on disk up to here.
    package internal(set) var durable: LogIndex
    /// Committed as far as this node knows.
    package internal(set) var commit: LogIndex
    /// Applied on this node.
    package internal(set) var applied: LogIndex
    /// The topic's first message that is still there.
    package internal(set) var firstSequence: Sequence
    /// The sequence that follows the last applied message.
    package internal(set) var nextSequence: Sequence
    /// How many of the topic's messages are there.
    package internal(set) var messages: UInt64
    /// The bytes of these messages.
    package internal(set) var bytes: UInt64
}
