public import WiberBase

/// An event or request that the driver delivers to ``Raft``.
public enum Input: Equatable, Sendable {
    /// ``Raft/nextDeadline`` has passed.
    case deadline
    /// A message arrived from another member.
    case received(RaftMessage, from: NodeID)
    /// The driver appended an entry of ``Raft/currentTerm`` after ``Raft/lastIndex``.
    ///
    /// Only a leader accepts this input. The driver must check ``Raft/refusal`` first.
    case proposed(kind: EntryKind, bytes: Int)
    /// The driver completed ``Effect/replicate(to:request:from:through:byteBudget:)``.
    ///
    /// `through` is the last entry sent. A value below the effect's `from` means that nothing was
    /// sent, and Raft will ask again.
    case sent(to: NodeID, through: LogIndex, bytes: Int, term: Term)
    /// The log is durable up to `through`, for a write that was issued during `term`.
    case logDurable(through: LogIndex, term: Term)
    /// The hard state is durable, and so are all entries appended before it was requested.
    case hardStateDurable(HardState)
    /// The peer link to a node closed unexpectedly.
    case linkEnded(NodeID)
    /// An attempt to reconnect to a node was refused or reset.
    case linkRefused(NodeID)
    /// The peer link to a node is open.
    ///
    /// `isSameIncarnation` is false if the node has restarted. `isNothingMissed` is true if every
    /// message that the node sent in the meantime has arrived.
    case linkOpened(NodeID, isSameIncarnation: Bool, isNothingMissed: Bool = false)
    /// A node restarted, so its earlier acknowledgements no longer count.
    ///
    /// See docs/design/elections.md#incarnations.
    case restarted(NodeID)
    /// Requests an index at which a read is linearizable, and fails unless this node leads.
    case readIndex(context: UInt64)
    /// Transfers leadership to a node, or to the most up-to-date voter if the node is `nil`.
    case transfer(to: NodeID?)
    /// Starts a membership change, unless ``Raft/refusal(of:)`` gives a reason against it.
    case changeConfiguration(Configuration.Target)
    /// Starts an election now, for a sole voter or the first leader that the meta group chose.
    case campaign
    /// The driver removed the committed entries up to and including this index from the log.
    case compacted(through: LogIndex)
    /// A durable snapshot replaced the log up to and including this entry.
    case restored(EntryID, Configuration)
}
