import WiberBase
import WiberJetStream

/// Checks the successful reply to one request about jobs (docs/invariants.md, "Job status",
/// "Canceled jobs").
struct JobReplyChecker {
    static let statusCheck = "job status"
    static let cancelCheck = "canceled jobs"

    /// The true time at which the request was sent, in nanoseconds.
    let start: UInt64

    /// An acknowledgement without a stored job shows that another tenant's ID has suppressed it.
    func published(_ job: JobRecord, _ world: World) {
        job.require(job.phase != .absent, JobChecker.check, "is acknowledged, not stored", world)
    }

    func reported(_ status: JobStatus, of job: JobRecord, _ world: World) {
        func require(_ condition: Bool, _ problem: @autoclosure () -> String) {
            job.require(condition, Self.statusCheck, problem(), world)
        }
        let state = status.state
        world.statistics.features.jobs.statuses += 1
        job.note("a request from \(start / 1_000_000) ms reports \(state)", world)
        require(job.mayReport(state, since: start, world), "was not \(state) during the request")
        require(
            status.id == job.id && ["", job.queue.subject(job.tenant)].contains(status.subject),
            "has the status of \(status.id) on \(status.subject)"
        )
        let attempts = status.attempts ?? 0
        require(attempts <= job.attemptsMax + 1, "has not had \(attempts) attempts")
        // A dead letter that a redrive has left behind can end differently from the job.
        guard state == .done || state == .canceled, !job.wasDead else { return }
        require(job.outcome ?? state == state, "has two outcomes")
        job.outcome = state
    }

    func canceled(_ job: JobRecord, _ status: JobStatus, _ world: World) {
        reported(status, of: job, world)
        switch status.state {
        case .done, .unknown: break
        case .delayed, .waiting, .running, .retrying, .dead:
            job.require(false, Self.cancelCheck, "is \(status.state) after its cancel", world)
        case .canceling, .canceled:
            stop(job, world)
            guard status.state == .canceled, status.attempts == 0, !job.wasDead else { return }
            job.isWithheld = true
            job.require(job.deliveryCount == 0, Self.cancelCheck, "has had an attempt", world)
        }
    }

    /// Checks the jobs that were stored when a purge of their key was sent.
    func purged(_ jobs: [JobRecord], _ world: World) {
        for job in jobs {
            job.note("the purge from \(start / 1_000_000) ms succeeds", world)
            stop(job, world)
        }
    }

    private func stop(_ job: JobRecord, _ world: World) {
        world.statistics.features.jobs.cancels += 1
        job.isStopped = true
        let mayBeCanceling = job.phase.part == .jobs && job.attemptsMax > 0
        job.require(!job.isStored || mayBeCanceling, Self.cancelCheck, "is not removed", world)
    }

    /// Checks the first page of a list, which may have only the given `jobs`.
    func listed(_ page: JobPage, as state: JobState, among jobs: [JobRecord], _ world: World) {
        for status in page.jobs {
            guard let job = jobs.last(where: { $0.id == status.id }) else {
                return world.checker.require(false, Self.statusCheck, "a list has \(status)")
            }
            // A list reads one topic, which may still have a job that has moved on.
            if !job.leftovers.values.contains(where: { $0 >= start }) {
                reported(status, of: job, world)
            }
        }
        guard page.next == 0, state == .delayed || state == .dead else { return }
        let phase: JobPhase = state == .dead ? .dead : .delayed
        for job in jobs where job.phase == phase && job.phases(since: start) == [phase] {
            // A list omits a job whose move has begun, and is not committed yet.
            let isDue = job.has(.retry) || job.notBefore <= world.now + AttemptChecker.timeError
            if phase == .delayed, isDue { continue }
            job.require(
                job.mayBeWithdrawn || page.jobs.contains { $0.id == job.id },
                Self.statusCheck,
                "is missing from the list that was requested at \(start / 1_000_000) ms",
                world
            )
        }
    }
}
