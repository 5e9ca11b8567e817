import WiberConsumer
import WiberTerminal

/// Describes a consumer's recent activity.
struct ActivityText {
    private let activity: ActivityReport

    init(_ activity: ActivityReport) { self.activity = activity }

    /// A rough duration: `12s`, `5m`.
    static func time(_ milliseconds: UInt64) -> String { Units.age(seconds: milliseconds / 1_000) }

    static func age(of message: UnackedMessage) -> String {
        (message.isAgeMinimum ? ">" : "") + time(message.ageMilliseconds)
    }

    /// The direction of the backlog in a few words; `nil` if it has none.
    var trend: String? {
        if activity.isStuck { return "stuck" }
        if activity.trend == .growing { return "growing" }
        guard let drain = activity.drainMilliseconds, drain > 0 else { return nil }
        return "drains in \(Self.time(max(1_000, drain)))"
    }

    private var backlog: String {
        if activity.drainMilliseconds == 0 { return "empty" }
        return trend ?? (activity.trend == .unknown ? "no trend yet" : "steady")
    }

    private var outcomes: String {
        let counts = activity.outcomes
        return "\(Units.count(counts.acknowledged)) acknowledged, \(Units.count(counts.terminated))"
            + " terminated, \(Units.count(counts.givenUp)) given up, \(Units.count(counts.deleted))"
            + " deleted"
    }

    var rows: [DetailSection.Row] {
        func ago(_ age: UInt64?) -> String? { age.map { "\(Self.time($0)) ago" } }
        func rate(_ rate: UInt64) -> String { Units.rate(Double(rate) / 1_000) + " messages/s" }
        let oldest = activity.oldestUnacked.map {
            "sequence \($0.sequence), age \(Self.age(of: $0)), delivered \(Units.count($0.deliveries, "time"))"
        }
        return [
            ("Backlog", backlog),
            ("Arriving", rate(activity.arrivalRate)),
            ("Acknowledged", rate(activity.ackRate)),
            ("Outcomes", outcomes),
            ("Last pull", ago(activity.lastPullMilliseconds)),
            ("Last delivery", ago(activity.lastDeliveryMilliseconds)),
            ("Last acknowledgement", ago(activity.lastAckMilliseconds)),
            ("Oldest unacknowledged", oldest),
        ]
    }
}
