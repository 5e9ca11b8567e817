/// The waits or the run times of a queue's jobs, counted in fixed buckets from 5 ms to an hour.
public struct DurationCounts: Sendable {
    /// The inclusive upper bound of each bucket, in microseconds.
    ///
    /// One more bucket counts all longer durations.
    public static let bounds: [UInt64] = [
        5_000, 25_000, 100_000, 250_000, 1_000_000, 2_500_000, 10_000_000, 30_000_000, 60_000_000,
        300_000_000, 900_000_000, 3_600_000_000,
    ]

    /// The durations in each bucket, which are not cumulative.
    public private(set) var counts = [UInt64](repeating: 0, count: bounds.count + 1)
    /// The sum of all durations, which can wrap around.
    public private(set) var sumMicroseconds: UInt64 = 0

    /// Returns the run times that a leader has measured; `nil` without a queue.
    public static func runTimes(of queue: borrowing Dispatcher) -> DurationCounts? {
        queue.jobs?.runTimes.durations
    }

    mutating func add(microseconds: UInt64) {
        counts[Self.bounds.firstIndex { microseconds <= $0 } ?? Self.bounds.count] &+= 1
        sumMicroseconds &+= microseconds
    }
}
