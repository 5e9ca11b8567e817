import WiberBase

extension Mutant {
    /// The guarantee that the mutant breaks, for the report.
    var breaks: String {
        switch self {
        case .voteBeforeSync: "a vote is durable before it is sent"
        case .candidacyBeforeSync: "a term is durable before it is sent"
        case .voteCleared: "one vote per term"
        case .upToDateSkipped: "votes go only to up-to-date logs"
        case .preVoteSkipped: "PreVote"
        case .quorumNotChecked: "CheckQuorum; invariant: Heartbeats"
        case .leaderNotSticky: "stickiness; invariant: Fast failover"
        case .matchKeptAcrossRestart: "incarnations; invariant: Incarnations"
        case .oldTermCommitted: "only entries of the current term commit by counting replicas"
        case .acknowledgedBeforeSync, .ownLogBeforeSync: "an entry is durable before it counts"
        case .appendTruncates: "only conflicts truncate a log"
        case .previousTermIgnored: "log matching"
        case .commitBeyondVerified: "a follower commits only entries that match the leader's"
        case .staleCompletionTrusted: "completions carry the term"
        case .readWithoutQuorum, .readBeforeNoOp: "linearizable reads"
        case .historyLocal: "linearizable HISTORY; invariant: Linearizable reads"
        case .configurationAtCommit: "a configuration is in force once appended"
        case .changesOverlap: "one membership change at a time"
        case .anyVoteCounts: "only voters count, in both majorities"
        case .configurationKept: "a truncated configuration no longer applies"
        case .learnerCounts: "learners do not count towards a quorum"
        case .tailCopiedInPart: "invariant: WAL replay"
        case .hardStateOnce, .hardStateSyncedOnce: "invariant: Hard state"
        case .cacheTrusted: "invariant: Page cache"
        case .rotCutAsTorn, .holesCut, .gapIgnored, .segmentRotCut, .segmentsNotCut:
            "invariant: Torn writes"
        case .durableMarkIgnored: "invariant: Durable mark"
        case .holeFilledAsIs, .woundForgotten, .barrierSkipped: "invariant: Suspect logs"
        case .rollbackTrusted, .absentReplicasIgnored: "invariant: Rollbacks"
        case .failedSyncRetried, .diskErrorIgnored: "invariant: Write errors"
        case .segmentsNotSynced, .nameNotSynced: "invariant: File syncing"
        case .renameNotSynced: "a rename is durable before it is relied on"
        case .damagedIsNew: "invariant: Replica identity"
        case .payloadNotVerified: "invariant: Chunk format"
        case .staleForwardTaken, .forwardSentTwice, .requestsNumberedAnew,
            .unknownCalledRefused:
            "invariant: Forwarding"
        case .answeredBeforeCommit: "acknowledged is committed"
        case .claimIgnored: "a topic in use is not deleted as idle"
        case .expiryByWallClock, .timeNotAfterLast, .tailNotFollowed: "invariant: Log time"
        case .delayAssumedSymmetric: "invariant: Clock bounds"
        case .importedLamportTrusted: "invariant: Imported data"
        case .hlcNotMerged, .lamportNotMerged: "invariant: Causal order"
        case .lateNotFlagged, .windowIgnored: "invariant: Event-time order"
        case .unformedVotes, .termsShared, .otherStoreAccepted: "invariant: Cluster formation"
        case .idsForgotten, .idsKeptAfterTruncation, .duplicateBeforeCommit,
            .relocatedDigestsForgotten, .outageUsesUpWindow:
            "invariant: Deduplication"
        case .idsTrimmed, .digestsNotRelocated: "invariant: Log trimming"
        case .deadSegmentKept, .onlyMessagesCounted: "invariant: Disk use"
        case .removalsForgotten, .removalsNotUndone, .removedCounts:
            "a removal happens once, on every replica"
        case .deadlinesForgotten: "a message expires on time under any leader"
        case .floorIgnored: "a retention hold keeps its messages"
        case .memberReused: "a node that rejoins a group is a new member"
        case .oldDecisionCarriedOut: "a later decision is not undone by an older one"
        case .nodeNumberReused, .nodeNumberListed: "node numbers are never reused"
        case .nodeForgottenEarly: "a leaving node is forgotten only after its replicas have moved"
        case .doneInTransfer: "confirmed commands are committed"
        case .quotaIgnored: "a topic holds no more than its quota"
        case .placementIgnored: "replicas follow the topic's placement"
        case .levelRaisedEarly: "a feature level is enabled only once every node supports it"
        case .snapshotNotSynced: "a snapshot replaces the log atomically"
        case .snapshotTakenAnyway: "a snapshot discards no acknowledged entry"
        case .snapshotOfUncommitted: "a snapshot contains only committed entries"
        case .appliedPastSnapshot: "each entry is applied once"
        case .conditionOnCommitted: "a publish condition holds when the message is stored"
        case .rewriteNotSynced: "a rewritten segment is used only once it is durable"
        case .relocationEndIgnored, .relocationGapsIgnored, .relocatedNotErased:
            "invariant: Relocation"
        case .rewriteErasesLive: "only deleted messages are erased"
        case .uploadFailureIgnored: "the log records only verified objects"
        case .archiveEntriesTrimmed, .archiveGapsIgnored:
            "every replica knows the archived messages and their deletions"
        case .newerObjectsCollected: "a deposed leader deletes no object of a newer one"
        case .archivedNotErased: "an object has no message that was deleted before its upload"
        case .eraseForgottenAtStart, .erasedSubjectIndexed: "no file contains an erased message"
        case .checkpointEndsAtOnce, .stateTrimmed, .replayFromLastSegment:
            "invariant: Consumer state"
        case .positionWithoutChunk, .positionNotLogged, .positionsNotRestated, .mirrorMovesTime:
            "invariant: Copies"
        case .checkpointWithoutMoves, .checkpointWithoutPreferences, .unlistedReplicaKept:
            "invariant: Metadata checkpoints"
        case .checkpointWithoutAdmin: "invariant: Closed by default"
        case .leadersSpreadAtOnce, .preferredLeaderIgnored: "invariant: Spread leaders"
        case .newerReplicaRemoved: "invariant: Explicit deletion"
        case .slotReusedEarly: "invariant: Slot reuse"
        case .deliveredBeforeCommit, .uncommittedJobSent: "invariant: Committed deliveries"
        case .cursorAheadOfRuns, .ackMovesCursor: "invariant: Consumer acknowledgements"
        case .ackConfirmedAtOnce, .infoFromMemory: "invariant: Confirmed progress"
        case .deletedStillPending, .pendingZeroEarly, .staleBacklogCount:
            "invariant: Pending counts"
        case .givenUpCountedAsAcknowledged, .deletedUnreadNotCounted: "invariant: Message outcomes"
        case .deletedStillOpen, .pullsForgotten: "invariant: Consumer liveness"
        case .copyWithoutJump: "invariant: Ordered consumers"
        case .deadDoneWithoutCopy, .deadLoggedAsDone, .deadCopiedBeforeCommit:
            "invariant: Dead letters"
        case .ackLoggedBeforeRemoval, .ackLoggedBeforeRead, .exhaustedNotNeeded,
            .unscannedNotNeeded, .changeNotSwept, .removedBeforeChangeLogged:
            "invariant: Removal by consumers"
        case .everyRedeliveryLogged: "invariant: Idle consumers"
        case .refusedUpdateApplied: "invariant: Refused consumer commands"
        case .sentBeforeReserved, .keysForgottenOnFailover, .refillSkipsMessage,
            .priorityOvertakesInKey:
            "invariant: Key order"
        case .keyLimitExceeded, .idleKeyForgetsRate, .retriesIgnoreRate:
            "invariant: Delivery limits"
        case .keyKeepsTurn, .lowPriorityStarves: "invariant: Turns among keys"
        case .progressNotLogged, .deadlineForgotten: "invariant: Leases"
        case .deadlineRestarted: "invariant: Retry deadlines"
        case .timerFiresEarly, .firedMessageKept: "invariant: Delayed messages"
        case .batchInTwoChunks: "invariant: Atomic batches"
        case .counterFromCommitted: "invariant: Counters"
        case .ingestAckedEarly: "invariant: Fast ingest"
        case .routedAccountLost, .lookupIgnoresAccount, .relayAccountLost, .withdrawnImportKept,
            .leafAccountLost:
            "invariant: Isolated accounts"
        case .oldTokenAdmitted, .fenceEpochIgnored, .requestsNotFenced: "invariant: Fenced sessions"
        case .burstRepeatedOutOfOrder, .unknownWriteAcknowledged, .publishIDNotRecorded,
            .releasedBeforeRecorded:
            "invariant: MQTT deliveries"
        case .willLostInTakeover: "invariant: Wills"
        case .deferredChunkNotRead: "invariant: Deferred messages"
        case .lateReadingStored: "invariant: Retained values"
        case .originAckedBeforeCommit, .deliveryGapIgnored, .recreatedOriginContinued,
            .recreatedOriginByTime, .standbyConsumes:
            "invariant: Copies between clusters"
        case .standbyAppliesAtOnce, .standbyLagTooLow: "invariant: A standby"
        case .switchoverSkipsLastData, .closedTopicsStayActive, .divergedMessagesDropped,
            .divergedLogContinued, .promotionSkipsRepairs, .copyAheadOfOrigin, .fenceNotLogged:
            "invariant: Failovers"
        case .eventGapHidden, .laggingStreamSkips: "invariant: Event streams"
        case .requestKeepsLogin: "invariant: Isolated accounts"
        case .indexGapIsEmpty, .pinnedSubjectEvicted, .uncommittedRemovalUnindexed:
            "invariant: Lookups by subject"
        case .excessMarkedSwept: "invariant: Limits per subject"
        case .checkpointSkipsRemovals: "invariant: Local checkpoints"
        case .usersAdmittedBeforeCatchUp, .silentNodeConfirmsRemoval, .removedUserStaysConnected,
            .checkpointWithoutUsers, .oldPrimaryConfirmsRemoval, .removedAuthorCommits:
            "invariant: Stored users"
        case .expiryNotScheduled: "invariant: Idle topics"
        case .groupWorkUnlimited, .takeoverInOneTurn: "invariant: Many groups"
        case .leafAcksNotAnnounced: "invariant: Acknowledgements from leaf nodes"
        case .retryIgnoresDelay: "invariant: Job retries"
        case .retryHoldsPlace: "invariant: Job liveness"
        case .retryReleasesOrderedKey: "invariant: Key order"
        case .retriesNotCheckpointed, .jobIDIgnoresKey: "invariant: Stored jobs"
        case .moveInTwoEntries, .replacedFormsKept, .uncommittedFormReserved: "invariant: One form"
        case .uniqueIDIgnoresUncommitted, .deadJobRetakesID: "invariant: Unique jobs"
        case .chosenLeaseIgnored, .lostJobsNotReported, .undeliveredJobKept: "invariant: Job leases"
        case .lateCopyReleasesJob, .repeatedJobReturned: "invariant: Job leases"
        case .earlierDeliveryCounts, .lateSuccessIgnored: "invariant: Answers to jobs"
        case .missingJobIsDone, .purgeLeavesNoOutcome, .lateSuccessTakesID: "invariant: Job status"
        case .deadJobHoldsPlace, .moveNeedsSpace: "invariant: Draining on a full disk"
        case .dyingJobsUncounted: "invariant: Job counts"
        case .resultNotLogged: "invariant: Job results"
        case .cancelBeforeCommit, .canceledJobRetried, .keyPurgeSkipsDelayed:
            "invariant: Canceled jobs"
        case .expiredJobStarts, .expirySkipsRetries: "invariant: Job deadlines"
        case .uuidFromClock, .duplicateGetsOwnUUID: "invariant: Job UUIDs"
        case .firstDeliveryForgotten: "invariant: Job times"
        case .purgeLeavesRunning, .purgeKeepsIDs, .purgeRepeatedAfterResponse:
            "invariant: Complete purges"
        case .keyRecordsForgotten: "invariant: Paused and limited keys"
        case .keyWeightIgnored: "invariant: Turns among keys"
        case .scheduleRunRepeated, .scheduleRunSkipped, .movedRunOverlooked:
            "invariant: Scheduled runs"
        case .moveDeletesBeforeCopy, .moveForgetsPosition, .moveIgnoresBackup,
            .moveRecallsCopiedJob, .moveForgetsRecall, .moveForgetsAuthor:
            "invariant: Moves between queues"
        case .sqsRetryGetsNewID, .sqsBatchSharesID, .sqsAttributeTrimmed: "invariant: SQS sends"
        case .sqsDeleteConfirmedEarly: "invariant: SQS deletes"
        case .sqsDelayedCountedVisible: "invariant: SQS counts"
        case .sqsKnownKeyTrusted, .sqsDroppedKeyKept: "invariant: SQS signatures"
        case .sqsRequestNotRepeated: "invariant: SQS elections"
        case .sqsGroupShared, .sqsLateDeleteAccepted, .sqsGroupSentBackward, .sqsDedupIDIgnored,
            .sqsPredecessorIgnored:
            "invariant: SQS groups"
        case .activeStepPassed, .deadJobPassed, .canceledJobPassed, .missingJobsIgnored,
            .lowerStepsCalledDone, .finishedStepsRepeated, .recordedJobKept:
            "invariant: Workflow steps"
        case .unblockingNotResumed, .laterStepsNotCanceled, .workflowRecordsKept:
            "invariant: Workflow liveness"
        case .successorNotBlocked, .replacementDropped, .successorsForgotten:
            "invariant: Replaced jobs"
        }
    }
}
