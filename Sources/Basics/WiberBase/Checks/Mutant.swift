/// Deliberate bugs that the checkers must catch, which proves that the checkers work.
///
/// Mutants exist only in a build with the package trait `Mutants`. In other builds ``isOn`` is the
/// constant `false`, and the compiler removes the hooks. `./dev mutants` runs all of them.
package enum Mutant: String, CaseIterable, Sendable {
    // MARK: Elections (Raft §5.2, §5.4.1)

    /// A node sends its vote before the vote is on disk.
    case voteBeforeSync
    /// A candidate requests votes before its own vote is on disk.
    case candidacyBeforeSync
    /// A node forgets its vote in the current term when it starts to follow a leader.
    case voteCleared
    /// A node votes for a candidate whose log is behind its own.
    case upToDateSkipped
    /// Elections begin without a pre-vote.
    case preVoteSkipped
    /// A leader stays leader without a quorum (docs/design/elections.md#heartbeats).
    case quorumNotChecked
    /// A node grants a pre-vote although it still hears from its leader.
    case leaderNotSticky
    /// A leader keeps a follower's match index across the follower's restart.
    case matchKeptAcrossRestart

    // MARK: Replication (Raft §5.3, §5.4.2)

    /// A leader commits entries of earlier terms by counting replicas (Raft, figure 8).
    case oldTermCommitted
    /// A follower acknowledges entries before it has synced them.
    case acknowledgedBeforeSync
    /// A leader counts its own log before it is on disk.
    case ownLogBeforeSync
    /// Every append with entries truncates the follower's log, even if the entries match.
    case appendTruncates
    /// A follower ignores the term of the previous entry when it accepts an append.
    case previousTermIgnored
    /// A follower commits entries that it has not matched against the leader's log.
    case commitBeyondVerified
    /// A disk completion from an earlier term counts for the entries that replaced its own.
    case staleCompletionTrusted

    // MARK: Reads (Raft §8)

    /// A leader answers reads without confirming its leadership with a quorum.
    case readWithoutQuorum
    /// A leader answers reads before it has committed an entry of its own term.
    case readBeforeNoOp
    /// HISTORY is served from the local log without a read index
    /// (docs/design/reads.md#linearizable-reads).
    case historyLocal

    // MARK: Membership (Raft §6)

    /// A configuration takes effect when it is committed, instead of when it is appended.
    case configurationAtCommit
    /// A membership change may begin before the previous one has finished.
    case changesOverlap
    /// A candidate counts votes from nodes that are not voters.
    case anyVoteCounts
    /// A configuration stays in effect after its entry is truncated from the log.
    case configurationKept
    /// Learners count towards a quorum.
    case learnerCounts

    // MARK: Disk

    /// Copying a log's tail skips the entries that are already in a newer WAL file
    /// (docs/design/write-ahead-log.md#wal-replay).
    case tailCopiedInPart
    /// Only one of the two slots of a hard state is written
    /// (docs/design/write-ahead-log.md#hard-state).
    case hardStateOnce
    /// The two slots of a hard state are written with one sync for both
    /// (docs/design/write-ahead-log.md#hard-state).
    case hardStateSyncedOnce
    /// Recovery treats data in the page cache as durable
    /// (docs/design/write-ahead-log.md#page-cache).
    case cacheTrusted
    /// A corrupt batch and everything after it are truncated like a torn write
    /// (docs/design/write-ahead-log.md#torn-writes).
    case rotCutAsTorn
    /// A log is truncated at its first corrupt entry instead of being repaired from a replica
    /// (docs/design/write-ahead-log.md#torn-writes).
    case holesCut
    /// Recovery skips unreadable bytes between two batches
    /// (docs/design/write-ahead-log.md#torn-writes).
    case gapIgnored
    /// A lost entry is replaced by the committed entry at its index, even if the two differ
    /// (docs/design/repair.md#suspect-logs).
    case holeFilledAsIs
    /// A node does not record its lost entries again at the next start
    /// (docs/design/repair.md#suspect-logs).
    case woundForgotten
    /// A suspect log is trusted as soon as it has the entries that its own segments prove
    /// (docs/design/repair.md#suspect-logs).
    case barrierSkipped
    /// A node that was started from an old copy of its data votes like any other
    /// (docs/design/rollbacks.md#rollbacks).
    case rollbackTrusted
    /// Such a node does not wait for the answers of replicas that are down
    /// (docs/design/rollbacks.md#rollbacks).
    case absentReplicasIgnored
    /// Recovery does not compare the end of the log with the durable mark
    /// (docs/design/write-ahead-log.md#durable-mark).
    case durableMarkIgnored
    /// A corrupt segment is truncated where the corruption begins
    /// (docs/design/write-ahead-log.md#torn-writes).
    case segmentRotCut
    /// Recovery does not truncate segments at the first entry of the WAL
    /// (docs/design/write-ahead-log.md#torn-writes).
    case segmentsNotCut
    /// A failed sync is retried (docs/design/write-ahead-log.md#write-errors).
    case failedSyncRetried
    /// Errors from writes and syncs are ignored (docs/design/write-ahead-log.md#write-errors).
    case diskErrorIgnored
    /// A WAL file is reused before the segments are synced
    /// (docs/design/write-ahead-log.md#file-syncing).
    case segmentsNotSynced
    /// The directory is not synced after a WAL file is created
    /// (docs/design/write-ahead-log.md#file-syncing).
    case nameNotSynced
    /// The directory is not synced after the new superblock is renamed.
    case renameNotSynced
    /// A replica whose files are corrupt or missing starts with an empty log
    /// (docs/design/write-ahead-log.md#replica-identity).
    case damagedIsNew
    /// Message bodies are not verified against their checksums
    /// (docs/design/write-ahead-log.md#chunk-format).
    case payloadNotVerified

    // MARK: Topics and clients

    /// A leader accepts a publish that was forwarded to the leader of another term.
    case staleForwardTaken
    /// A forwarded publish is sent again when its reply is lost
    /// (docs/design/publishing.md#forwarding).
    case forwardSentTwice
    /// Every process numbers its requests from 1, so it accepts replies meant for its predecessor.
    case requestsNumberedAnew
    /// A leader stores messages in an idle topic without first claiming it against deletion.
    case claimIgnored
    /// A publish with an unknown outcome is reported as not stored.
    case unknownCalledRefused
    /// A publish is acknowledged as soon as it is in the leader's log.
    case answeredBeforeCommit
    /// A message takes the leader's clock as its time, even if that precedes the last message
    /// (docs/design/time.md#log-time).
    case timeNotAfterLast
    /// Log time continues from the last committed entry instead of the last appended one
    /// (docs/design/time.md#log-time).
    case tailNotFollowed
    /// A wiped node votes before the cluster has recorded its new store.
    case unformedVotes
    /// Two nodes may campaign in the same term before the cluster has formed.
    case termsShared
    /// A peer is accepted with a known node's name but another store ID.
    case otherStoreAccepted
    /// A restart forgets the IDs of stored messages (docs/design/deduplication.md#deduplication).
    case idsForgotten
    /// The deduplication window runs on while a topic has no leader.
    case outageUsesUpWindow
    /// The IDs of truncated messages stay in the deduplication table.
    case idsKeptAfterTruncation
    /// A duplicate is acknowledged before the original is committed.
    case duplicateBeforeCommit
    /// Segments are deleted within the deduplication window, so a snapshot lacks their IDs.
    case idsTrimmed
    /// A relocation leaves out the digests of deleted messages.
    case digestsNotRelocated
    /// A restarted replica ignores the digests whose original entries are deleted.
    case relocatedDigestsForgotten
    /// A topic at rest keeps its newest segment, however much of it is dead.
    case deadSegmentKept
    /// The limit of an account counts only its messages.
    case onlyMessagesCounted
    /// A restarted node does not load the deletions in the middle of a topic.
    case removalsForgotten
    /// Uncommitted deletions stay in effect on a former leader after its entries are replaced.
    case removalsNotUndone
    /// A deleted message counts towards its subject's limit until the deletion is committed.
    case removedCounts
    /// A leader that steps down forgets the expiry deadlines of messages.
    case deadlinesForgotten
    /// A message expires by its TTL although a retention hold protects it.
    case floorIgnored
    /// A node that rejoins a group keeps its former member ID.
    case memberReused
    /// A restarted node acts on an old entry of the meta log again.
    case oldDecisionCarriedOut
    /// A joining node gets the number of a node that has left.
    case nodeNumberReused
    /// A cluster member takes its number from the node list in its configuration file.
    case nodeNumberListed
    /// A leaving node is forgotten while a group still uses it.
    case nodeForgottenEarly
    /// The meta leader reports a command as done although it dropped it during a leader transfer.
    case doneInTransfer
    /// A leader stores messages beyond the topic's quota.
    case quotaIgnored
    /// Topics are placed on nodes that lack the required tags.
    case placementIgnored
    /// The cluster's feature level rises although some nodes do not support it.
    case levelRaisedEarly
    /// A snapshot takes effect before it is durable.
    case snapshotNotSynced
    /// A snapshot replaces a log that is ahead of it.
    case snapshotTakenAnyway
    /// A snapshot carries an uncommitted configuration.
    case snapshotOfUncommitted
    /// The entry after a snapshot is treated as already applied.
    case appliedPastSnapshot
    /// A conditional publish is checked against committed messages only, not against pending ones.
    case conditionOnCommitted

    // MARK: Compaction

    /// A compacted segment is renamed before its contents are durable.
    case rewriteNotSynced
    /// Compaction drops messages that are not deleted.
    case rewriteErasesLive
    /// A replica deletes all segments before a relocation, whichever messages it covers.
    case relocationEndIgnored
    /// A replica does not learn from a relocation which messages of its range are deleted.
    case relocationGapsIgnored
    /// An erasure leaves the relocated copies of its message on disk.
    case relocatedNotErased

    // MARK: Time

    /// A peer's offset is taken from the middle of a round trip, with no error bound.
    case delayAssumedSymmetric
    /// Expiry goes by the leader's system clock (docs/design/time.md#log-time).
    case expiryByWallClock
    /// A node ignores the hybrid logical clock in other nodes' frames.
    case hlcNotMerged
    /// A node ignores the Lamport clock in other nodes' frames.
    case lamportNotMerged
    /// A restore keeps a Lamport value that no clock can have reached.
    case importedLamportTrusted
    /// A message below the watermark is delivered without the late flag.
    case lateNotFlagged
    /// The watermark follows the newest event time without the window's delay.
    case windowIgnored

    // MARK: Archive

    /// The leader records an object although its upload has failed.
    case uploadFailureIgnored
    /// A replica deletes the entries that describe objects in the archive.
    case archiveEntriesTrimmed
    /// A replica does not learn the deletions that an archive entry repeats.
    case archiveGapsIgnored
    /// A leader deletes objects that are newer than its manifest.
    case newerObjectsCollected
    /// An object keeps the body of an erased message.
    case archivedNotErased

    // MARK: Erasing

    /// A restarted node does not resume pending erasures.
    case eraseForgottenAtStart

    // MARK: Consumers (docs/design/consumers.md#state-in-the-log)

    /// A checkpoint claims that its last entry alone describes all consumers.
    case checkpointEndsAtOnce
    /// Retention deletes segments that the consumer state still needs.
    case stateTrimmed
    /// A restart replays the state entries of the last segment only.
    case replayFromLastSegment
    /// A record moves the cursor past open messages that only a later record lists.
    case cursorAheadOfRuns
    /// A checkpoint of the metadata leaves out the moves in progress.
    case checkpointWithoutMoves
    /// A node that loads a checkpoint keeps its replicas of the topics that it does not list.
    case unlistedReplicaKept
    /// A node that loads a checkpoint also removes its replicas of topics that are newer.
    case newerReplicaRemoved
    /// The slot of a deleted topic is reused while a replay of the meta log can still open it.
    case slotReusedEarly
    /// A consumer delivers messages that are not committed.
    case deliveredBeforeCommit
    /// An acknowledgement that the leader never saw delivered moves the cursor.
    case ackMovesCursor
    /// A double ack is confirmed before it is committed.
    case ackConfirmedAtOnce
    /// Consumer info reports state that is not committed.
    case infoFromMemory
    /// A deleted message still counts as pending.
    case deletedStillPending
    /// A deleted message still fills `max_ack_pending`.
    case deletedStillOpen
    /// A message that has used up its deliveries counts as acknowledged.
    case givenUpCountedAsAcknowledged
    /// A message that is deleted before its first delivery is not counted.
    case deletedUnreadNotCounted
    /// A consumer delivers its last known match before its scan has ended.
    case pendingZeroEarly
    /// A client is not told that the leader with its pull request is gone.
    case pullsForgotten
    /// A new leader continues a volatile consumer with the consumer sequence of its copy.
    case copyWithoutJump
    /// A dead message is done even if its copy was refused or may be lost.
    case deadDoneWithoutCopy
    /// The log records a dead message as done, so that the next leader does not copy it.
    case deadLoggedAsDone
    /// A dead message is copied before its death is committed.
    case deadCopiedBeforeCommit
    /// A state entry is appended before the removals of the acknowledgements that it records.
    case ackLoggedBeforeRemoval
    /// A state entry does not wait for the read that the removal of an inherited delivery needs.
    case ackLoggedBeforeRead
    /// A message that has used up its deliveries no longer counts as needed.
    case exhaustedNotNeeded
    /// A consumer needs no message that its scan has not reached yet.
    case unscannedNotNeeded
    /// The deletion or the reset of a consumer starts no sweep for the messages that it needed.
    case changeNotSwept
    /// Messages are removed before the log has the deletion of the consumer that needed them.
    case removedBeforeChangeLogged
    /// Every redelivery is logged, so that an idle topic's log keeps growing.
    case everyRedeliveryLogged
    /// An update that is refused has already changed the consumer.
    case refusedUpdateApplied
    /// A reserved message is sent before its reservation, and the acknowledgements before it, are
    /// committed.
    case sentBeforeReserved
    /// A progress report extends a lease only in the leader's memory.
    case progressNotLogged
    /// A new leader takes all logged deadlines to have passed.
    case deadlineForgotten
    /// A new leader gives every open message a full ack wait.
    case deadlineRestarted
    /// A new leader does not read the keys of the deliveries that it inherits.
    case keysForgottenOnFailover
    /// A queue of a key is refilled from after the first message that it lacks.
    case refillSkipsMessage
    /// An urgent message overtakes the earlier ones of its key, although the key keeps its order.
    case priorityOvertakesInKey
    /// A key may have one more message in flight than its limit.
    case keyLimitExceeded
    /// A key without messages is forgotten, together with the tokens that it has used.
    case idleKeyForgetsRate
    /// Redeliveries use no tokens of the consumer's rate limit.
    case retriesIgnoreRate
    /// A key stays at the front of its line after its turn.
    case keyKeepsTurn
    /// A lower priority gets no turn while a higher one has messages.
    case lowPriorityStarves
    /// The position of a source counts even if the chunk after it was lost.
    case positionWithoutChunk
    /// A source stores messages without logging its position.
    case positionNotLogged
    /// A checkpoint leaves out the positions of sources.
    case positionsNotRestated
    /// Entries without messages advance a mirror's log time.
    case mirrorMovesTime
    /// The messages of an atomic batch are logged in two entries.
    case batchInTwoChunks
    /// An increment adds to the last committed value, and misses those that are in progress.
    case counterFromCommitted
    /// A timer fires a second before it is due.
    case timerFiresEarly
    /// A delayed message or a schedule stays in the log after it has fired.
    case firedMessageKept
    /// Fast ingest acknowledges messages for which the leader has not replied yet.
    case ingestAckedEarly

    // MARK: Accounts (docs/design/accounts.md#accounts-in-names, docs/design/accounts.md#imports)

    /// A message from another node is delivered in the account that sorts last.
    case routedAccountLost
    /// A JetStream request gets the topic that the last request found under the same name.
    case lookupIgnoresAccount
    /// A read through another node does not name its account, and so uses the global one.
    case relayAccountLost
    /// An import stays in effect after a reload has withdrawn it.
    case withdrawnImportKept

    // MARK: MQTT (docs/design/protocols.md#mqtt-storage, docs/design/protocols.md#mqtt-fences)

    /// A leader admits a write whose fencing token is older than one that it has seen.
    case oldTokenAdmitted
    /// A new leader admits a writer that has not checked its lease since the election.
    case fenceEpochIgnored
    /// A leader checks the fences of publishes, but not those of requests about consumers.
    case requestsNotFenced
    /// A message whose write has failed is repeated after the later ones of its burst.
    case burstRepeatedOutOfOrder
    /// A publish is acknowledged although the outcome of its write is unknown.
    case unknownWriteAcknowledged
    /// A publish with QoS 2 is stored before the session has recorded its message ID.
    case publishIDNotRecorded
    /// PUBREL is sent before the session has recorded PUBREC.
    case releasedBeforeRecorded
    /// A connection that takes a session over forgets the will of the one before.
    case willLostInTakeover
    /// A linearizable read does not wait for the messages whose commit is deferred.
    case deferredChunkNotRead
    /// A retained message with QoS 0 replaces a value that was acknowledged after its receipt.
    case lateReadingStored

    // MARK: Copies between clusters (docs/design/copies.md#external-origins)

    /// A copy acknowledges the origin's messages before it has committed them.
    case originAckedBeforeCommit
    /// A copy does not notice that deliveries were lost with a link.
    case deliveryGapIgnored
    /// A source keeps its position when its origin is recreated.
    case recreatedOriginContinued
    /// A source copies only those messages of a recreated origin that are newer than its last one.
    case recreatedOriginByTime
    /// A standby asks a work queue for a consumer.
    case standbyConsumes
    /// A new leader does not announce the ack subjects of a consumer that serves a leaf node.
    case leafAcksNotAnnounced
    /// All connections of a leaf node to its hub join the same account.
    case leafAccountLost
    /// A standby marks a job as done before it has what the worker has published.
    case standbyAppliesAtOnce
    /// A standby counts a topic as current before its mirror has the messages.
    case standbyLagTooLow
    /// A switchover promotes as soon as the primary is closed, without its last data.
    case switchoverSkipsLastData
    /// A closed primary keeps its topics active.
    case closedTopicsStayActive
    /// A closed topic gives its last outline without a fence in its log.
    case fenceNotLogged
    /// The way back deletes the messages that only the old primary has.
    case divergedMessagesDropped
    /// The way back continues a log that has diverged from the primary's.
    case divergedLogContinued
    /// A promotion activates the topics without making them agree with each other.
    case promotionSkipsRepairs
    /// A promoted copy has messages that its origin lacks.
    case copyAheadOfOrigin

    // MARK: The application port

    /// An event stream does not report the messages that were deleted before it read them.
    case eventGapHidden
    /// An event stream that is behind continues with a page that was read for another one.
    case laggingStreamSkips
    /// A request with other credentials runs as the user of its connection's first request.
    case requestKeepsLogin

    // MARK: The subject index on disk

    /// A query takes a range whose index file is missing for a range without messages.
    case indexGapIsEmpty
    /// A subject leaves the memory while a publish depends on it, and then seems to be new.
    case pinnedSubjectEvicted
    /// An index file omits a message whose removal is not committed.
    case uncommittedRemovalUnindexed
    /// A consumer keeps the count of a range from which messages have been removed.
    case staleBacklogCount
    /// A leader claims that no subject exceeds its limit, although it has left some excess.
    case excessMarkedSwept
    /// An erasure leaves the message's subject in an index file.
    case erasedSubjectIndexed
    /// A start does not replay the first removals after its checkpoint.
    case checkpointSkipsRemovals

    // MARK: Idle topics, and many topics

    /// An idle topic sleeps although messages or IDs are about to expire.
    case expiryNotScheduled
    /// A node visits all of its groups in one turn.
    case groupWorkUnlimited
    /// A new leader takes over all consumers of a topic in one turn.
    case takeoverInOneTurn

    // MARK: Spreading leaders

    /// A node that has just returned gets leaderships.
    case leadersSpreadAtOnce
    /// A topic leaves the leader that an operator has chosen.
    case preferredLeaderIgnored
    /// A checkpoint of the metadata leaves out the preferred leaders.
    case checkpointWithoutPreferences
    /// A checkpoint of the metadata leaves out the generated admin.
    case checkpointWithoutAdmin

    // MARK: Stored users

    /// A restarted node admits stored users before it has caught up with the metadata.
    case usersAdmittedBeforeCatchUp
    /// The removal of a user counts as confirmed by a node that did not reply.
    case silentNodeConfirmsRemoval
    /// The connections of a removed user stay open.
    case removedUserStaysConnected
    /// A checkpoint of the metadata leaves out the stored users.
    case checkpointWithoutUsers
    /// An old primary confirms the removal of a user that its successor keeps.
    case oldPrimaryConfirmsRemoval
    /// A leader accepts a command whose author has been removed.
    case removedAuthorCommits

    // MARK: Job queues and SQS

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
    /// A job that is reserved before its message is committed is also sent before that.
    case uncommittedJobSent
    /// The consumer takes a delayed or dead job for a ready one, until its message is committed.
    case uncommittedFormReserved
    /// A job that is not found is reported as done.
    case missingJobIsDone
    /// A purged job leaves no outcome.
    case purgeLeavesNoOutcome
    /// The late success of a dead job replaces the outcome of a later job with its ID.
    case lateSuccessTakesID
    /// A dead job that a full disk keeps in its ready form holds back other jobs.
    case deadJobHoldsPlace
    /// The counts leave out the dead jobs that a full disk keeps in their ready forms.
    case dyingJobsUncounted
    /// A job cannot move to its dead-letter queue while publishes are refused.
    case moveNeedsSpace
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
    /// The log does not have the user that has started a move task.
    case moveForgetsAuthor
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
    /// A leader stores a message of a batch although it has refused the group's previous one.
    case sqsPredecessorIgnored
    /// A FIFO queue recognizes only an SDK's retries, and not a repeated deduplication ID.
    case sqsDedupIDIgnored

    // MARK: Workflows and replaced jobs

    /// A step starts while the last job of a lower one is still running.
    case activeStepPassed
    /// A dead job does not block the later steps.
    case deadJobPassed
    /// The later steps go on after a cancel.
    case canceledJobPassed
    /// A workflow goes on although it lacks jobs.
    case missingJobsIgnored
    /// A job that runs always is told that the lower steps are done, even if they are not.
    case lowerStepsCalledDone
    /// A new leader forgets the IDs of a workflow's finished jobs.
    case finishedStepsRepeated
    /// A promoted standby keeps a workflow's job beside its record.
    case recordedJobKept
    /// A new leader does not unblock the jobs whose lower steps were done before its term.
    case unblockingNotResumed
    /// A cancel leaves the later steps blocked.
    case laterStepsNotCanceled
    /// The records of a workflow are never deleted.
    case workflowRecordsKept
    /// A publish replaces a running job at once.
    case successorNotBlocked
    /// A publish that must replace a job counts as a duplicate.
    case replacementDropped
    /// A new leader does not unblock the successors that it finds.
    case successorsForgotten
}
