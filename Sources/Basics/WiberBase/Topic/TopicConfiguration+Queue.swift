/// The settings of a job queue (docs/design/jobs.md#queue-structure).
extension TopicConfiguration {
    /// Whether this is a job queue that is active or is being restored.
    ///
    /// A comparison with `nil` would copy the queue's settings.
    @inlinable public var isJobQueue: Bool { if case .some = stream.queue { true } else { false } }

    /// The reason why a job queue cannot have these settings, or `nil`.
    var queueRefusal: String? {
        guard isJobQueue else { return nil }
        guard TopicKind(name: name) == .plain, !name.starts(with: "$"),
            !name.starts(with: DelayQueue.namePrefix), !stream.isDelayQueue
        else { return "Invalid queue name: do not start with $, KV_, OBJ_ or DELAYED_." }
        return conflictWithJobs.map { "Queue \(name) cannot have \($0)" }
    }

    private var conflictWithJobs: String? {
        if subjects.contains(where: { JobForm.isReserved($0.utf8) }) {
            return "subjects that start with `\(JobForm.subjectRoot)`. Choose other subjects."
        }
        if let conflict = stream.queue?.conflict { return conflict }
        if stream.allowsSchedules { return "the schedules of NATS. Use `wiber schedule add`." }
        if stream.retentionPolicy != .workQueue { return "any retention but work-queue." }
        if retention != Retention() || deleteAfterIdle != nil {
            return "a limit that deletes jobs. Use a quota, which refuses new jobs."
        }
        if allowsTimeToLive || timeToLiveDefault != nil || allowsRollup {
            return "TTLs or rollups, which delete jobs. Use `wiber job cancel`."
        }
        if dedupKey != .id || dedupWindow == 0 {
            return "any deduplication but that by ID, which also remembers how jobs have ended."
        }
        if stream.copying != Copying() || stream.isCounter {
            return
                "a mirror, sources, a transform, republishing or counters. Use a topic for those."
        }
        if stream.isSealed || stream.deniesDelete || stream.deniesPurge {
            return "sealed, deny_delete or deny_purge. Restrict cancels with permissions."
        }
        guard stream.consumerInactiveThreshold > 0 else { return nil }
        return "an inactive threshold, which would delete its consumer."
    }
}
