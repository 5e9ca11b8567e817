public import WiberBase

/// An action that the driver must perform, in the order in which a step emitted it.
public enum Effect: Equatable, Sendable {
    /// Sync the hard state, then deliver ``Input/hardStateDurable(_:)``.
    case persist(HardState)
    /// Build and append an entry that Raft itself created: a no-op or a configuration.
    case appendControl(EntryID, EntryKind)
    /// Append these entries of the message being handled, after truncating the log at `from`.
    case accept(from: LogIndex, through: LogIndex)
    /// Send a message, which is never an append with entries.
    case send(RaftMessage, to: NodeID)
    /// Send entries with `request`, then deliver ``Input/sent(to:through:bytes:term:)``.
    ///
    /// The entries start at `from` and end at `through` at the latest. Send at least one entry, and
    /// stop at about `byteBudget` bytes.
    case replicate(
        to: NodeID,
        request: AppendRequest,
        from: LogIndex,
        through: LogIndex,
        byteBudget: Int
    )
    /// All entries up to and including this index are committed.
    case committed(through: LogIndex)
    /// The node's role, term or leader changed.
    case role(RoleChange)
    /// The read is linearizable once the driver has applied `index`.
    case readReady(context: UInt64, index: LogIndex)
    /// This node cannot confirm the read, because it is not the leader or too many reads wait.
    case readFailed(context: UInt64)
    /// An append, a truncation or a snapshot changed the active configuration.
    case configuration(Configuration)
    /// A leadership transfer ended; after a success, this node is no longer the leader.
    case transferEnded(succeeded: Bool)
    /// The follower needs entries that the log no longer has, so it must get a snapshot.
    case snapshotNeeded(NodeID)
}
