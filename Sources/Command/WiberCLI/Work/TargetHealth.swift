/// The health of a worker's target, which decides the worker's pace, and whose fault a failure is.
///
/// A proxy answers 502 both while its application restarts, and if a job makes the application
/// crash. Such a *doubtful* failure uses an attempt only if the target has handled another job since
/// this job first failed in that way, or if the job has been handed back too often. A short outage
/// therefore costs no attempts, and a harmful job still dies.
struct TargetHealth {
    /// The sequence of a job.
    typealias JobSequence = UInt64
    typealias Instant = ContinuousClock.Instant

    /// Only a job that has started after `since` can end a state, because an application that is
    /// shutting down still finishes the requests that it has begun.
    enum State: Equatable {
        case working
        /// The worker takes one job at `next`, and has its full pace again at `end`.
        case slowedDown(since: Instant, next: Instant, end: Instant)
        /// `suspects` is the number of jobs that have had their first doubtful failure since then.
        case down(since: Instant, suspects: Int)
    }

    /// The number of jobs that the worker may take.
    enum Admission: Equatable {
        case all
        case one
        case wait(until: Instant)
    }

    /// The way to hand a job back.
    struct Release: Equatable {
        /// The time for which the worker keeps the job first, so that it does not race through
        /// the queue.
        var pause: Duration
        /// The time for which the queue then keeps the job, so that other jobs get a turn.
        var delay = Duration.zero
    }

    /// The number of releases after which a doubtful failure uses an attempt.
    static let releasesMax: UInt64 = 5
    /// The same number while so many jobs fail that an outage is likely.
    static let releasesInOutageMax: UInt64 = 15
    private static let suspectsInOutageMin = 3
    private static let suspectsMax = 4_096
    private static let pauseMax = Duration.seconds(30)

    private(set) var state = State.working
    /// The latest start of a job that the target has handled.
    private var lastHandled: Instant?
    /// The time of each job's first doubtful failure.
    private var suspects: [JobSequence: Instant] = [:]

    /// Records that the target has handled a job, and returns whether it has thereby recovered.
    mutating func handled(_ job: JobSequence, startedAt start: Instant) -> Bool {
        suspects[job] = nil
        lastHandled = max(start, lastHandled ?? start)
        switch state {
        case .working: return false
        case .slowedDown(let since, _, _), .down(let since, _):
            if since < start { state = .working }
            return since < start
        }
    }

    /// Records that the target wants no job for `delay`, and returns the refused job's delay.
    ///
    /// The worker still tries single jobs, because the limit may be that of one tenant.
    mutating func throttled(for delay: Duration, at now: Instant) -> Duration {
        var (since, end) = (now, now + delay)
        if case .slowedDown(let earlierSince, let next, let earlierEnd) = state,
            now < next + Self.pauseMax
        {
            (since, end) = (earlierSince, max(end, earlierEnd))
        }
        state = .slowedDown(since: since, next: now + Self.pause(after: now - since), end: end)
        return max(delay, Self.delay(after: now - since))
    }

    /// Decides on the next pull, and counts a single job as taken.
    mutating func admit(at now: Instant) -> Admission {
        guard case .slowedDown(let since, let next, let end) = state, now < end else { return .all }
        guard next <= now else { return .wait(until: min(next, end)) }
        state = .slowedDown(since: since, next: now + Self.pause(after: now - since), end: end)
        return .one
    }

    /// Records that a job has not reached the target.
    mutating func unreachable(at now: Instant) -> Release {
        let outage = goDown(at: now, newSuspects: 0)
        return Release(pause: min(max(now - outage.since, .milliseconds(250)), .seconds(5)))
    }

    /// Records a doubtful failure of a job with so many `releases`; `nil` if it uses an attempt.
    mutating func doubtful(_ job: JobSequence, releases: UInt64, at now: Instant) -> Release? {
        let isNew = suspects[job] == nil
        if isNew, suspects.count == Self.suspectsMax,
            let oldest = suspects.min(by: { $0.1 < $1.1 })
        {
            suspects[oldest.key] = nil
        }
        let first = suspects[job] ?? now
        suspects[job] = first
        if let lastHandled, first < lastHandled { return nil }
        let outage = goDown(at: now, newSuspects: isNew ? 1 : 0)
        let isOutage = outage.suspects >= Self.suspectsInOutageMin
        let limit = isOutage ? Self.releasesInOutageMax : Self.releasesMax
        // The earlier releases of a new suspect may have had any cause, such as shutdowns.
        guard isNew || releases < limit else { return nil }
        let delay = max(Self.delay(after: now - first), .seconds(2))
        return Release(pause: .milliseconds(250), delay: delay)
    }

    private mutating func goDown(
        at now: Instant,
        newSuspects: Int
    ) -> (since: Instant, suspects: Int) {
        var outage = (since: now, suspects: newSuspects)
        if case .down(let since, let suspects) = state { outage = (since, suspects + newSuspects) }
        state = .down(since: outage.since, suspects: outage.suspects)
        return outage
    }

    /// Only a job that has not been tried can show that the target works, so it must get a turn.
    private static func delay(after time: Duration) -> Duration { min(time / 2, .seconds(3_600)) }

    /// Doubles with each job that is refused.
    private static func pause(after time: Duration) -> Duration {
        min(max(time, .seconds(1)), pauseMax)
    }
}
