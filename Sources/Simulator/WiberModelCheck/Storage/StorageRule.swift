/// A storage rule that the model can break, to show which violation the rule prevents.
package enum StorageRule: String, CaseIterable, Sendable {
    // MARK: The write-ahead log

    /// The tail of the log is copied in one batch.
    ///
    /// If broken, the first entry gets its own batch.
    case tailInOneBatch
    /// An old WAL file is reused only after the copy of its tail is durable.
    case oldFileKept
    /// Recovery ignores batches that a recycled file contains from an earlier generation.
    case generationChecked
    /// At startup, data that may be only in the page cache is rewritten before it is relied on.
    case pageCacheDistrusted
    /// No entry is acknowledged before its fsync.
    case syncedBeforeAcknowledged
    /// A failed fsync terminates the process.
    ///
    /// If broken, the fsync is retried.
    case failedSyncIsFatal
    /// A closing batch records the durable end of the log.
    case durableEndRecorded
    /// Recovery truncates only damage that a torn write can explain.
    case rotNotCut

    // MARK: Hard state

    /// If both slots are valid, the newer one is used.
    ///
    /// Breaking it causes no violation within the bounds, because a vote that is in only one slot
    /// has not been sent.
    case newerSlotWins
    /// A vote is sent only after both slots have it.
    case bothSlotsBeforeAnswer
    /// At startup, the slots are rewritten before any message is answered.
    ///
    /// If broken, neither is.
    case slotsRewritten
    /// At startup, both slots are rewritten even if they are equal.
    ///
    /// After a crash between the two fsyncs, or after a failed fsync, the value may be only in the
    /// page cache.
    case equalSlotsRewritten
    /// At startup, the slot that was read is synced before the other slot is written.
    ///
    /// Otherwise one power cut can tear both.
    case readSlotSynced
    /// At startup, the slot that was not used is written first.
    ///
    /// If broken, slot 0 always is.
    ///
    /// The unused slot may be torn. The only valid slot must not be overwritten until the other one
    /// is repaired.
    case readSlotWrittenLast
    /// A replica without a valid slot refuses to start.
    case refusedWithoutSlot

    // MARK: Holes

    /// A replica with a hole compares candidates with its real last entry, not the one before the
    /// hole.
    case holeVotesByTrueLast
    /// A replica with a hole does not become leader.
    case holeDoesNotLead
    /// A replica acknowledges only the entries before its first hole.
    ///
    /// Breaking it causes no violation within the bounds, which leave one copy of each entry
    /// intact. The rule prevents a commit with fewer intact copies than a majority.
    case holeEndsMatch
    /// A copy of the tail includes the hole markers.
    case holeMarkCopied
    /// A hole stays marked until its repair is synced.
    case holeMarkedUntilSynced
    /// A repair rewrites the hole and all later entries, in one batch.
    case repairWritesTail

    // MARK: Suspect logs

    /// A suspect replica does not vote.
    case suspectDoesNotVote
    /// A suspect replica does not campaign.
    case suspectDoesNotCampaign
    /// A suspect replica's acknowledgements do not count.
    ///
    /// Breaking it causes no violation within the bounds. The replica has every entry that it
    /// acknowledges, and it cannot vote while it is suspect.
    case suspectDoesNotCount
    /// The suspect mark survives a restart.
    case suspectMarkDurable
    /// A replica stays suspect until it has caught up with the leader of the current term.
    case suspectUntilCaughtUp
    /// A suspect replica must catch up to the leader's log as it was when the replica restarted.
    ///
    /// If broken, it needs only the log as it was at the start of the leader's term.
    case barrierSetAtRestart
}
