/// Counts the work of one turn, so that long work can yield to other clients and to Raft.
///
/// The unit is the cost of copying one byte, which is roughly a nanosecond. Each activity has its own
/// budget, so a flood of one kind cannot starve another. A loop whose length a client can influence
/// charges what it does, and continues in the next turn once ``isExhausted`` is `true`
/// (docs/design/resources.md#the-work-meter).
///
/// With a clock from the host, the meter also counts real time. Work that was not charged then
/// still uses up the budget (docs/design/resources.md#real-time). So does a pause of the thread,
/// but that is not reported as work (docs/design/monitoring.md#crashes-and-pauses).
package final class WorkMeter {
    /// A kind of work, whose raw value names it in the log.
    package enum Activity: String, CaseIterable, Sendable {
        case events = "disk results and peer messages"
        case clients = "client operations"
        case routing = "messages from other nodes"
        case replies = "postponed replies"
        case requests = "JetStream requests"
        case deliveries = "consumers"
        case topics = "topic maintenance"
        case sweep = "timers"
        case waitingClients = "operations of clients that have yielded"
        case history = "HISTORY replies"
        case cleanup = "removing subscriptions"
        case responses = "JetStream responses"
    }

    /// The cost of one step, such as a lookup, a comparison of subjects or a small allocation.
    package static let step = 64
    /// The cost of parsing or writing one byte of JSON.
    package static let formattedByte = 32
    /// The work in one turn that the simulator and the fuzzer report as a fault.
    package static let turnLimit = 256 << 20

    /// The real time that counts as one unit, in nanoseconds, which allows for a slow machine.
    private static let nanosecondsPerUnit = 2

    /// The work after which an activity must yield.
    package let budget: Int
    /// Returns a monotonic time in nanoseconds, which may be coarse; `nil` in a simulation.
    @exclusivity(unchecked) package var clock: (() -> UInt64)?
    /// Returns the thread's CPU time in nanoseconds, and is slow; `nil` in a simulation.
    @exclusivity(unchecked) package var cpuClock: (() -> UInt64)?
    /// The time without pauses that the meter has counted for missing charges, in nanoseconds.
    @exclusivity(unchecked) package private(set) var unchargedTime = 0

    /// The estimated work for groups since the start, which ``WorkSlice`` limits.
    ///
    /// It belongs to no activity, because any of them can step a group.
    @exclusivity(unchecked) package private(set) var groupWork = 0

    /// The work of the current activity, as of the last charge or reading of the clock.
    ///
    /// It skips the dynamic exclusivity check, because it is never passed `inout`.
    @exclusivity(unchecked) private var counted = 0
    /// The last reading of the clock, and the value of ``counted`` at that time.
    @exclusivity(unchecked) private var reading = (time: UInt64(0), counted: 0)
    @exclusivity(unchecked) private var activity = Activity.events
    /// The work of each activity in this turn; the current one's entry is out of date.
    @exclusivity(unchecked) private var totals = Totals.zero
    @exclusivity(unchecked) private var lastTotals = Totals.zero
    /// The part of ``totals`` for which the thread did not run.
    @exclusivity(unchecked) private var pauses = Totals.zero
    /// The CPU time at which the clock first had the value of its last reading.
    @exclusivity(unchecked) private var cpuTime: UInt64 = 0

    /// One number for each activity, by its index.
    private typealias Totals = SIMD16<Int>

    /// The work of the last complete turn, and its largest part; `nil` if nothing was charged.
    package var lastTurn: (total: Int, busiest: Activity)? {
        let (total, most) = (lastTotals.wrappedSum(), lastTotals.max())
        guard total > 0 else { return nil }
        return Activity.allCases.first { lastTotals[$0.index] == most }.map { (total, $0) }
    }

    package init(budget: Int) { self.budget = budget }

    /// The work of the current activity in this turn.
    package var used: Int {
        if let time = clock?(), time != reading.time { countTime(until: time) }
        return counted
    }

    /// Whether the current activity must leave further work for the next turn.
    package var isExhausted: Bool { used >= budget }

    /// Whether all activities together have taken about one heartbeat interval in this turn.
    package var isTurnLong: Bool {
        used &+ totals.wrappedSum() &- totals[activity.index] >= 3 &* budget
    }

    /// Counts work for one group, or for `count` of them.
    package func charge(_ cost: GroupCost, count: Int = 1) { groupWork &+= cost.rawValue &* count }

    /// Counts bytes that are copied or scanned.
    package func charge(bytes: Int) { counted = counted &+ bytes }

    /// Counts steps of ``step`` units each.
    package func charge(steps: Int) { charge(bytes: steps &* Self.step) }

    /// Counts bytes of JSON that are parsed or written.
    package func charge(formatted bytes: Int) { charge(bytes: bytes &* Self.formattedByte) }

    /// Charges the work of `body` to an activity.
    @inline(__always)
    package func perform<Value>(_ activity: Activity, _ body: () -> Value) -> Value {
        let outer = change(to: activity)
        defer { _ = change(to: outer) }
        return body()
    }

    /// Makes an activity the current one, and returns the previous one.
    package func change(to next: Activity) -> Activity {
        let previous = activity
        totals[previous.index] = used
        (activity, counted) = (next, totals[next.index])
        reading.counted = counted
        return previous
    }

    /// Ends a turn, and renews all budgets.
    package func renew() {
        _ = change(to: .events)
        lastTotals = totals &- pauses
        totals = .zero
        pauses = .zero
        (counted, reading.counted) = (0, 0)
    }

    /// Ignores the time since the last reading, which the host has spent outside the shard.
    package func resume() {
        guard let time = clock?() else { return }
        if time != reading.time { _ = takeCPUTime() }
        reading = (time, counted)
    }

    /// Returns the CPU time since the last call in units, or `nil` if it is unknown.
    private func takeCPUTime() -> Int? {
        guard let now = cpuClock?() else { return nil }
        defer { cpuTime = now }
        return Int(clamping: now &- cpuTime) / Self.nanosecondsPerUnit
    }

    private func countTime(until time: UInt64) {
        let elapsed = Int(clamping: time &- reading.time) / Self.nanosecondsPerUnit
        let missing = max(0, elapsed - (counted &- reading.counted))
        let paused = min(missing, max(0, elapsed - (takeCPUTime() ?? elapsed)))
        counted = counted &+ missing
        pauses[activity.index] &+= paused
        unchargedTime = unchargedTime &+ (missing - paused) &* Self.nanosecondsPerUnit
        reading = (time, counted)
    }
}

extension WorkMeter.Activity {
    fileprivate var index: Int {
        switch self {
        case .events: 0
        case .clients: 1
        case .routing: 2
        case .replies: 3
        case .requests: 4
        case .deliveries: 5
        case .topics: 6
        case .sweep: 7
        case .waitingClients: 8
        case .cleanup: 9
        case .responses: 10
        case .history: 11
        }
    }
}
