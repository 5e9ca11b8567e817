import WiberBase
import WiberJetStream

/// Checks the successful reply to one request about jobs (docs/design/jobs.md#job-status,
/// docs/design/jobs.md#canceled-jobs).
struct JobReplyChecker {
    static let statusCheck = "job status"
    static let countCheck = "job counts"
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
        require(status.releases <= job.deliveries.count, "has not had \(status.releases) releases")
        // The late success of a dead job has no result if another job has had its ID since.
        let mayBeDropped = job.has(.erase) || job.mayLackOutcome || job.isShared && job.wasDead
        if let problem = job.results.problem(in: status, mayBeDropped: mayBeDropped) {
            job.require(false, ResultChecker.check, problem, world)
        }
        guard state == .done || state == .canceled else { return }
        require(job.outcome ?? state == state, "has two outcomes")
        job.outcome = state
    }

    func canceled(_ job: JobRecord, _ status: JobStatus, _ world: World) {
        reported(status, of: job, world)
        switch status.state {
        case .done, .unknown: break
        case .blocked, .delayed, .waiting, .running, .retrying, .dead:
            job.require(false, Self.cancelCheck, "is \(status.state) after its cancel", world)
        case .canceling, .canceled:
            stop(job, world)
            guard status.state == .canceled, status.attempts == 0, !job.wasDead, !job.has(.release)
            else { return }
            job.isWithheld = true
            job.require(job.deliveryCount == 0, Self.cancelCheck, "has had an attempt", world)
        }
    }

    func erased(_ job: JobRecord, _ status: JobStatus, _ world: World) {
        canceled(job, status, world)
        let isClean = status.state != .canceling && status.lastError.isEmpty
        job.require(isClean, Self.cancelCheck, "is \(status) after its erasure", world)
    }

    /// Checks the response to `JOB.GET`, which is `nil` if the queue has found no job.
    func got(_ message: (subject: String?, payload: [UInt8]?)?, for job: JobRecord, _ world: World)
    {
        let isStored = job.phases(since: start).map { $0 != .absent && $0 != .ended }
        let isRight =
            message.map {
                $0 == (job.queue.subject(job.tenant), job.payload) && isStored.contains(true)
            }
            ?? isStored.contains(false)
        let problem = "has the message \(String(describing: message)) at \(start / 1_000_000) ms"
        job.require(isRight, Self.statusCheck, problem, world)
    }

    /// Checks the jobs that were stored when a purge or a cancel of all of them was sent.
    func stopped(_ jobs: [JobRecord], _ world: World) {
        for job in jobs {
            job.note("the request for all jobs from \(start / 1_000_000) ms succeeds", world)
            stop(job, world)
        }
    }

    /// Checks that a cancel or a retry of all jobs in a form has skipped none.
    func changed(_ jobs: [JobRecord], in phase: JobPhase, _ world: World) {
        // A dead job stays dead while another job has its ID.
        for job in jobs where !job.isShared || phase != .dead {
            let problem = "is skipped by the request for all jobs from \(start / 1_000_000) ms"
            job.require(job.phases(since: start) != [phase], Self.cancelCheck, problem, world)
        }
    }

    private func stop(_ job: JobRecord, _ world: World) {
        world.statistics.features.jobs.cancels += 1
        job.isStopped = true
        let mayBeCanceling = job.phase.isReady && job.attemptsMax > 0
        job.require(!job.isStored || mayBeCanceling, Self.cancelCheck, "is not removed", world)
    }

    /// Checks that the counts of a queue add up to the jobs that it has stored at some time.
    func counted(_ counts: JobCounts, of jobs: [JobRecord], _ world: World) {
        let stored = jobs.map { $0.phases(since: start).map { $0 != .absent && $0 != .ended } }
        let least = stored.count { !$0.contains(false) }
        let most = stored.count { $0.contains(true) }
        let sum = counts.delayed + counts.waiting + counts.running + counts.retrying + counts.dead
        world.checker.require(
            (least...most).contains(Int(sum)),
            Self.countCheck,
            "the request from \(start / 1_000_000) ms counts \(counts) of \(least) to \(most) jobs"
        )
    }

    /// Checks the first page of a list, which may have only the given `jobs`.
    func listed(_ page: JobPage, as state: JobState, among jobs: [JobRecord], _ world: World) {
        for status in page.jobs {
            guard let job = jobs.last(where: { $0.id == status.id }) else {
                return world.checker.require(false, Self.statusCheck, "a list has \(status)")
            }
            reported(status, of: job, world)
        }
        guard page.next == 0, state == .delayed || state == .dead else { return }
        let phase: JobPhase = state == .dead ? .dead : .delayed
        for job in jobs where job.phase == phase && job.phases(since: start) == [phase] {
            job.require(
                page.jobs.contains { $0.id == job.id },
                Self.statusCheck,
                "is missing from the list that was requested at \(start / 1_000_000) ms",
                world
            )
        }
    }
}
