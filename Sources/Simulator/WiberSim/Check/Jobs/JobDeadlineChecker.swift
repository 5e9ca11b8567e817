import WiberBase

/// Checks that a job starts only before its deadline, and is dead soon after it
/// (docs/design/jobs.md#job-deadlines).
///
/// All times are true times in nanoseconds.
enum JobDeadlineChecker {
    static let check = "job deadlines"

    /// The time in which a leader that works gives an overdue job up.
    private static let latenessMax: UInt64 = 5_000_000_000
    /// Also allows for a delayed job whose move is a little late.
    private static let timeError = 3 * AttemptChecker.timeError

    /// Follows a job to its next message, which has the form `phase`.
    static func willStore(_ job: JobRecord, as phase: JobPhase, _ message: Message, _ world: World)
    {
        if job.phase == .dead {
            job.ownDeadline = nil
            job.firstDue = nil
        }
        if phase == .waiting, job.firstDue == nil {
            let stored = MachineClock.trueTime(of: message.time)
            job.firstDue = job.phase == .delayed ? min(stored, job.dueAt) : stored
        }
        guard NATSHeaders.text(of: "Wiber-Dead-Reason", in: message.body.headers) == "expired"
        else {
            return
        }
        world.statistics.features.jobs.expiries += 1
        job.require(job.mayBeOverdue(world), check, "expires early", world)
        let isWithWorker = job.phase.isRunning && job.delivery?.hasArrived == true
        job.require(!isWithWorker, check, "expires while it runs", world)
    }

    /// Checks a delivery that has reached a worker, and so was sent after its reservation.
    static func delivered(_ delivery: DeliveryRecord, _ world: World) {
        guard let deadline = delivery.jobDeadline else { return }
        delivery.job.require(
            delivery.reservedAt <= deadline + timeError,
            check,
            "starts after its deadline at \(deadline / 1_000_000) ms",
            world
        )
    }

    /// Checks the stored jobs of a queue whose leader has kept committing entries since a time.
    static func committed(_ jobs: [JobRecord], at time: UInt64, since: UInt64, _ world: World) {
        guard since + latenessMax < time else { return }
        let start = time - latenessMax
        guard !world.diskSpace.wasFull(before: start) else { return }
        for job in jobs where job.phase != .dead {
            guard let deadline = job.deadline, deadline < start else { continue }
            job.require(
                job.phases(since: start).contains { $0.isRunning || $0 == .absent },
                check,
                "outlives its deadline at \(deadline / 1_000_000) ms",
                world
            )
        }
    }
}

extension JobRecord {
    /// The time from which the job must not start, if there is one.
    var deadline: UInt64? {
        let general = firstDue.flatMap { start in queue.expireAfter.map { start + $0 } }
        return [ownDeadline, general].compactMap { $0 }.min()
    }

    /// Whether a leader may find that the deadline has passed.
    func mayBeOverdue(_ world: World) -> Bool {
        world.now + AttemptChecker.timeError >= deadline ?? .max
    }
}
