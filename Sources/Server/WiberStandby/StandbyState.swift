import Foundation
package import WiberBase
package import WiberJetStream

/// The role of one account, and the progress of its standby.
package struct StandbyState: Sendable {
    /// The lag from which a standby is not healthy, in nanoseconds.
    private static let lagMax: UInt64 = 60_000_000_000

    package let standby: Standby
    let report: RoleReport
    /// The supervisor's status; `nil` if the account has none.
    package var status: StandbyStatus?

    package var account: AccountName { standby.account }
    package var role: AccountRole { report.role }

    /// Whether the account takes writes, and has nothing left of a standby.
    var isPrimary: Bool { role.state == .primary && !report.isStarted && report.copyCount == 0 }

    package var hasProblem: Bool {
        guard let status else { return !isPrimary }
        return !status.problem.isEmpty || status.topics.contains { !$0.problem.isEmpty }
    }

    package var isHealthy: Bool { label == "following" || label == "primary" }

    /// The state in the status table, in capitals if it needs an operator.
    package var label: String {
        switch role.state {
        case .closed: return "CLOSED"
        case .switching: return "SWITCHING OVER"
        case .cancelling: return "UNDOING"
        case .promoting: return "PROMOTING"
        case .primary, .standby: break
        }
        if isPrimary { return role.owesNotice ? "PROMOTED" : "primary" }
        guard let status else { return "STOPPED" }
        return switch status.primary {
        case .silent: "NO CONTACT"
        case .refuses, .unfit: "REFUSED"
        case .replaced: "PRIMARY REPLACED"
        case _ where hasProblem: "INCOMPLETE"
        case .unknown: "connecting"
        case .answers: status.lag.map { $0 < Self.lagMax ? "following" : "BEHIND" } ?? "copying"
        }
    }

    /// The meaning of the role and the next step, unless the account is at rest.
    var advice: String? {
        let text =
            role.advice
            ?? (label == "STOPPED" ? "The standby is stopped. Run `wiber standby start`." : nil)
        return text.map { role.note.isEmpty ? $0 : "\($0) \(role.note)" }
    }

    /// The advice and the supervisor's problem, as far as they exist.
    package var problems: [String] {
        [advice, status?.problem].compactMap(\.self).filter { !$0.isEmpty }.map(standby.scoped)
    }

    /// The work that a standby has left before it is complete.
    var progress: String {
        guard let status, status.primary == .answers else {
            return "Account \(account) waits for an answer of its primary."
        }
        guard status.behindCount > 0 || report.unsettledCount == 0 else {
            return
                "Comparing account \(account) with its primary: \(CountText(report.unsettledCount, "topic"))"
                + " left. Each needs a leader in this cluster."
        }
        if status.topics.first?.name == TopicConfiguration.supervisorName {
            return "Copying the stored users of account \(account)."
        }
        return "Copying account \(account): \(CountText(status.behindCount)) of"
            + " \(CountText(status.topicCount, "topic")) left."
    }

    /// A line for each topic that holds the standby back.
    package var laggards: [String] {
        guard let status else { return [] }
        let rest = status.behindCount - min(status.behindCount, UInt64(status.topics.count))
        return status.topics.map { topic in
            let problem = topic.problem.isEmpty ? "It has not caught up." : topic.problem
            return "\(TopicName(topic.name, in: account)): \(problem)"
        } + (rest > 0 ? ["\(CountText(rest, "more topic")) have not caught up."] : [])
    }

    /// A line for each topic with messages that the primary has never had.
    package var savedLines: [String] {
        let rest = report.saved.reduce(report.savedCount) { $0 - min($0, $1.count) }
        return report.saved.map {
            "\(TopicName($0.origin, in: account)): \(CountText($0.count, "message")) existed only in this cluster. Saved as topic \($0.name)."
        }
            + (rest > 0
                ? ["Other topics that start with SAVED_ have \(CountText(rest, "more message"))."]
                : [])
    }

    /// The time for which a failover would lose data; `nil` if it may lose any.
    package var lagText: String? { status?.lag.map(Self.seconds) }

    /// Whether the account is or was a part of a failover.
    package var hasHistory: Bool {
        !isPrimary || role.epoch > 0 || role.peer != 0
    }

    /// Whether the account follows a promoted cluster without a problem, but has no lag yet.
    var isSettling: Bool {
        role.state == .standby && role.epoch > 0 && !hasProblem && status?.lag == nil
    }

    /// Rounds up, because the figure is a promise.
    static func seconds(_ nanoseconds: UInt64) -> String {
        String(format: "%.1f s", (Double(nanoseconds) / 1e8).rounded(.up) / 10)
    }
}
