import Synchronization
import WiberClient

/// The handler of `wiber work`, which turns the outcomes of a ``JobTarget`` into answers.
final class TargetHandler: Sendable {
    private let target: any JobTarget
    private let stop: StopRequest
    private let log: WorkLog
    private let source: JobSource
    private let health = Mutex(TargetHealth())
    /// The cause that was last printed since the target has worked.
    private let lastCause = Mutex<String?>(nil)

    init(_ target: any JobTarget, source: JobSource, stop: StopRequest, log: WorkLog) {
        self.source = source
        self.target = target
        self.stop = stop
        self.log = log
    }

    /// Waits until the target may get a job, and returns how many it may get.
    func admit() async throws -> Int {
        while true {
            switch health.withLock({ $0.admit(at: .now) }) {
            case .all: return .max
            case .one: return 1
            // A job that is running can end the wait early.
            case .wait(let time): try await Task.sleep(until: min(time, .now + .milliseconds(250)))
            }
        }
    }

    func handle(_ job: RunningJob) async throws -> Payload? {
        let start = ContinuousClock.now
        switch await target.perform(job) {
        case .done(let output):
            noteHandled(job, startedAt: start)
            // An ordinary consumer stores no results.
            return source.consumer == nil ? Payload(output) : nil
        case .dead(let error):
            noteHandled(job, startedAt: start)
            throw JobError.giveUp(error)
        case .throttled(let wish, let error):
            let delay = health.withLock { $0.throttled(for: wish, at: .now) }
            noteOnce("are taken more slowly", because: error)
            throw later(delay, because: error)
        case .failed(let error):
            if job.interruption == nil { noteHandled(job, startedAt: start) }
            throw failure(error, of: job)
        case .signaled(let error):
            // A service manager signals all processes at once, so this one's signal may follow.
            await stop.wait(upTo: .seconds(1))
            throw failure(error, of: job)
        case .unreachable(let cause):
            throw await handBack(health.withLock { $0.unreachable(at: .now) }, because: cause)
        case .doubtful(let error):
            let release = health.withLock {
                $0.doubtful(job.sequence, releases: job.releases, at: .now)
            }
            guard let release else { throw failure(error, of: job) }
            throw await handBack(release, because: error)
        }
    }

    /// A failure during a shutdown uses no attempt, because the shutdown may be its cause.
    private func failure(_ error: String, of job: RunningJob) -> JobError {
        guard stop.isMade, job.interruption == nil else {
            // A consumer without a retry policy would deliver the message again at once.
            let delay = Duration.seconds(1 << min(job.attempt, 7)) / 2
            return .fail(error, retryAfter: job.hasRetryPolicy ? nil : delay)
        }
        log.note("A job has failed during the shutdown: \(WorkLog.summary(of: error))")
        return later(.zero, because: "The job has failed while its worker shut down.\n\(error)")
    }

    /// An ordinary consumer has no releases, and counts each delivery.
    private func later(_ delay: Duration, because error: String) -> JobError {
        source.consumer == nil ? .later(delay, obstacle: error) : .fail(error, retryAfter: delay)
    }

    private func handBack(_ release: TargetHealth.Release, because error: String) async -> JobError
    {
        noteOnce("cannot run, and are handed back", because: error)
        await stop.wait(upTo: release.pause)
        return later(release.delay, because: error)
    }

    private func noteOnce(_ effect: String, because error: String) {
        let cause = WorkLog.summary(of: error)
        let isNew = lastCause.withLock { last in
            defer { last = cause }
            return last != cause
        }
        if isNew { log.note("Jobs of \(source) \(effect): \(cause)") }
    }

    private func noteHandled(_ job: RunningJob, startedAt start: ContinuousClock.Instant) {
        guard health.withLock({ $0.handled(job.sequence, startedAt: start) }) else { return }
        lastCause.withLock { $0 = nil }
        log.note("Jobs of \(source) are running again.")
    }
}
