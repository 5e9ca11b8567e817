import WiberBase

/// Measures the attempts that a queue's leader has started, from the delivery to the answer.
///
/// The deadline of a lease tells its start, so only a job whose lease was renewed needs memory.
struct RunTimes {
    private(set) var durations = DurationCounts()
    /// The starts of the renewed deliveries by raw sequence, including some that have ended.
    private var starts: [UInt64: (delivery: UInt32, time: Instant)] = [:]

    var memoryBytes: Int { starts.count * 48 }

    /// Notes the effect that an answer to the current delivery of a job is about to have.
    ///
    /// - Returns: The time since the delivery in nanoseconds, or 0 if it is unknown.
    mutating func note(
        _ effect: JobMachine.Effect,
        on job: OpenMessage,
        _ queue: borrowing Dispatcher,
        at now: Instant
    ) -> UInt64 {
        // Only the leader that has delivered a job knows its timestamp.
        guard job.isLeased, job.time > .zero else { return 0 }
        let elapsed = min(now.nanoseconds, queue.redelivery.policy.elapsed(of: job, at: now))
        var start = Instant(nanoseconds: now.nanoseconds - elapsed)
        if !starts.isEmpty, let known = starts.removeValue(forKey: job.sequence.rawValue),
            known.delivery == job.deliveries
        {
            start = known.time
        }
        switch effect {
        case .finish, .fail, .terminate:
            durations.add(microseconds: now.since(start).nanoseconds / 1_000)
        case .renew, .keep, .expireLater:
            starts[job.sequence.rawValue] = (job.deliveries, start)
            prune(queue.tracker.progress.open)
        case .cancel, .timeOut, .release, .expire: break
        }
        return now.since(start).nanoseconds
    }

    private mutating func prune(_ open: OpenMessages) {
        guard starts.count > 2 * open.count + 64 else { return }
        starts = starts.filter { open.position(of: Sequence($0.key)) != nil }
    }
}
