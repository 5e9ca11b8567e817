package import WiberBase
package import WiberConsumer
import WiberReplica
import WiberShardContext
import WiberTopic

/// Deletes the jobs that need no dead form, which takes no space
/// (docs/design/jobs.md#a-full-disk).
package final class JobDiscarder {
    /// The result of an attempt to delete a job.
    package enum Outcome {
        /// The job's removal is queued, or the job was gone before.
        case removed
        /// The queue must keep the job for now.
        case kept
        /// The message is being loaded, or the log takes no entries now.
        case later
    }

    /// The time after a log line in which further deletions are not logged.
    private static let logPause = Instant.Span.seconds(60)

    private let shard: ShardContext
    private let groups: GroupTable
    private let topics: TopicWriter
    private let consumerLog: ConsumerLog
    private let recent: RecentMessages
    private let retention: Retention
    private let dependencies: JobDependencies
    private var givenWayCount: UInt64 = 0
    private var pauseEnd = Instant.zero
    /// The same for the deletions by `dead_max_age`.
    private var agePauseEnd = Instant.zero

    init(_ lower: BrokerDependencies, _ admission: PublishAdmission, _ retention: Retention) {
        shard = lower.shard
        groups = lower.replicas.groups
        topics = lower.topics
        consumerLog = admission.consumerLog
        recent = admission.rewriter.recent
        dependencies = admission.rewriter.dependencies
        self.retention = retention
    }

    /// Returns whether a queue keeps its expired jobs only while there is space.
    ///
    /// SQS deletes a message after its retention period, so no user of that API expects to find it.
    package func isForSQS(_ slot: GroupSlot) -> Bool {
        groups.withSettings(slot) { $0.stream.metadata[JobQueue.sqsOriginKey] != nil }
    }

    /// Returns whether the expired jobs of a queue must give way now.
    package func dropsExpired(_ slot: GroupSlot) -> Bool {
        isForSQS(slot) && retention.policy.isShortOfSpace(slot)
    }

    /// Deletes a job whose dead form has found no space for `wait`, or would have to give way.
    ///
    /// An expired job counts as dead from its deadline on. ``logRemovals(_:)`` must follow.
    package func discard(
        _ sequence: Sequence,
        cause: DeathCause,
        after wait: Instant.Span,
        _ slot: GroupSlot
    ) -> Outcome {
        guard groups.withTopic(slot, { $0.isLive(sequence) }) else { return .removed }
        let topic: TopicConfiguration = groups[slot].configuration
        guard let queue = topic.stream.queue, sequence.rawValue < topic.keepFrom ?? .max else {
            return .kept
        }
        let givesWay: Bool = cause.isExpiry && dropsExpired(slot)
        let mayBeOld: Bool = cause.isExpiry || wait.nanoseconds >= queue.deadMaxAge
        guard givesWay || queue.deadMaxAge > 0 && mayBeOld else { return .kept }
        guard consumerLog.mayAppend(slot), !groups.withTopic(slot, { $0.limitsWait }),
            let job = recent.message(sequence, slot)
        else { return .later }
        if !givesWay, wait.nanoseconds < queue.deadMaxAge {
            let deadline: Timestamp? = job.body.withBody {
                JobDeadline.of($0, storedAt: job.time, expireAfter: queue.expireAfter)
            }
            guard let deadline,
                JobDeadline.end(after: queue.deadMaxAge, from: deadline) <= shard.clock.estimate
            else { return .kept }
        }
        remove(sequence, length: job.body.length, givesWay: givesWay, slot)
        return .removed
    }

    /// Queues the removal of a job that has been read.
    func remove(_ sequence: Sequence, length: Int, givesWay: Bool, _ slot: GroupSlot) {
        shard.work.charge(bytes: 512 + length)
        // The job of a workflow needs a record, which cancels the later steps.
        guard !groups.withTopic(slot, { $0.forms.workflowJobs.contains(sequence) }) else {
            dependencies.begin(slot)?.discarded.insert(sequence)
            return groups.markDirty(slot)
        }
        recent.forget(sequence, slot)
        topics[slot].removeAtOnce(sequence, length: UInt32(clamping: length))
        guard givesWay else { return traceAged(slot) }
        givenWayCount += 1
        guard pauseEnd <= shard.now else { return }
        pauseEnd = shard.now + Self.logPause
        shard.trace(
            .warning,
            "expired SQS messages deleted, because space is short",
            [("queue", groups[slot].qualifiedName)]
        )
    }

    private func traceAged(_ slot: GroupSlot) {
        guard agePauseEnd <= shard.now else { return }
        agePauseEnd = shard.now + Self.logPause
        shard.trace(
            .info,
            "dead jobs deleted by dead_max_age",
            [("queue", groups[slot].qualifiedName)]
        )
    }

    /// Appends the queued removals to the log, if it takes entries now.
    package func logRemovals(_ slot: GroupSlot) {
        if consumerLog.mayAppend(slot) { retention.logRemovals(slot) }
    }

    var metric: Metric {
        .counter(
            "wiber_jobs_expired_deleted_total",
            "Expired SQS messages that were not kept as dead jobs, because space was short.",
            givenWayCount
        )
    }
}
