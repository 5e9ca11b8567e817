import WiberBase
import WiberJetStream

/// A job queue of the simulator, with its settings and tenants.
enum PlannedQueue: String, CaseIterable {
    case keyed, ordered, unkeyed

    /// The tenants, weighted by how often each is listed; an operator pauses and resumes the first.
    static let tenants = [
        "a", "a", limitedTenant, limitedTenant, purgedTenant, pausedTenant, bulkTenant,
    ]
    /// The tenant with ``ownRate``, and with one running job at a time.
    static let limitedTenant = "limited"
    static let ownRate = "1/300ms"
    /// The only tenant that is purged, because a purge without a reply excuses any later deletion.
    static let purgedTenant = "purged"
    /// The only tenant whose jobs are canceled and retried in bulk, for the same reason.
    static let bulkTenant = "bulk"
    /// The tenant with ``weight``, which has jobs only after the faults.
    static let weightedTenant = "heavy"
    static let weight = 3
    /// The tenant that is paused until the faults are over.
    static let pausedTenant = "paused"

    static let attemptsMax: UInt64 = 3
    static let runningMax = 8
    /// The length of a lease, in nanoseconds.
    static let ackWait: UInt64 = 1_000_000_000
    /// The longest delay that a publish or a request to reschedule asks for, in nanoseconds.
    static let delayMax: UInt64 = 4_000_000_000

    /// The queues of a run: the keyed one, and one of the others.
    static func all(seed: UInt64) -> [PlannedQueue] {
        [.keyed, (seed / 2).isMultiple(of: 2) ? .ordered : .unkeyed]
    }

    /// Returns the bounds of the policy's delay, in nanoseconds.
    static func delays(afterAttempt count: UInt64) -> ClosedRange<UInt64> {
        count == 1 ? 600_000_000...800_000_000 : 900_000_000...1_200_000_000
    }

    var name: String { rawValue }
    /// Whether the queue's schedule adds no run while an earlier one is unfinished.
    var skipsOverlaps: Bool { self != .keyed }
    var hasKey: Bool { self != .unkeyed }
    /// The time for which dead jobs are kept, in nanoseconds; `nil` if they outlast the run.
    var deadMaxAge: UInt64? { self == .keyed ? nil : 5_000_000_000 }

    /// The time from a job's first due time to its deadline, in nanoseconds.
    var expireAfter: UInt64? { self == .unkeyed ? 6_000_000_000 : nil }

    /// Returns the requests that create the queue, with their subjects after `$JS.API.`.
    func creation(seed: UInt64) -> [QueuePlan.Request] {
        var settings = [
            "replicas": "3", "ack_wait": "1s", "retry": "800ms..1200ms",
            "attempts": "\(Self.attemptsMax)", "max_running": "\(Self.runningMax)",
        ]
        settings["expire_after"] = expireAfter.map { "\($0 / 1_000_000)ms" }
        settings["dead_max_age"] = deadMaxAge.map { "\($0 / 1_000_000)ms" }
        if seed % 5 == 4 || seed % 10 == 8 { settings["history"] = "8" }
        if hasKey {
            settings["key"] = "subject:2"
            settings["key_in_flight"] = "\(runningMax(of: ""))"
        }
        do throws(QueuePlan.Invalid) {
            return try QueuePlan(name, settings).requests
        } catch {
            preconditionFailure("the settings are invalid: \(error)")
        }
    }

    func subject(_ tenant: String) -> String { "\(name).\(tenant).job" }

    /// Returns the end of the subject of a request about a tenant's jobs.
    func scope(of tenant: String) -> String { hasKey ? "\(name).\(tenant)" : name }

    /// Returns the most jobs of a tenant that may run at once.
    func runningMax(of tenant: String) -> Int {
        switch self {
        case .keyed where tenant == Self.weightedTenant: Self.runningMax
        case .keyed: tenant == Self.limitedTenant ? 1 : 4
        case .ordered: 1
        case .unkeyed: .max
        }
    }
}
