import WiberBase
import WiberConsumer

/// Checks when the attempts of a queue's jobs start (docs/invariants.md, "Job retries", "Paused and
/// limited keys").
///
/// A queue logs each attempt before it sends it. The rules are therefore checked on the log, and a
/// delivery needs only its own reservation, however late it arrives. All times are true times in
/// nanoseconds.
final class AttemptChecker {
    static let retryCheck = "job retries"
    static let keyCheck = "paused and limited keys"
    /// Allows for the clocks of two leaders, and for the rounding of logged deadlines.
    static let timeError: UInt64 = 100_000_000

    private struct Attempt {
        let job: JobRecord
        /// The earliest time for the next attempt.
        var nextFrom: UInt64
        /// The longest delay that may follow.
        var delayMax: UInt64
        var isDelivered = false
    }

    /// The reserved attempts of each sequence, by their count.
    private var attempts: [UInt64: [UInt64: Attempt]] = [:]
    /// The tenants that are certainly paused.
    private var paused: Set<String> = []
    /// The number of requests to resume each tenant, and of those that have succeeded.
    private var resumes: [String: (sent: Int, confirmed: Int)] = [:]
    private let rates: RateChecker

    init() {
        var settings = ConsumerConfiguration()
        settings.name = ByteString("the key \(PlannedQueue.limitedTenant)")
        settings.metadata[Scheduling.rateKey] = ByteString(PlannedQueue.ownRate)
        rates = RateChecker(PlannedConsumer(settings, topic: "a job queue"))
    }

    // MARK: The log

    func beginTerm(at now: UInt64) { rates.beginTerm(at: now) }

    /// Checks the change that a state entry makes to one of the `queued` jobs.
    func advance(_ job: JobRecord, to phase: JobPhase, among queued: [JobRecord], _ world: World) {
        let old = job.phase
        job.enter(phase, world)
        if phase.attempts > old.attempts { checkStart(of: job, among: queued, world) }
        if phase == .dying {
            job.require(job.mayDie(in: old), Self.retryCheck, "dies with attempts left", world)
        }
        guard case .retrying(let count, let due) = phase, !job.mayBeWithdrawn else { return }
        let hasNext = count < PlannedQueue.attemptsMax
        job.require(hasNext, Self.retryCheck, "waits after its last attempt", world)
        let asked = job.has(.reschedule) ? PlannedQueue.delayMax : 0
        let delayMax = max(asked, attempts[job.sequence]?[count]?.delayMax ?? 0)
        let latest = world.now + Self.timeError + delayMax
        job.require(due <= latest, Self.retryCheck, "has too long a delay", world)
    }

    private func checkStart(of job: JobRecord, among queued: [JobRecord], _ world: World) {
        let count = job.phase.attempts
        job.require(!job.isStopped, JobReplyChecker.cancelCheck, "starts after its cancel", world)
        job.require(!paused.contains(job.tenant), Self.keyCheck, "starts in a pause", world)
        job.require(count <= PlannedQueue.attemptsMax, Self.retryCheck, "starts too often", world)
        if let last = attempts[job.sequence]?[count - 1], !job.has(.retry) {
            world.statistics.features.jobs.retries += 1
            job.require(
                job.mayStart(waitingFor: last.nextFrom, world),
                Self.retryCheck,
                "is retried before \(last.nextFrom / 1_000_000) ms",
                world
            )
        }
        if job.queue == .ordered {
            let earlier = queued.first {
                $0.tenant == job.tenant && $0.sequence < job.sequence && $0.phase != .dying
                    && !$0.mayBeWithdrawn
            }
            if let earlier {
                job.require(false, "key order", "overtakes another. \(earlier.history)", world)
            }
        }
        guard attempts[job.sequence]?[count] == nil else { return }
        let delays = PlannedQueue.delays(afterAttempt: count)
        attempts[job.sequence, default: [:]][count] = Attempt(
            job: job,
            nextFrom: world.now + PlannedQueue.ackWait + delays.lowerBound,
            delayMax: delays.upperBound
        )
    }

    /// Checks the number of running jobs of each key, in a complete state.
    func checkLimits(of queued: [JobRecord], _ world: World) {
        let running = queued.filter(\.phase.isRunning)
        for job in running {
            let own = running.filter { $0.tenant == job.tenant }
            job.require(
                own.count <= job.queue.runningMax(of: job.tenant),
                Self.keyCheck,
                "is among too many running jobs of one key: \(own.map(\.id))",
                world
            )
        }
    }

    // MARK: Workers

    /// Checks a delivery, and returns its job if the log has reserved it.
    ///
    /// `start` is the time of its pull request, or `nil` if a deposed leader may have answered that.
    func delivered(_ delivery: Delivery, pulledAt start: UInt64?, _ world: World) -> JobRecord? {
        let sequence = delivery.sequence.rawValue
        guard let attempt = attempts[sequence]?[delivery.count] else { return nil }
        let job = attempt.job
        attempts[sequence]?[delivery.count]?.isDelivered = true
        job.deliveryCount += 1
        world.statistics.deliveries += 1
        job.note("a worker gets attempt \(delivery.count) of sequence \(sequence)", world)
        job.require(!attempt.isDelivered, Self.retryCheck, "has one attempt twice", world)
        job.require(!job.isWithheld, JobReplyChecker.cancelCheck, "reaches a worker", world)
        if let start, job.queue.hasKey, job.tenant == PlannedQueue.limitedTenant {
            rates.check(key: SubjectSet(), start: start, world)
        }
        return job
    }

    /// Notes a nak that a worker is about to send, with its own delay or without.
    func willFail(_ delivery: Delivery, delay: UInt64?, _ world: World) {
        guard var attempt = attempts[delivery.sequence.rawValue]?[delivery.count] else { return }
        let least = delay ?? PlannedQueue.delays(afterAttempt: delivery.count).lowerBound
        attempt.nextFrom = min(attempt.nextFrom, world.now + least)
        attempt.delayMax = max(attempt.delayMax, least)
        attempts[delivery.sequence.rawValue]?[delivery.count] = attempt
        attempt.job.note("a worker fails \(delivery.count) for \(least / 1_000_000) ms", world)
    }

    // MARK: Pauses

    /// Notes a request to pause or resume a tenant, and returns the action for its success.
    ///
    /// A pause is certain only if no request to resume can take effect after it.
    func willSet(_ tenant: String, isPaused: Bool) -> () -> Void {
        guard isPaused else {
            paused.remove(tenant)
            resumes[tenant, default: (0, 0)].sent += 1
            return { [self] in resumes[tenant]?.confirmed += 1 }
        }
        let confirmed = resumes[tenant]?.confirmed ?? 0
        return { [self] in
            if resumes[tenant]?.sent ?? 0 == confirmed { paused.insert(tenant) }
        }
    }
}
