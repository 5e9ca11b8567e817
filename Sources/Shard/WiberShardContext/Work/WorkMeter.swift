/// Counts the work of one turn, so that long work can yield to other clients and to Raft.
///
/// The unit is the cost of copying one byte, which is roughly a nanosecond. Each activity has its own
/// budget, so a flood of one kind cannot starve another. A loop whose length a client can influence
/// charges what it does, and continues in the next turn once ``isExhausted`` is `true` (decision 48).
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

    /// The work after which an activity must yield.
    package let budget: Int
    /// The work of the current activity in this turn.
    ///
    /// It skips the dynamic exclusivity check, because it is never passed `inout`.
    @exclusivity(unchecked) package private(set) var used = 0
    @exclusivity(unchecked) private var activity = Activity.events
    /// The work of each activity in this turn; the current one's entry is out of date.
    private var totals = [Int](repeating: 0, count: Activity.allCases.count)
    /// The work of the last complete turn, and its largest part; `nil` if nothing was charged.
    package private(set) var lastTurn: (total: Int, busiest: Activity)?

    package init(budget: Int) { self.budget = budget }

    /// Whether the current activity must leave further work for the next turn.
    package var isExhausted: Bool { used >= budget }

    /// Counts bytes that are copied or scanned.
    package func charge(bytes: Int) { used = used &+ bytes }

    /// Counts steps of ``step`` units each.
    package func charge(steps: Int) { used = used &+ steps &* Self.step }

    /// Counts bytes of JSON that are parsed or written.
    package func charge(formatted bytes: Int) { used = used &+ bytes &* Self.formattedByte }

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
        (activity, used) = (next, totals[next.index])
        return previous
    }

    /// Ends a turn, and renews all budgets.
    package func renew() {
        _ = change(to: .events)
        var (total, most, busiest) = (0, 0, Activity.events)
        for activity in Self.activities {
            let work = totals[activity.index]
            if work > most { (most, busiest) = (work, activity) }
            total &+= work
            totals[activity.index] = 0
        }
        lastTurn = total > 0 ? (total, busiest) : nil
        used = 0
    }

    private static let activities = Activity.allCases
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
