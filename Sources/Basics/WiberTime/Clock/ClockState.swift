import WiberBase

/// How one node's system clock compares with cluster time.
public enum ClockState: String, CaseIterable, Sendable {
    /// The clock agrees with the majority.
    case ok
    /// The clock is more than 50 ms off, or further off than its claimed error allows.
    case warn
    /// Both conditions of ``warn`` hold, or the clock is more than 500 ms off.
    case outlier
    /// There is no recent measurement, or no cluster time to compare it with.
    case unsynchronized

    fileprivate var severity: Int {
        switch self {
        case .ok, .unsynchronized: 0
        case .warn: 1
        case .outlier: 2
        }
    }
}

/// How well a node knows cluster time.
public enum ClockQuality: String, CaseIterable, Sendable {
    /// The clocks of a majority of the voters agree within their errors.
    case synchronized
    /// A majority of the voters is measured, but their clocks do not agree.
    case disputed
    /// Too few voters are measured. The last cluster time advances by the monotonic clock.
    case holdover
    /// Too few voters have been measured since this node started.
    case unsynchronized
}

/// Hysteresis for a clock's state, so that one odd measurement changes nothing.
struct ClockStateFilter {
    /// A worse state must last for three heartbeats.
    private static let worseningTime = Instant.Span.milliseconds(100)
    private static let clearingTime = Instant.Span.seconds(10)

    private(set) var current = ClockState.unsynchronized
    private var pending: (isWorse: Bool, since: Instant)?

    /// Takes the state that the latest measurement shows, and returns whether ``current`` changed.
    mutating func update(_ measured: ClockState, at now: Instant) -> Bool {
        guard measured != current else {
            pending = nil
            return false
        }
        if measured != .unsynchronized, current != .unsynchronized {
            let isWorse = measured.severity > current.severity
            let since = pending.flatMap { $0.isWorse == isWorse ? $0.since : nil } ?? now
            pending = (isWorse, since)
            let wait = isWorse ? Self.worseningTime : Self.clearingTime
            guard now.since(since) >= wait else { return false }
        }
        pending = nil
        current = measured
        return true
    }
}
