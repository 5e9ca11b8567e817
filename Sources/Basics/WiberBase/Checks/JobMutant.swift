/// Deliberate bugs in job queues, which work like those of ``Mutant``.
package enum JobMutant: String, CaseIterable, Sendable {
    /// A failed job is due at once, whatever the retry policy says.
    case retryIgnoresDelay
    /// A job that waits for a retry counts toward `max_ack_pending`.
    case retryHoldsPlace
    /// An ordered key continues while one of its jobs waits for a retry.
    case retryReleasesOrderedKey
    /// A checkpoint omits the jobs that wait for a retry.
    case retriesNotCheckpointed
    /// A move deletes a job's old form in a later entry than the one with its new form.
    case moveInTwoEntries
    /// A promoted queue keeps the forms that later messages have replaced.
    case replacedFormsKept
    /// An answer to an earlier delivery acts on the current one.
    case earlierDeliveryCounts
    /// A lease has the length of `ack_wait`, whatever its worker has chosen.
    case chosenLeaseIgnored
    /// A late success is confirmed, but its job stays dead.
    case lateSuccessIgnored
    /// A worker's node does not report the jobs that a lost leader has not sent.
    case lostJobsNotReported
    /// A node does not release a job whose worker has left.
    case undeliveredJobKept
    /// A copy of a pull that has no client releases the jobs of an earlier copy.
    case lateCopyReleasesJob
    /// A node returns a job that it could not pass on, although an earlier copy of the pull had it.
    case repeatedJobReturned
    /// A job that is not found is reported as done.
    case missingJobIsDone
    /// A job's result is left out of the entry with its outcome.
    case resultNotLogged
    /// A job's identity omits its key, so that tenants share their IDs.
    case jobIDIgnoresKey
    /// A publish overlooks an unfinished job with its ID, unless that job is committed.
    case uniqueIDIgnoresUncommitted
    /// A dead job is sent back although an unfinished job has its ID.
    case deadJobRetakesID
    /// The reply to a cancel precedes its commit.
    case cancelBeforeCommit
    /// A job that was canceled while it ran gets another attempt.
    case canceledJobRetried
    /// The purge of a key leaves its delayed jobs.
    case keyPurgeSkipsDelayed
    /// A new leader ignores the pauses and limits of single keys.
    case keyRecordsForgotten
    /// Every key gets one turn in a round, whatever its weight is.
    case keyWeightIgnored
    /// A schedule stores a run without advancing to the next one.
    case scheduleRunRepeated
    /// A schedule drops a late run without counting it as missed.
    case scheduleRunSkipped
    /// A schedule that must not overlap overlooks a run that has moved to another form.
    case movedRunOverlooked
    /// A job is sent to a worker after its deadline, unless it has been found by then.
    case expiredJobStarts
    /// A job that waits for a retry outlives its deadline.
    case expirySkipsRetries
    /// A job's UUID has the time of its arrival, which other jobs can share.
    case uuidFromClock
    /// The reply to a duplicate names a new UUID.
    case duplicateGetsOwnUUID
    /// A job that waits for a retry loses the time of its first delivery.
    case firstDeliveryForgotten
    /// A purge that must remove the running jobs only cancels them.
    case purgeLeavesRunning
    /// A node sends a purge once more after its response.
    case purgeRepeatedAfterResponse
    /// A purge that must free the IDs keeps them.
    case purgeKeepsIDs
    /// A job that moves to another queue is deleted before its copy is committed.
    case moveDeletesBeforeCopy
    /// A new leader sends the jobs again that another queue already has.
    case moveForgetsPosition
    /// A job that has moved to another queue is deleted while a backup is in progress.
    case moveIgnoresBackup
    /// A dead job can be retried while its copy may be in another queue.
    case moveRecallsCopiedJob
    /// Only the leader remembers that a job of a move task has stayed.
    case moveForgetsRecall
    /// A send that an SDK repeats gets a new deduplication ID.
    case sqsRetryGetsNewID
    /// The messages of one batch have the same deduplication ID.
    case sqsBatchSharesID
    /// A text attribute loses the spaces at its ends.
    case sqsAttributeTrimmed
    /// A delete is confirmed before the queue's leader has replied.
    case sqsDeleteConfirmedEarly
    /// Delayed jobs count as visible too.
    case sqsDelayedCountedVisible
    /// A request is not verified if its connection has logged in with the same key ID.
    case sqsKnownKeyTrusted
    /// A connection outlasts the access key with which it has logged in.
    case sqsDroppedKeyKept
    /// A node passes a temporary failure on to the SDK, and does not repeat the request.
    case sqsRequestNotRepeated
    /// A FIFO queue repeats a job while another pull holds an earlier job of its key.
    case sqsGroupShared
    /// A FIFO queue accepts a delete after the end of its lease.
    case sqsLateDeleteAccepted
    /// A batch stores the last message of a group first.
    case sqsGroupSentBackward
    /// A FIFO queue recognizes only an SDK's retries, and not a repeated deduplication ID.
    case sqsDedupIDIgnored
}

extension JobMutant {
    #if Mutants
    /// The active mutant, which is set once at startup.
    ///
    /// SAFETY: the process has only one thread at that time.
    nonisolated(unsafe) package static var active: JobMutant?

    /// Whether this mutant is the active one.
    package var isOn: Bool { Self.active == self }
    #else
    /// Whether this mutant is the active one, which is never the case in this build.
    @inlinable @inline(__always)
    package var isOn: Bool { false }
    #endif
}
