/// Tells an outage of a worker's target from a job that the target cannot handle.
///
/// A proxy answers 502 both while its application restarts, and if a job makes the application
/// crash. Such a failure uses an attempt only if the target has handled another job since this job
/// first failed in that way. An outage therefore costs no attempts, and a harmful job still dies.
struct OutageDetector {
    /// The sequence of a job.
    typealias JobSequence = UInt64

    /// The way to hand a job back.
    struct Release: Equatable {
        /// The time for which the worker keeps the job first, so that it does not race through
        /// the queue.
        var pause: Duration
        /// The time for which the queue then keeps the job, so that other jobs get a turn.
        var delay = Duration.zero
    }

    private static let suspectsMax = 4_096

    private var outageStart: ContinuousClock.Instant?
    /// The latest start of a job that the target has handled.
    private var lastHandled: ContinuousClock.Instant?
    /// The time of each job's first doubtful failure.
    private var suspects: [JobSequence: ContinuousClock.Instant] = [:]

    /// Records that the target has handled a job, and returns whether that ends an outage.
    mutating func handled(_ job: JobSequence, startedAt start: ContinuousClock.Instant) -> Bool {
        suspects[job] = nil
        lastHandled = max(start, lastHandled ?? start)
        // An application that is shutting down still finishes the requests that it has begun.
        guard let began = outageStart, began < start else { return false }
        outageStart = nil
        return true
    }

    /// Records that a job has not reached the target.
    mutating func unreachable(at now: ContinuousClock.Instant) -> Release {
        let began = outageStart ?? now
        outageStart = began
        return Release(pause: min(max(now - began, .milliseconds(250)), .seconds(5)))
    }

    /// Records a doubtful failure, and returns `nil` if it is the job's own.
    mutating func doubtful(_ job: JobSequence, at now: ContinuousClock.Instant) -> Release? {
        if suspects[job] == nil, suspects.count == Self.suspectsMax,
            let oldest = suspects.min(by: { $0.1 < $1.1 })
        {
            suspects[oldest.key] = nil
        }
        let first = suspects[job] ?? now
        suspects[job] = first
        if let lastHandled, first < lastHandled { return nil }
        outageStart = outageStart ?? now
        // Only a job that has not been tried can show that the target works, so it must get a turn.
        let delay = min(max((now - first) / 2, .seconds(2)), .seconds(3_600))
        return Release(pause: .milliseconds(250), delay: delay)
    }
}
