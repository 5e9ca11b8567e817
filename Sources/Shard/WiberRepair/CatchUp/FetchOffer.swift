import WiberBase
import WiberReplica

/// A leader's record of its offer to one follower for one topic.
struct FetchOffer {
    /// The first entry that the follower lacks.
    var first: LogIndex
    /// The time at which ``first`` last changed.
    var since: Instant
    /// The time at which the offer was last sent.
    var sentAt: Instant
    /// Raft's request, while throttling postpones the offer that answers it.
    var postponed: Replication?
    /// The time until which the leader sends entries itself, because the follower made no progress.
    var refusedUntil = Instant.zero
}
