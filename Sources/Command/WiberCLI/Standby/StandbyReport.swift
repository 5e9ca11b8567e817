import Foundation
import WiberBase
import WiberJetStream
import WiberTerminal

/// The output of `wiber standby status`.
struct StandbyReport {
    /// The lag from which a standby is not healthy, in nanoseconds.
    private static let lagMax: UInt64 = 60_000_000_000

    private let all: [(standby: Standby, status: StandbyStatus)]

    init(_ all: [(Standby, StandbyStatus)]) { self.all = all }

    var hasProblem: Bool { all.contains { Self.hasProblem($0.status) } }
    var isHealthy: Bool { all.allSatisfy { Self.state(of: $0.status) == "following" } }

    func print(as format: OutputFormat) {
        guard format == .text else {
            return Terminal.printJSON(["accounts": all.map { Self.fields(of: $0, $1) }])
        }
        let rows = all.map { standby, status in
            [
                standby.account.description, status.remote.text, Units.count(status.topicCount),
                status.lag.map(Self.seconds) ?? "everything", Self.state(of: status),
            ]
        }
        Table(
            columns: [.text, .text, .number, .number, .label],
            rows: [["ACCOUNT", "PRIMARY", "TOPICS", "WOULD LOSE", "STATE"]] + rows
        ).print()
        for (standby, status) in all {
            let problem = status.problem.isEmpty ? [] : ["\(standby.account): \(status.problem)"]
            for line in problem + Self.laggards(in: status, of: standby.account) {
                Terminal.say(Terminal.safe(line))
            }
        }
    }

    /// Rounds up, because the figure is a promise.
    static func seconds(_ nanoseconds: UInt64) -> String {
        String(format: "%.1f s", (Double(nanoseconds) / 1e8).rounded(.up) / 10)
    }

    static func laggards(in status: StandbyStatus, of account: AccountName) -> [String] {
        let rest = status.behindCount - min(status.behindCount, UInt64(status.topics.count))
        return status.topics.map { topic in
            "\(TopicName(topic.name, in: account)): "
                + (topic.problem.isEmpty ? "It has not caught up." : topic.problem)
        } + (rest > 0 ? ["\(Units.count(rest, "more topic")) have not caught up."] : [])
    }

    static func fields(of standby: Standby, _ status: StandbyStatus) -> [String: Any] {
        var fields: [String: Any] = [
            "account": standby.account.description, "remote": status.remote.text,
            "state": state(of: status).lowercased(), "topics": status.topicCount,
            "behind": status.topics.map { ["topic": $0.name.text, "problem": $0.problem] },
        ]
        fields["lag_seconds"] = status.lag.map { Double($0) / 1e9 }
        fields["complete_until"] = status.completeUntil?.rfc3339
        fields["last_contact"] = status.lastContact?.rfc3339
        fields["problem"] = status.problem.isEmpty ? nil : status.problem
        return fields
    }

    private static func hasProblem(_ status: StandbyStatus) -> Bool {
        !status.problem.isEmpty || status.topics.contains { !$0.problem.isEmpty }
    }

    private static func state(of status: StandbyStatus) -> String {
        switch status.primary {
        case .silent: "NO CONTACT"
        case .refuses: "REFUSED"
        case .replaced: "PRIMARY REPLACED"
        case _ where hasProblem(status): "INCOMPLETE"
        case .unknown: "connecting"
        case .answers: status.lag.map { $0 < lagMax ? "following" : "BEHIND" } ?? "copying"
        }
    }
}
