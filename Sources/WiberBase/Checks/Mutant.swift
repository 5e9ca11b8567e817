/// Deliberate bugs, each of which the checks must catch: what proves that they see anything.
///
/// They exist only in a build with the package trait `Mutants`; otherwise ``isOn`` is a constant,
/// and the compiler leaves nothing of them. `./dev mutants` runs them all.
package enum Mutant: String, CaseIterable, Sendable {
    // MARK: Elections (Raft §5.2, §5.4.1)

    /// A vote is told before it is on disk.
    case voteBeforeSync
    /// A candidate asks for votes before its own is on disk.
    case candidacyBeforeSync
    /// Who follows a leader forgets whom it voted for in that term.
    case voteCleared
    /// A vote goes to anybody, however old the log.
    case upToDateSkipped
    /// Elections begin without a pre-vote.
    case preVoteSkipped
    /// A leader goes on without a quorum (docs/invariants.md, "Heartbeats").
    case quorumNotChecked
    /// A pre-vote is granted though the granter hears its leader
    /// (docs/invariants.md, "Fast failover").
    case leaderNotSticky
    /// What a node's former process had on disk counts for the new one
    /// (docs/invariants.md, "Incarnations").
    case matchKeptAcrossRestart

    // MARK: Replication (Raft §5.3, §5.4.2)

    /// Entries of earlier terms are committed by counting (Raft, figure 8).
    case oldTermCommitted
    /// A follower acknowledges what it has not synced.
    case acknowledgedBeforeSync
    /// A leader counts its own log before it is on disk.
    case ownLogBeforeSync
    /// Any append with entries cuts the log, also where it agrees.
    case appendTruncates
    /// An append fits behind an entry of any term.
    case previousTermIgnored
    /// A follower commits what it has not compared with the leader's log.
    case commitBeyondVerified
    /// A completion of an earlier term counts for what was appended in its place.
    case staleCompletionTrusted

    // MARK: Reads (Raft §8)

    /// A leader answers reads without asking anybody.
    case readWithoutQuorum
    /// A leader answers reads before it knows what is committed.
    case readBeforeNoOp
    /// HISTORY is served from the node's own log as it is
    /// (docs/invariants.md, "Linearizable reads").
    case historyLocal

    // MARK: Membership (Raft §6)

    /// A configuration is in force only once it is committed.
    case configurationAtCommit
    /// Another change may begin before the last one is over.
    case changesOverlap
    /// Votes are counted, whoever they are from.
    case anyVoteCounts
    /// A configuration stays in force though its entry was cut from the log.
    case configurationKept
    /// Learners count as voters do.
    case learnerCounts

    // MARK: Disk

    /// A tail that is appended again leaves out what is in a newer file already
    /// (docs/invariants.md, "WAL replay").
    case tailCopiedInPart
    /// Only one of the two slots of a hard state is written (docs/invariants.md, "Hard state").
    case hardStateOnce
    /// The two slots of a hard state are written with one sync for both
    /// (docs/invariants.md, "Hard state").
    case hardStateSyncedOnce
    /// What the page cache shows at a start is taken for durable
    /// (docs/invariants.md, "Page cache").
    case cacheTrusted
    /// A damaged batch is cut as if it were the torn end, with all that follows
    /// (docs/invariants.md, "Torn writes").
    case rotCutAsTorn
    /// A log ends before its first damaged entry, and nobody is asked for it
    /// (docs/invariants.md, "Torn writes").
    case holesCut
    /// What cannot be read between two batches is passed over (docs/invariants.md, "Torn writes").
    case gapIgnored
    /// A lost entry is replaced by whatever is committed at its index
    /// (docs/invariants.md, "Suspect logs").
    case holeFilledAsIs
    /// What a node has lost is not written down again at its next start
    /// (docs/invariants.md, "Suspect logs").
    case woundForgotten
    /// A suspect log counts as soon as it has what its own segments prove
    /// (docs/invariants.md, "Suspect logs").
    case barrierSkipped
    /// A log that rests does not say where it ends (docs/invariants.md, "Torn writes").
    case sealMissing
    /// Recovery does not compare the end of the log with the durable mark
    /// (docs/invariants.md, "Durable mark").
    case durableMarkIgnored
    /// A damaged segment ends where the damage begins (docs/invariants.md, "Torn writes").
    case segmentRotCut
    /// Segments are not cut where the write-ahead log begins (docs/invariants.md, "Torn writes").
    case segmentsNotCut
    /// A sync that failed is tried again (docs/invariants.md, "Write errors").
    case failedSyncRetried
    /// Nobody looks at the errors of writes and syncs (docs/invariants.md, "Write errors").
    case diskErrorIgnored
    /// A log file is used again though the segments are not synced
    /// (docs/invariants.md, "File syncing").
    case segmentsNotSynced
    /// The name of a new log file is not synced (docs/invariants.md, "File syncing").
    case nameNotSynced
    /// The new superblock is renamed, and the directory not synced.
    case renameNotSynced
    /// A group whose files are damaged or missing begins anew
    /// (docs/invariants.md, "Replica identity").
    case damagedIsNew
    /// Messages that were read are not compared with their checksums
    /// (docs/invariants.md, "Chunk format").
    case payloadNotVerified

    // MARK: Topics and clients

    /// A leader takes what was meant for one of another term (docs/invariants.md, "Forwarding").
    case staleForwardTaken
    /// A forward whose answer is lost is sent again (docs/invariants.md, "Forwarding").
    case forwardSentTwice
    /// Every process numbers its requests from 1: answers to the one before pass for its own
    /// (docs/invariants.md, "Forwarding").
    case requestsNumberedAnew
    /// A leader stores messages in a topic that may be about to end.
    case claimIgnored
    /// What may be stored is called not stored (docs/invariants.md, "Forwarding").
    case unknownCalledRefused
    /// A publish is answered as soon as it is in the leader's log.
    case answeredBeforeCommit
    /// A message's time is the leader's clock, even behind the last message
    /// (docs/invariants.md, "Log time").
    case timeNotAfterLast
    /// Time goes on from the last committed entry, not from the last in the log
    /// (docs/invariants.md, "Log time").
    case tailNotFollowed
    /// A wiped node votes before it is known again (docs/invariants.md, "Cluster formation").
    case unformedVotes
    /// Two nodes may stand in one term before the cluster has formed
    /// (docs/invariants.md, "Cluster formation").
    case termsShared
    /// Another store under a known node's name is let in (docs/invariants.md, "Cluster formation").
    case otherStoreAccepted
    /// A restart forgets the ids of stored messages (docs/invariants.md, "Deduplication").
    case idsForgotten
    /// A truncation does not take the ids of its messages back
    /// (docs/invariants.md, "Deduplication").
    case idsKeptAfterTruncation
    /// A repeat is answered before the first one is committed
    /// (docs/invariants.md, "Deduplication").
    case duplicateBeforeCommit
    /// Files go although ids of messages in them are remembered: a snapshot lacks them.
    case idsTrimmed
    /// A node that starts does not read which messages have gone from the middle of a topic.
    case removalsForgotten
    /// Messages that a leader wanted to go stay gone for it when its entries are replaced.
    case removalsNotUndone
    /// A message counts for the limit of its subject until its removal is committed.
    case removedCounts
    /// When messages go is forgotten by a leader that leads no more.
    case deadlinesForgotten
    /// A message goes when its time is over, though the topic's floor keeps it.
    case floorIgnored
    /// A node that comes back to a group is the member that it was.
    case memberReused
    /// A node that starts carries out what an old entry of the meta log says once more.
    case oldDecisionCarriedOut
    /// A node that joins gets the number of one that has left.
    case nodeNumberReused
    /// A node of a cluster takes its number from its configuration's list.
    case nodeNumberListed
    /// A node that leaves is forgotten while it still has a part in something.
    case nodeForgottenEarly
    /// The leader of meta says that a command is done while it hands over and takes none.
    case doneInTransfer
    /// A leader stores what is more than the topic's quota.
    case quotaIgnored
    /// Topics are put on nodes that lack their tags.
    case placementIgnored
    /// The cluster's feature level rises although not all nodes know it.
    case levelRaisedEarly
    /// A snapshot is in force before it is durable.
    case snapshotNotSynced
    /// A snapshot takes the place of a log that has more.
    case snapshotTakenAnyway
    /// A snapshot names who is about to vote, not who votes.
    case snapshotOfUncommitted
    /// The entry that follows a snapshot is taken for applied.
    case appliedPastSnapshot
    /// What a publish depends on is compared with what is committed, not with what came before it.
    case conditionOnCommitted

    // MARK: Segments written anew

    /// A segment that is written anew gets its name before its bytes are durable.
    case rewriteNotSynced
    /// A segment that is written anew loses messages that are not gone.
    case rewriteErasesLive

    // MARK: Time

    /// A peer's offset is taken from the middle of a round trip, with no error bound.
    case delayAssumedSymmetric
    /// Expiry goes by the leader's system clock (docs/invariants.md, "Log time").
    case expiryByWallClock
    /// A node ignores the hybrid logical clock in other nodes' frames.
    case hlcNotMerged
    /// A node ignores the Lamport clock in other nodes' frames.
    case lamportNotMerged
    /// A message below the watermark is delivered without the late flag.
    case lateNotFlagged
    /// The watermark follows the newest event time without the window's delay.
    case windowIgnored

    // MARK: Archive

    /// Limits let messages go before the archive has them.
    case frontBeforeArchive

    // MARK: Erasing

    /// What was to be erased is not looked for at a start.
    case eraseForgottenAtStart

    #if Mutants
    /// The one that is on; set once, before anything else runs.
    ///
    /// SAFETY: the process has one thread then.
    nonisolated(unsafe) package static var active: Mutant?

    /// Whether this build has mutants.
    package static let areBuilt = true

    /// Whether the code is to be wrong in this way.
    package var isOn: Bool { Self.active == self }
    #else
    /// Whether this build has mutants.
    package static let areBuilt = false

    /// Whether the code is to be wrong in this way: never in this build.
    @inlinable @inline(__always)
    package var isOn: Bool { false }
    #endif
}
