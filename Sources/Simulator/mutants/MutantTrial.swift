import WiberBase
import WiberModelCheck
import WiberSim

/// The work of a child process, which enables one mutant and runs seeds until a check fails.
enum MutantTrial {
    /// The kind of simulation that a mutant is tested in.
    enum Testbed: Hashable {
        /// A simulated cluster of complete nodes, with the faults of a scenario.
        case nodes(Scenario)
        /// Only the Raft state machines, in the Raft harness.
        case raft

        static let all = Scenario.allCases.map(Testbed.nodes) + [.raft]

        /// The name in the child's arguments and in the report.
        var name: String {
            switch self {
            case .nodes(let scenario): scenario.rawValue
            case .raft: "Raft cores only"
            }
        }

        init?(_ name: String) {
            guard let testbed = Testbed.all.first(where: { $0.name == name }) else { return nil }
            self = testbed
        }

        /// Multiplies the number of seeds, because a run of the Raft harness is much cheaper.
        var seedFactor: UInt64 {
            switch self {
            case .nodes: 1
            case .raft: 20
            }
        }

        /// Runs a seed.
        ///
        /// - Returns: The violation as `check: text`, or `nil` if the run passes.
        func run(_ seed: UInt64) -> String? {
            switch self {
            case .nodes(let scenario):
                let report = Simulation.run(seed: seed, SimulationOptions(scenario))
                return report.violation.map { "\($0.check): \($0.text)" }
            case .raft:
                // Use three to six nodes. Every second seed also changes the membership.
                let count = 3 + Int(seed / 2 % 4)
                let run = RandomWalk(count: count, changesMembers: seed % 2 == 0, seed: seed)
                run.go()
                return run.violations.first.map { "properties of Raft: \($0)" }
            }
        }
    }

    static let flag = "--hunt"
    /// The mutant name that selects the control run.
    static let control = "none"

    /// The prefixes of the output lines that announce a seed and report a violation.
    static let seedPrefix = "seed "
    static let caughtPrefix = "caught "

    /// Runs the child.
    ///
    /// `arguments` are the mutant's name, the testbed's name, the first seed and the last one.
    static func run(_ arguments: [String]) {
        guard arguments.count == 4, let testbed = Testbed(arguments[1]),
            let first = UInt64(arguments[2]), let last = UInt64(arguments[3])
        else { return }
        #if Mutants
        Mutant.active = Mutant(rawValue: arguments[0])
        #endif
        _ = stride(from: first, through: last, by: 1).contains { fails($0, in: testbed) }
    }

    private static func fails(_ seed: UInt64, in testbed: Testbed) -> Bool {
        Mutants.say("\(seedPrefix)\(seed)\n")
        guard let problem = testbed.run(seed) else { return false }
        Mutants.say("\(caughtPrefix)\(problem)\n")
        return true
    }
}

extension Mutant {
    /// The simulation that detects this mutant soonest.
    ///
    /// The Raft harness produces many membership changes and rare message orders. A scenario
    /// produces many faults of the kind that the mutant needs.
    var testbed: MutantTrial.Testbed {
        switch self {
        case .oldTermCommitted, .staleCompletionTrusted, .appendTruncates, .changesOverlap,
            .configurationKept:
            .raft
        case .hardStateOnce, .hardStateSyncedOnce, .cacheTrusted, .failedSyncRetried,
            .diskErrorIgnored, .tailCopiedInPart, .segmentsNotSynced, .nameNotSynced,
            .renameNotSynced, .segmentsNotCut:
            .nodes(.power)
        case .rotCutAsTorn, .payloadNotVerified, .segmentRotCut, .damagedIsNew, .holesCut,
            .durableMarkIgnored,
            .gapIgnored, .holeFilledAsIs, .woundForgotten, .barrierSkipped,
            .matchKeptAcrossRestart:
            .nodes(.damage)
        case .staleForwardTaken, .tailNotFollowed, .timeNotAfterLast, .leaderNotSticky,
            .commitBeyondVerified, .readWithoutQuorum, .readBeforeNoOp, .upToDateSkipped,
            .newerObjectsCollected:
            .nodes(.leaders)
        case .requestsNumberedAnew, .forwardSentTwice:
            .nodes(.restarts)
        case .removalsForgotten, .relocationEndIgnored, .relocationGapsIgnored, .relocatedNotErased,
            .removalsNotUndone, .eraseForgottenAtStart, .removedCounts:
            .nodes(.relocations)
        case .rewriteNotSynced,
            .rewriteErasesLive, .deadlinesForgotten,
            .floorIgnored, .quotaIgnored, .archiveEntriesTrimmed, .archiveGapsIgnored,
            .archivedNotErased:
            .nodes(.removals)
        case .digestsNotRelocated: .nodes(.absences)
        case .relocatedDigestsForgotten: .nodes(.removals)
        case .deadSegmentKept: .nodes(.leaders)
        case .onlyMessagesCounted: .nodes(.accounts)
        case .idsTrimmed, .snapshotNotSynced, .snapshotTakenAnyway, .appliedPastSnapshot:
            .nodes(.absences)
        case .memberReused, .oldDecisionCarriedOut, .configurationAtCommit, .anyVoteCounts,
            .learnerCounts, .placementIgnored, .snapshotOfUncommitted:
            .nodes(.moves)
        case .conditionOnCommitted, .importedLamportTrusted: .nodes(.operations)
        case .delayAssumedSymmetric, .expiryByWallClock, .hlcNotMerged, .lamportNotMerged,
            .lateNotFlagged, .windowIgnored:
            .nodes(.clocks)
        case .claimIgnored: .nodes(.idleExpiry)
        case .nodeNumberReused, .nodeNumberListed, .nodeForgottenEarly, .doneInTransfer:
            .nodes(.nodes)
        case .levelRaisedEarly: .nodes(.upgrades)
        case .rollbackTrusted, .absentReplicasIgnored: .nodes(.rollbacks)
        case .checkpointWithoutAdmin: .nodes(.users)
        case .leadersSpreadAtOnce, .preferredLeaderIgnored: .nodes(.spread)
        case .checkpointWithoutMoves, .checkpointWithoutPreferences, .unlistedReplicaKept,
            .newerReplicaRemoved, .slotReusedEarly:
            .nodes(.metadata)
        case .unformedVotes, .termsShared, .otherStoreAccepted: .nodes(.wipes)
        case .positionWithoutChunk, .positionNotLogged, .positionsNotRestated, .mirrorMovesTime:
            .nodes(.copies)
        case .checkpointEndsAtOnce, .stateTrimmed, .replayFromLastSegment, .cursorAheadOfRuns,
            .deliveredBeforeCommit, .ackMovesCursor, .ackConfirmedAtOnce, .infoFromMemory,
            .givenUpCountedAsAcknowledged, .deletedUnreadNotCounted, .deletedStillPending,
            .deletedStillOpen, .pullsForgotten,
            .copyWithoutJump, .deadDoneWithoutCopy, .deadLoggedAsDone, .deadCopiedBeforeCommit,
            .everyRedeliveryLogged, .refusedUpdateApplied:
            .nodes(.consumers)
        case .ackLoggedBeforeRemoval,
            .unscannedNotNeeded, .changeNotSwept, .removedBeforeChangeLogged:
            .nodes(.queues)
        case .ackLoggedBeforeRead, .exhaustedNotNeeded, .progressNotLogged, .pendingZeroEarly:
            .nodes(.handovers)
        case .sentBeforeReserved, .keysForgottenOnFailover, .deadlineForgotten,
            .deadlineRestarted, .refillSkipsMessage, .priorityOvertakesInKey, .keyLimitExceeded,
            .idleKeyForgetsRate, .retriesIgnoreRate, .keyKeepsTurn, .lowPriorityStarves:
            .nodes(.consumers)
        case .timerFiresEarly, .firedMessageKept, .batchInTwoChunks, .counterFromCommitted,
            .ingestAckedEarly:
            .nodes(.features)
        case .routedAccountLost, .lookupIgnoresAccount, .relayAccountLost, .withdrawnImportKept:
            .nodes(.accounts)
        case .oldTokenAdmitted, .fenceEpochIgnored, .requestsNotFenced, .burstRepeatedOutOfOrder,
            .unknownWriteAcknowledged, .publishIDNotRecorded, .releasedBeforeRecorded,
            .willLostInTakeover, .deferredChunkNotRead, .lateReadingStored:
            .nodes(.mqtt)
        case .originAckedBeforeCommit, .deliveryGapIgnored, .recreatedOriginContinued,
            .recreatedOriginByTime, .standbyConsumes, .leafAcksNotAnnounced, .leafAccountLost,
            .standbyAppliesAtOnce, .standbyLagTooLow:
            .nodes(.regions)
        case .switchoverSkipsLastData, .closedTopicsStayActive, .divergedMessagesDropped,
            .divergedLogContinued, .promotionSkipsRepairs, .copyAheadOfOrigin, .fenceNotLogged:
            .nodes(.failover)
        case .eventGapHidden, .laggingStreamSkips, .requestKeepsLogin: .nodes(.http)
        case .indexGapIsEmpty, .pinnedSubjectEvicted, .uncommittedRemovalUnindexed,
            .staleBacklogCount, .excessMarkedSwept, .erasedSubjectIndexed, .checkpointSkipsRemovals:
            .nodes(.index)
        case .usersAdmittedBeforeCatchUp, .silentNodeConfirmsRemoval, .removedUserStaysConnected,
            .checkpointWithoutUsers, .oldPrimaryConfirmsRemoval, .removedAuthorCommits:
            .nodes(.users)
        case .groupWorkUnlimited, .takeoverInOneTurn: .nodes(.scale)
        case .retryIgnoresDelay, .retryHoldsPlace, .retryReleasesOrderedKey,
            .retriesNotCheckpointed, .moveInTwoEntries, .earlierDeliveryCounts, .chosenLeaseIgnored,
            .lateSuccessIgnored, .lostJobsNotReported, .undeliveredJobKept, .lateCopyReleasesJob,
            .uncommittedJobSent, .uncommittedFormReserved,
            .repeatedJobReturned, .missingJobIsDone, .resultNotLogged, .jobIDIgnoresKey,
            .uniqueIDIgnoresUncommitted, .deadJobRetakesID, .cancelBeforeCommit,
            .canceledJobRetried, .keyPurgeSkipsDelayed, .keyRecordsForgotten, .keyWeightIgnored,
            .scheduleRunRepeated, .scheduleRunSkipped, .movedRunOverlooked, .expiredJobStarts,
            .expirySkipsRetries, .uuidFromClock, .duplicateGetsOwnUUID, .firstDeliveryForgotten,
            .purgeLeavesRunning, .purgeKeepsIDs, .purgeLeavesNoOutcome, .lateSuccessTakesID,
            .deadJobHoldsPlace, .dyingJobsUncounted:
            .nodes(.jobs)
        case .moveDeletesBeforeCopy, .moveForgetsPosition, .moveIgnoresBackup,
            .moveRecallsCopiedJob, .moveForgetsRecall, .moveForgetsAuthor, .moveNeedsSpace:
            .nodes(.redrives)
        case .replacedFormsKept, .recordedJobKept: .nodes(.failover)
        case .activeStepPassed, .deadJobPassed, .canceledJobPassed, .missingJobsIgnored,
            .lowerStepsCalledDone, .finishedStepsRepeated, .unblockingNotResumed,
            .laterStepsNotCanceled, .workflowRecordsKept, .successorNotBlocked, .replacementDropped,
            .successorsForgotten:
            .nodes(.workflows)
        case .sqsRetryGetsNewID, .sqsBatchSharesID, .sqsAttributeTrimmed, .sqsDeleteConfirmedEarly,
            .sqsDelayedCountedVisible, .sqsKnownKeyTrusted, .sqsDroppedKeyKept,
            .sqsRequestNotRepeated, .sqsGroupShared, .sqsLateDeleteAccepted, .sqsGroupSentBackward,
            .sqsDedupIDIgnored, .sqsPredecessorIgnored, .purgeRepeatedAfterResponse:
            .nodes(.sqs)
        default: .nodes(.swarm)
        }
    }
}
