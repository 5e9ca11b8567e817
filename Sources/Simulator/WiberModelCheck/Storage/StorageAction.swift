/// A transition of a ``StorageWorld``.
///
/// Replicas are identified by their array indexes.
enum StorageAction: Equatable, Sendable {
    /// A replica starts an election.
    case campaign(Int)
    /// A replica votes for a candidate.
    case vote(Int, for: Int)
    /// The fsync of a hard state slot completes.
    case syncSlot(Int)
    /// A leader accepts a proposal.
    case propose(Int)
    /// A leader sends a follower all missing entries, and receives its acknowledgement.
    case replicate(Int, to: Int)
    /// The fsync of the log completes.
    case syncLog(Int)
    /// A replica fills its holes with a peer's entries.
    case repair(Int, from: Int)
    /// A suspect replica has caught up, and clears its mark.
    case clear(Int)
    /// A process starts, recovers its disk, and begins its startup writes.
    case start(Int)
    /// The startup writes are synced, and the replica joins the group.
    case finishStart(Int)
    /// A process crashes.
    ///
    /// The page cache survives.
    case crash(Int)
    /// The power fails.
    case cutPower(Int, [ModelDisk.Fate])
    /// An fsync of the log fails.
    case failLog(Int)
    /// An fsync of the hard state fails.
    case failSlots(Int)
    /// Bit rot damages a record of a batch, or the batch's table if `record` is `nil`.
    case rot(Int, batch: Int, record: Int?)
    /// Bit rot damages a hard state slot.
    case rotSlot(Int, slot: Int)
}
