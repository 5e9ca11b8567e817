import WiberBase
import WiberConsumer

/// Checks when the attempts of a queue's jobs start (docs/design/jobs.md#job-retries,
/// docs/design/jobs.md#paused-and-limited-keys).
///
/// A queue logs each attempt before it sends it. The rules are therefore checked on the log, and a
/// delivery needs only its own reservation, however late it arrives. All times are true times in
/// nanoseconds.
final class AttemptChecker {
    static let retryCheck = "job retries"
    static let keyCheck = "paused and limited keys"
    /// Allows for the clocks of two leaders, and for the rounding of logged deadlines.
    static let timeError: UInt64 = 100_000_000

    let deliveries = DeliveryChecker()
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
    func advance(
        _ job: JobRecord,
        to logged: LoggedJob,
        among queued: [JobRecord],
        _ world: World
    ) {
        let old = job.phase
        let phase = logged.phase
        if phase != old { job.enter(phase, world) }
        if deliveries.follow(job, to: logged, world) { checkStart(of: job, among: queued, world) }
        guard phase != old else { return }
        if phase.isRunning, let delivery = job.delivery, delivery.hasEnded {
            let isAsked = delivery.mayHaveApplied(.setLease)
            job.require(isAsked, JobLeaseChecker.check, "gets its lease back", world)
        }
        if phase == .dying {
            let hasCause = job.mayDie(in: old) || job.mayBeOverdue(world)
            job.require(hasCause, Self.retryCheck, "dies with attempts left", world)
        }
        guard case .retrying(let count, let due) = phase, !job.mayBeWithdrawn else { return }
        let hasNext = count < PlannedQueue.attemptsMax || logged.diesLate
        job.require(hasNext, Self.retryCheck, "waits after its last attempt", world)
        let asked = job.has(.reschedule) ? PlannedQueue.delayMax : 0
        let delayMax = max(asked, job.delivery?.delayMax ?? 0)
        let latest = world.now + Self.timeError + delayMax
        job.require(due <= latest, Self.retryCheck, "has too long a delay", world)
    }

    private func checkStart(of job: JobRecord, among queued: [JobRecord], _ world: World) {
        let count = job.phase.attempts
        job.require(!job.isStopped, JobReplyChecker.cancelCheck, "starts after its cancel", world)
        job.require(!paused.contains(job.tenant), Self.keyCheck, "starts in a pause", world)
        job.require(count <= PlannedQueue.attemptsMax, Self.retryCheck, "starts too often", world)
        if count > 1 { world.statistics.features.jobs.retries += 1 }
        if job.queue == .ordered {
            let earlier = queued.first {
                $0.tenant == job.tenant && $0.sequence < job.sequence && $0.phase != .dying
                    && !$0.mayBeWithdrawn
            }
            if let earlier {
                job.require(false, "key order", "overtakes another. \(earlier.history)", world)
            }
        }
    }

    /// Checks the number of running jobs of each key, in a complete state.
    ///
    /// A revived lease does not count, because its job had given up its place.
    func checkLimits(of queued: [JobRecord], _ world: World) {
        let running = queued.filter { $0.phase.isRunning && $0.delivery?.hasEnded != true }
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

    /// Checks a delivery that has reached a worker.
    ///
    /// `start` is the time of its pull request, or `nil` if that says nothing about the rate.
    func delivered(_ delivery: DeliveryRecord, pulledAt start: UInt64?, _ world: World) {
        let job = delivery.job
        job.deliveryCount += 1
        world.statistics.deliveries += 1
        JobDeadlineChecker.delivered(delivery, world)
        let mayArrive = !job.isWithheld || delivery.pull?.isRepeated == true
        job.require(mayArrive, JobReplyChecker.cancelCheck, "reaches a worker", world)
        if let start, job.queue.hasKey, job.tenant == PlannedQueue.limitedTenant {
            rates.check(key: SubjectSet(), start: start, world)
        }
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
