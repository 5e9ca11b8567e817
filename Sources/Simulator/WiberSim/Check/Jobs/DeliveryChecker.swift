import WiberBase
import WiberConsumer

/// Follows each delivery of a queue from its reservation to its end
/// (docs/design/jobs.md#job-retries, docs/design/jobs.md#job-leases,
/// docs/design/jobs.md#answers-to-jobs).
///
/// A check of the log is repeated when a delivery arrives late, or an answer turns out to be stale.
/// All times are true times in nanoseconds.
final class DeliveryChecker {
    let leases = JobLeaseChecker()
    /// The reserved deliveries of each sequence, by their count.
    private var records: [UInt64: [UInt64: DeliveryRecord]] = [:]

    subscript(delivery: Delivery) -> DeliveryRecord? {
        records[delivery.sequence.rawValue]?[delivery.count]
    }

    // MARK: The log

    /// Checks the deliveries of a job that has its new phase, and returns whether one has started.
    func follow(_ job: JobRecord, to logged: LoggedJob, _ world: World) -> Bool {
        if logged.deliveries < job.delivery?.count ?? 0 { undoReservation(of: job, world) }
        let isNew = logged.deliveries > job.delivery?.count ?? 0
        if let current = job.delivery {
            followEnd(of: current, to: logged, isReplaced: isNew, world)
        }
        if isNew {
            let delivery = DeliveryRecord(of: job, count: logged.deliveries, at: world.now)
            records[job.sequence, default: [:]][logged.deliveries] = delivery
            job.deliveries.append(delivery)
            job.note("is reserved for delivery \(logged.deliveries)", world)
        }
        guard let current = job.delivery, current.isRunning else { return false }
        current.endedAt = nil
        if let lease = logged.reservedLease {
            leases.reserved(current, lease: lease, world)
        } else if current.countedAt == nil {
            current.countedAt = world.now
        }
        let deadline = logged.deadline.rawValue
        if deadline != current.deadline.value { current.deadline = (deadline, world.now) }
        return isNew
    }

    /// Forgets the last delivery, which must never reach a worker.
    func undoReservation(of job: JobRecord, _ world: World) {
        guard let undone = job.deliveries.popLast() else { return }
        records[undone.sequence]?[undone.count] = nil
        job.delivery?.followedAt = nil
        job.note("loses the reservation of delivery \(undone.count)", world)
        job.require(!undone.hasArrived, AnswerChecker.check, "forgets a delivery", world)
    }

    private func followEnd(
        of delivery: DeliveryRecord,
        to logged: LoggedJob,
        isReplaced: Bool,
        _ world: World
    ) {
        let job = delivery.job
        let releases = logged.releases
        let earlier = delivery.count - delivery.attempt
        let isCounted = releases == earlier + 1 || releases == earlier && !delivery.isReleased
        job.require(isCounted, AnswerChecker.check, "counts \(releases) releases", world)
        if releases > earlier, !delivery.isReleased {
            delivery.isReleased = true
            world.statistics.features.jobs.releases += 1
            job.note("is released from delivery \(delivery.count)", world)
        }
        if logged.isTerminated { delivery.isTerminated = true }
        if isReplaced { delivery.followedAt = world.now }
        guard isReplaced || !job.phase.isRunning else { return }
        if !delivery.hasEnded { leases.checkEnd(of: delivery, at: world.now, world) }
        delivery.hasEnded = true
        if delivery.endedAt == nil { delivery.endedAt = world.now }
        check(delivery, world)
    }

    /// Checks the end of a delivery against all that its worker has done.
    func check(_ delivery: DeliveryRecord, _ world: World) {
        let job = delivery.job
        let hasCauses =
            (!delivery.isReleased || delivery.mayBeReturned || delivery.mayHaveApplied(.release))
            && (!delivery.isTerminated || delivery.mayHaveApplied(.terminate))
            && job.succeededAt.map(job.mayHaveSucceeded) != false
        let problem = "changes without an applied answer to delivery \(delivery.count)"
        job.require(hasCauses, AnswerChecker.check, problem, world)
        guard let next = delivery.followedAt else { return }
        leases.checkEnd(of: delivery, at: next, world)
        let due = min(delivery.earliestEnd(withDelay: true), job.rescheduledFor)
        job.require(
            job.has(.retry) || next + AttemptChecker.timeError >= due,
            AttemptChecker.retryCheck,
            "is retried before \(due / 1_000_000) ms",
            world
        )
    }

    // MARK: Workers

    /// Checks a delivery that has arrived for a request that was sent at `sentAt`.
    func arrived(
        _ delivery: DeliveryRecord,
        as message: NATSSession.Message,
        for pull: JobPull,
        sentAt: UInt64,
        _ world: World
    ) {
        let job = delivery.job
        // A repeated pull gets a delivery again, unless an answer has touched it.
        let isAllowed =
            !delivery.hasArrived
            || delivery.pull === pull
                && !delivery.requests.contains {
                    $0.answer == nil
                        ? $0.sentAt == sentAt
                        : $0.outcome == .applied && $0.repliedAt ?? .max <= sentAt
                }
        job.require(isAllowed, JobLeaseChecker.check, "has one delivery twice", world)
        let attempt = message.header("Wiber-Attempt").flatMap { UInt64($0) } ?? delivery.count
        let problem = "calls delivery \(delivery.count) its attempt \(attempt)"
        job.require(attempt == delivery.attempt, AnswerChecker.check, problem, world)
        if delivery.hasArrived { world.statistics.features.jobs.repeats += 1 }
        delivery.pull = pull
        let request = delivery.add(nil, sentAt: sentAt)
        request.repliedAt = world.now
        request.outcome = .applied
        check(delivery, world)
    }
}
