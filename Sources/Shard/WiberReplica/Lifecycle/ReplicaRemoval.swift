import WiberBase

/// The progress of removing a replica from this node.
struct ReplicaRemoval {
    /// How long the files are kept after the removal is durable.
    let delay: Instant.Span
    /// The meta entry that removed the replica.
    let cause: LogIndex
    /// Whether the log store has accepted the removal.
    var hasBegun = false
    /// The time at which the files are deleted, or `nil` until the removal is durable.
    var discardAt: Instant?
    /// The account of a deleted topic, and the size of its files in bytes.
    var trash: (account: AccountName, bytes: UInt64)?
    /// Whether the files exceed their account's limit, and are not kept.
    var isUrgent = false
}
