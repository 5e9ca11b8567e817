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
}
