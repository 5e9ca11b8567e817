/// The reason why a publish with a delay, a priority, a schedule, an increment or a batch was not stored.
///
/// The raw value is JetStream's `err_code`. The comments of the cases are the text of
/// `docs/reference/errors.md`.
public enum FeatureError: UInt16, Error, Sendable, CaseIterable {
    /// A job, `Wiber-Delay`, `Wiber-Expires` or `Wiber-Priority` is invalid, or the message cannot
    /// be delayed.
    ///
    /// The description says why.
    case headerRefused = 10_003
    /// `Wiber-Replaces` names a message that is due, canceled or on another subject.
    case notWaiting = 10_071
    /// A rollup would delete an earlier message of its atomic batch.
    ///
    /// Put it first.
    case rollupInBatch = 10_111
    /// An `Idempotency-Key` has returned with another subject or body.
    ///
    /// Give each message its own key.
    case keyReused = 10_158
    /// A condition depends on an earlier message of its atomic batch.
    ///
    /// Put it on the first one.
    case conditionInBatch = 10_164
    /// The topic has no counters.
    ///
    /// Create it with `allow_msg_counter`.
    case countersDisabled = 10_168
    /// A publish to a counter has no `Nats-Incr`.
    case incrementMissing = 10_169
    /// An increment has a payload.
    ///
    /// Remove it.
    case counterHasPayload = 10_170
    /// `Nats-Incr` is not an integer, the value is too long, or the publish has a condition or a
    /// rollup.
    case incrementInvalid = 10_171
    /// The subject's last message is not the value of a counter.
    ///
    /// Purge the subject.
    case counterBroken = 10_172
    /// The topic does not allow atomic batches.
    ///
    /// Set `allow_atomic`.
    case atomicDisabled = 10_174
    /// A message of an atomic batch has no `Nats-Batch-Sequence`.
    case atomicSequenceMissing = 10_175
    /// An atomic batch has a gap, or was idle for 10 seconds.
    ///
    /// Send it again.
    case atomicIncomplete = 10_176
    /// An atomic batch uses a header that it cannot have.
    ///
    /// The description names it.
    case atomicHeaderUnsupported = 10_177
    /// The ID of an atomic batch exceeds 64 bytes.
    case atomicIDInvalid = 10_179
    /// `Nats-Required-Api-Level` is above Wiber's level.
    case levelRequired = 10_185
    /// The topic does not allow schedules.
    ///
    /// Set `allow_msg_schedules`.
    case schedulesDisabled = 10_188
    /// `Nats-Schedule` is invalid.
    case schedulePatternInvalid = 10_189
    /// `Nats-Schedule-Target` is not another subject of the topic.
    case scheduleTargetInvalid = 10_190
    /// `Nats-Schedule-TTL` is invalid.
    case scheduleTimeToLiveInvalid = 10_191
    /// A schedule has a rollup other than `sub`.
    case scheduleRollupInvalid = 10_192
    /// An atomic batch exceeds 1,000 messages or 8 MiB.
    ///
    /// Divide it.
    case atomicTooLarge = 10_199
    /// `Nats-Batch-Commit` is neither `1` nor `eob`.
    case atomicCommitInvalid = 10_200
    /// A `Nats-Msg-Id` of an atomic batch is a duplicate.
    ///
    /// After a retry, this means that the batch is stored. A job queue leaves such jobs out, and
    /// refuses only a batch that has one ID twice.
    case atomicDuplicate = 10_201
    /// `Nats-Schedule-Source` is not another subject of the topic.
    case scheduleSourceInvalid = 10_203
    /// The topic does not allow fast ingest.
    ///
    /// Set `allow_batched`.
    case fastIngestDisabled = 10_205
    /// The reply subject of a fast ingest is malformed.
    case fastPatternInvalid = 10_206
    /// The ID of a fast ingest exceeds 64 bytes.
    case fastIDInvalid = 10_207
    /// The fast ingest has not started, or has ended.
    ///
    /// Start a new one.
    case fastIDUnknown = 10_208
    /// The connection has too many open atomic batches, or they exceed 32 MiB.
    ///
    /// Commit some.
    case atomicTooMany = 10_210
    /// The connection has too many open fast ingests.
    ///
    /// Commit some.
    case fastTooMany = 10_211
    /// `Nats-Scheduler` does not name a schedule that the publish may cancel.
    case schedulerInvalid = 10_212
    /// `Nats-Schedule-Time-Zone` is not an IANA name, such as `Europe/Berlin`.
    case timeZoneInvalid = 10_223
    /// A workflow takes no job for this step, because a later step has started or a job was
    /// canceled.
    ///
    /// Add all jobs in one request, or in the order of their steps.
    case stepClosed = 19_001
    /// The queue's leader has no memory for more jobs of workflows.
    ///
    /// Let workflows end, or shorten the deduplication window for which they are kept.
    case workflowsFull = 19_002

    /// JetStream's `code`, which is an HTTP status.
    public var status: UInt64 {
        switch self {
        case .atomicTooMany, .fastTooMany, .workflowsFull: 429
        case .stepClosed: 409
        case .levelRequired: 412
        case .rollupInBatch: 500
        case _: 400
        }
    }

    /// Returns the description, with any detail after it; nats-server has the same where it can.
    public func text(_ detail: String) -> String {
        guard !detail.isEmpty else { return summary }
        // The summary is about delays, so it does not fit the other headers that use this code.
        if self == .headerRefused, detail.utf8.starts(with: "Invalid ".utf8) { return detail }
        return summary + (self == .rollupInBatch ? " " : ": ") + detail
    }

    private var summary: String {
        switch self {
        case .headerRefused: "cannot delay the message"
        case .notWaiting: "the delayed message is no longer waiting"
        case .rollupInBatch: "batch rollup"
        case .keyReused: "the message ID belongs to another message"
        case .conditionInBatch: "wrong last sequence"
        case .countersDisabled: "message counters is disabled"
        case .incrementMissing: "message counter increment is missing"
        case .counterHasPayload: "message counter has payload"
        case .incrementInvalid: "message counter increment is invalid"
        case .counterBroken: "message counter is broken"
        case .atomicDisabled: "atomic publish is disabled"
        case .atomicSequenceMissing: "atomic publish sequence is missing"
        case .atomicIncomplete: "atomic publish batch is incomplete"
        case .atomicHeaderUnsupported: "atomic publish unsupported header used"
        case .atomicIDInvalid: "atomic publish batch ID is invalid"
        case .levelRequired: "JetStream minimum api level required"
        case .schedulesDisabled: "message schedules is disabled"
        case .schedulePatternInvalid: "message schedules pattern is invalid"
        case .scheduleTargetInvalid: "message schedules target is invalid"
        case .scheduleTimeToLiveInvalid: "message schedules invalid per-message TTL"
        case .scheduleRollupInvalid: "message schedules invalid rollup"
        case .atomicTooLarge: "atomic publish batch is too large"
        case .atomicCommitInvalid: "atomic publish batch commit is invalid"
        case .atomicDuplicate: "atomic publish batch contains duplicate message id"
        case .scheduleSourceInvalid: "message schedules source is invalid"
        case .fastIngestDisabled: "batch publish is disabled"
        case .fastPatternInvalid: "batch publish pattern is invalid"
        case .fastIDInvalid: "batch publish ID is invalid"
        case .fastIDUnknown: "batch publish ID unknown"
        case .atomicTooMany: "atomic publish too many inflight"
        case .fastTooMany: "batch publish too many inflight"
        case .schedulerInvalid: "message schedules invalid scheduler"
        case .timeZoneInvalid: "message schedules time zone is invalid"
        case .stepClosed: "cannot add the job"
        case .workflowsFull:
            "cannot add the job: the workflows have used up their memory on the queue's leader. Try"
                + " again once some have ended, and have left the deduplication window."
        }
    }
}
