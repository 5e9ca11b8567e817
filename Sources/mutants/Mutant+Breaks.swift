import WiberBase

extension Mutant {
    /// The promise that it breaks, in a few words.
    var breaks: String {
        switch self {
        case .voteBeforeSync: "a vote is durable before it is told"
        case .candidacyBeforeSync: "a term is durable before it is told"
        case .voteCleared: "one vote a term"
        case .upToDateSkipped: "votes for logs that are up to date"
        case .preVoteSkipped: "PreVote"
        case .quorumNotChecked: "CheckQuorum; invariant: Heartbeats"
        case .leaderNotSticky: "stickiness; invariant: Fast failover"
        case .matchKeptAcrossRestart: "incarnations; invariant: Incarnations"
        case .oldTermCommitted: "commit by count in the own term only"
        case .acknowledgedBeforeSync, .ownLogBeforeSync: "an entry is durable before it counts"
        case .appendTruncates: "only conflicts cut a log"
        case .previousTermIgnored: "log matching"
        case .commitBeyondVerified: "commit of what matches only"
        case .staleCompletionTrusted: "completions carry the term"
        case .readWithoutQuorum, .readBeforeNoOp: "linearizable reads"
        case .historyLocal: "linearizable HISTORY; invariant: Linearizable reads"
        case .configurationAtCommit: "a configuration is in force once appended"
        case .changesOverlap: "one change at a time"
        case .anyVoteCounts: "votes of voters, in both majorities"
        case .configurationKept: "a cut configuration is void"
        case .learnerCounts: "learners are in no quorum"
        case .tailCopiedInPart: "invariant: WAL replay"
        case .hardStateOnce, .hardStateSyncedOnce: "invariant: Hard state"
        case .cacheTrusted: "invariant: Page cache"
        case .rotCutAsTorn, .holesCut, .gapIgnored, .sealMissing, .segmentRotCut, .segmentsNotCut:
            "invariant: Torn writes"
        case .holeFilledAsIs, .woundForgotten, .barrierSkipped: "invariant: Suspect logs"
        case .failedSyncRetried, .diskErrorIgnored: "invariant: Write errors"
        case .segmentsNotSynced, .nameNotSynced: "invariant: File syncing"
        case .renameNotSynced: "a name is durable before it counts"
        case .damagedIsNew: "invariant: Replica identity"
        case .payloadNotVerified: "invariant: Chunk format"
        case .staleForwardTaken, .forwardSentTwice, .requestsNumberedAnew,
            .unknownCalledRefused:
            "invariant: Forwarding"
        case .answeredBeforeCommit: "acknowledged is committed"
        case .claimIgnored: "a topic that is used does not end"
        case .expiryByWallClock, .timeNotAfterLast, .tailNotFollowed: "invariant: Log time"
        case .unformedVotes, .termsShared, .otherStoreAccepted: "invariant: Cluster formation"
        case .idsForgotten, .idsKeptAfterTruncation, .duplicateBeforeCommit:
            "invariant: Deduplication"
        case .idsTrimmed: "invariant: Log trimming"
        case .removalsForgotten, .removalsNotUndone, .removedCounts:
            "what is removed is so once, and on every replica"
        case .deadlinesForgotten: "a message goes when its time is over, whoever leads"
        case .floorIgnored: "what the floor keeps stays"
        case .memberReused: "who comes back to a group is another member"
        case .oldDecisionCarriedOut: "a later decision is not undone by an older one"
        case .nodeNumberReused, .nodeNumberListed: "a number is one node's, for ever"
        case .nodeForgottenEarly: "who leaves is forgotten last"
        case .doneInTransfer: "what is said to be done is committed"
        case .quotaIgnored: "a topic holds no more than its quota"
        case .placementIgnored: "a topic is only where it may be"
        case .levelRaisedEarly: "a feature level is in force once every node knows it"
        case .snapshotNotSynced: "a snapshot takes the log's place at once"
        case .snapshotTakenAnyway: "a snapshot discards nothing that counts"
        case .snapshotOfUncommitted: "a snapshot has what is committed"
        case .appliedPastSnapshot: "each entry is applied once"
        case .conditionOnCommitted: "what a publish depends on is so when it is stored"
        case .rewriteNotSynced: "a segment that is written anew counts once it is durable"
        case .rewriteErasesLive: "only what is gone is erased"
        case .frontBeforeArchive: "what limits let go is in the archive"
        case .eraseForgottenAtStart: "what is erased is in no file"
        }
    }
}
