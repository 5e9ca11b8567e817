import Synchronization
import WiberClient

/// The handler of `wiber work`, which turns the outcomes of a ``JobTarget`` into answers.
final class TargetHandler: Sendable {
    private let target: any JobTarget
    private let stop: StopRequest
    private let log: WorkLog
    private let outages = Mutex(OutageDetector())
    /// The cause of the present outage that was last printed.
    private let lastCause = Mutex<String?>(nil)

    init(_ target: any JobTarget, stop: StopRequest, log: WorkLog) {
        self.target = target
        self.stop = stop
        self.log = log
    }

    func handle(_ job: RunningJob) async throws -> Payload? {
        let start = ContinuousClock.now
        switch await target.perform(job) {
        case .done(let output):
            noteHandled(job, startedAt: start)
            return Payload(output)
        case .dead(let error):
            noteHandled(job, startedAt: start)
            throw JobError.giveUp(error)
        case .later(let delay):
            throw JobError.later(delay)
        case .failed(let error):
            if job.interruption == nil { noteHandled(job, startedAt: start) }
            throw failure(error, of: job)
        case .signaled(let error):
            // A service manager signals all processes at once, so this one's signal may follow.
            await stop.wait(upTo: .seconds(1))
            throw failure(error, of: job)
        case .unreachable(let cause):
            throw await handBack(outages.withLock { $0.unreachable(at: .now) }, because: cause)
        case .doubtful(let error):
            guard let release = outages.withLock({ $0.doubtful(job.sequence, at: .now) }) else {
                throw failure(error, of: job)
            }
            throw await handBack(release, because: error)
        }
    }

    /// A failure during a shutdown uses no attempt, because the shutdown may be its cause.
    private func failure(_ error: String, of job: RunningJob) -> JobError {
        guard stop.isMade, job.interruption == nil else { return .fail(error) }
        log.note("A job has failed during the shutdown: \(WorkLog.summary(of: error))")
        return .later(.zero)
    }

    private func handBack(
        _ release: OutageDetector.Release,
        because error: String
    ) async
        -> JobError
    {
        let cause = WorkLog.summary(of: error)
        let isNew = lastCause.withLock { last in
            defer { last = cause }
            return last != cause
        }
        if isNew { log.note("Jobs cannot run, and are handed back with no attempt lost: \(cause)") }
        await stop.wait(upTo: release.pause)
        return .later(release.delay, obstacle: error)
    }

    private func noteHandled(_ job: RunningJob, startedAt start: ContinuousClock.Instant) {
        guard outages.withLock({ $0.handled(job.sequence, startedAt: start) }) else { return }
        lastCause.withLock { $0 = nil }
        log.note("Jobs are running again.")
    }
}
