import WiberBase

/// The changes of a consumer's backlog in the last 30 seconds.
///
/// A trend needs the same sign in consecutive thirds of that time, so that a burst makes none.
struct BacklogHistory {
    /// The number of complete periods from which there is a trend.
    private static let periodsMin: UInt64 = 5

    private let inflow: Inflow
    private let done: RecentCounts
    private let now: Instant
    /// The complete periods in which the consumer was watched.
    private let periods: Range<UInt64>

    init(_ inflow: Inflow, done: RecentCounts, since start: Instant, now: Instant) {
        (self.inflow, self.done, self.now) = (inflow, done, now)
        let current = RecentCounts.period(of: now)
        let oldest = current - min(current, RecentCounts.periodsMax)
        periods = min(current, max(oldest, RecentCounts.period(of: start) + 1))..<current
    }

    /// The amount by which the backlog has grown up to now.
    var growth: Int64 { growth(in: periods.lowerBound..<periods.upperBound + 1) }

    /// Fills in the rates, the trend and the time to drain.
    func describe(backlog: UInt64, in report: inout ActivityReport) {
        (report.doneRate, report.arrivalRate) = (rate(of: done), rate(of: inflow.arrived))
        if backlog == 0 { report.drainMilliseconds = 0 }
        let count = UInt64(periods.count)
        guard count >= Self.periodsMin else { return }
        report.trend = .steady
        guard backlog > 0 else { return }
        let (third, end) = ((count + 1) / 3, periods.upperBound)
        let first = growth(in: periods.lowerBound..<end - 2 * third)
        let second = growth(in: end - 2 * third..<end - third)
        let last = growth(in: end - third..<end)
        // The messages in flight vary, by an amount that grows with the throughput.
        let noise = done.sum(periods) / 50
        if min(first, second, last) > 0, first + second + last >= max(5, noise) {
            report.trend = .growing
        } else if max(second, last) < 0, -(second + last) >= noise {
            report.trend = .shrinking
            let milliseconds = Double(2 * third * RecentCounts.periodLength / 1_000_000)
            let drain = Double(backlog) * milliseconds / Double(-(second + last))
            report.drainMilliseconds = UInt64(min(drain, 1e15))
        }
    }

    private func growth(in periods: Range<UInt64>) -> Int64 {
        inflow.arrived.sum(periods) - inflow.deleted.sum(periods) - done.sum(periods)
    }

    /// Returns events per 1,000 seconds.
    func rate(of counts: RecentCounts) -> UInt64 {
        guard !periods.isEmpty else { return 0 }
        let elapsed = now.nanoseconds - periods.lowerBound * RecentCounts.periodLength
        let sum = counts.sum(periods.lowerBound..<periods.upperBound + 1)
        return UInt64(sum) * 1_000_000 / (elapsed / 1_000_000)
    }
}
