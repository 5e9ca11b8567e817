public import WiberBase

/// The first attempts that a queue's leader has started, and the time for which they had waited.
public struct JobStarts: Sendable {
    /// The time for which ``longestWait(at:)`` remembers a job at least, in nanoseconds.
    private static let period: UInt64 = 2_000_000_000

    /// The waits of the jobs since they became due.
    public private(set) var waits = DurationCounts()
    /// The number of the period with the last start.
    private var lastPeriod: UInt64 = 0
    /// The longest waits in that period and in the one before it.
    private var longest: (last: UInt64, previous: UInt64) = (0, 0)

    /// The number of jobs.
    public var count: UInt64 { waits.counts.reduce(0, &+) }
    /// The sum of their waits, in microseconds, which can wrap around.
    public var totalWait: UInt64 { waits.sumMicroseconds }

    /// Returns the starts and the failed attempts that a leader has seen; `nil` without a queue.
    public static func counts(of queue: borrowing Dispatcher) -> (JobStarts, failures: UInt64)? {
        guard let jobs = queue.jobs else { return nil }
        return (jobs.starts, queue.tracker.failedAttempts)
    }

    mutating func add(due: Timestamp, at time: Timestamp, now: Instant) {
        let wait = (time.rawValue - min(time, due).rawValue) / 1_000
        waits.add(microseconds: wait)
        let period = now.nanoseconds / Self.period
        if period != lastPeriod { longest = (0, period == lastPeriod + 1 ? longest.last : 0) }
        lastPeriod = period
        longest.last = max(longest.last, wait)
    }

    /// Returns the longest wait among the starts of the last 2 to 4 seconds, in microseconds.
    public func longestWait(at now: Instant) -> UInt64 {
        switch now.nanoseconds / Self.period {
        case lastPeriod: max(longest.last, longest.previous)
        case lastPeriod + 1: longest.last
        case _: 0
        }
    }
}
