public import WiberBase

/// The operations on the list of a queue's workers, which other consumers lack
/// (docs/design/jobs.md#known-workers).
public enum QueueWorkers {
    /// The number of open jobs up to which every survey visits them.
    static let fewJobsMax = 256

    /// Notes a request from the worker with this encoded ``WorkerIdentity``.
    ///
    /// - Returns: The worker's ID, or 0 if the leader does not list it.
    public static func noteRequest(
        from encoded: UnsafeRawBufferPointer,
        _ queue: inout Dispatcher,
        _ host: any DispatchHost
    ) -> UInt64 {
        guard let roster = queue.jobs?.workers else { return 0 }
        if let id = roster.noteKnown(encoded, at: host.now) { return id }
        if roster.needsPruning(at: host.now) { _ = survey(&queue, host) }
        return roster.add(encoded, host)
    }

    /// Notes that the connection of the worker with this encoded ``WorkerIdentity`` has closed.
    public static func noteDeparture(
        of encoded: UnsafeRawBufferPointer,
        _ queue: borrowing Dispatcher,
        at now: Instant
    ) {
        guard let id = WorkerIdentity.id(in: encoded) else { return }
        queue.jobs?.workers.noteDeparture(of: id, at: now)
    }

    /// Returns whether the pull of any worker waits for jobs.
    public static func areWaiting(_ queue: borrowing Dispatcher) -> Bool { !queue.pulls.isEmpty }

    /// Notes that a node may no longer report the departure of its workers.
    public static func lose(_ node: NodeID, _ queue: borrowing Dispatcher) {
        queue.jobs?.workers.lose(node)
    }

    /// Describes the workers, and forgets those that have left.
    ///
    /// This visits each worker, waiting pull and open job. Without `listsJobs`, it visits a large
    /// number of jobs only every ten seconds, and so can notice the end of a lease that much later.
    public static func survey(
        _ queue: inout Dispatcher,
        _ host: any DispatchHost,
        listsJobs: Bool = true
    ) -> WorkerSurvey {
        guard let roster = queue.jobs?.workers else { return WorkerSurvey() }
        let openCount = queue.progress.open.count
        let recounts = listsJobs || openCount <= fewJobsMax || roster.needsPruning(at: host.now)
        queue.pulls.add(steps: roster.count + (queue.pulls.count + (recounts ? openCount : 0)) / 4)
        var survey = roster.survey(queue.progress.open, queue.pulls, recounts: recounts, host)
        let retries =
            queue.redelivery.dueCount + queue.dueRetryCount
            + (queue.keys?.scheduler.retryCount ?? 0)
        if retries == 0, queue.pendingCount(host) == 0 { survey.trouble = nil }
        survey.blockedSince = roster.outageStart(queue.progress, host)
        return survey
    }
}
