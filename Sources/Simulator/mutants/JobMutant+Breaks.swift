import WiberBase
import WiberSim

extension JobMutant {
    /// The guarantee that the mutant breaks, for the report.
    var breaks: String {
        switch self {
        case .retryIgnoresDelay: "invariant: Job retries"
        case .retryHoldsPlace: "invariant: Job liveness"
        case .retryReleasesOrderedKey: "invariant: Key order"
        case .retriesNotCheckpointed, .jobIDIgnoresKey: "invariant: Stored jobs"
        case .moveInTwoEntries, .replacedFormsKept: "invariant: One form"
        case .uniqueIDIgnoresUncommitted, .deadJobRetakesID: "invariant: Unique jobs"
        case .chosenLeaseIgnored, .lostJobsNotReported, .undeliveredJobKept: "invariant: Job leases"
        case .lateCopyReleasesJob, .repeatedJobReturned: "invariant: Job leases"
        case .earlierDeliveryCounts, .lateSuccessIgnored: "invariant: Answers to jobs"
        case .missingJobIsDone: "invariant: Job status"
        case .resultNotLogged: "invariant: Job results"
        case .cancelBeforeCommit, .canceledJobRetried, .keyPurgeSkipsDelayed:
            "invariant: Canceled jobs"
        case .expiredJobStarts, .expirySkipsRetries: "invariant: Job deadlines"
        case .uuidFromClock, .duplicateGetsOwnUUID: "invariant: Job UUIDs"
        case .firstDeliveryForgotten: "invariant: Job times"
        case .purgeLeavesRunning, .purgeKeepsIDs: "invariant: Complete purges"
        case .keyRecordsForgotten: "invariant: Paused and limited keys"
        case .keyWeightIgnored: "invariant: Turns among keys"
        case .scheduleRunRepeated, .scheduleRunSkipped, .movedRunOverlooked:
            "invariant: Scheduled runs"
        case .moveDeletesBeforeCopy, .moveForgetsPosition, .moveIgnoresBackup,
            .moveRecallsCopiedJob, .moveForgetsRecall:
            "invariant: Moves between queues"
        case .sqsRetryGetsNewID, .sqsBatchSharesID, .sqsAttributeTrimmed: "invariant: SQS sends"
        case .sqsDeleteConfirmedEarly: "invariant: SQS deletes"
        case .sqsDelayedCountedVisible: "invariant: SQS counts"
        case .sqsKnownKeyTrusted, .sqsDroppedKeyKept: "invariant: SQS signatures"
        case .sqsRequestNotRepeated: "invariant: SQS elections"
        case .sqsGroupShared, .sqsLateDeleteAccepted, .sqsGroupSentBackward, .sqsDedupIDIgnored:
            "invariant: SQS groups"
        }
    }

    /// The simulation that detects this mutant soonest.
    var testbed: MutantTrial.Testbed {
        if rawValue.hasPrefix("sqs") { return .nodes(.sqs) }
        let moves: [JobMutant] = [
            .moveDeletesBeforeCopy, .moveForgetsPosition, .moveIgnoresBackup, .moveRecallsCopiedJob,
            .moveForgetsRecall,
        ]
        if moves.contains(self) { return .nodes(.redrives) }
        return self == .replacedFormsKept ? .nodes(.failover) : .nodes(.jobs)
    }
}
