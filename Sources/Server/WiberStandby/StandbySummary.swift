import WiberBase
import WiberJetStream
import WiberManagementAPI

/// The state of one account, for programs.
package struct StandbySummary: Document {
    private struct Behind: Document {
        let topic, problem: String
    }

    private struct Saved: Document {
        let topic, of: String
        let messages: UInt64
    }

    private let account, remote, state: String
    private var role: String
    private var epoch, topics: UInt64
    private let behind: [Behind]
    private let saved: [Saved]
    private let savedMessages: UInt64
    private let lagSeconds: Double?
    private let completeUntil, lastContact, problem: String?
    private var promoted, lossless: Bool?
    private var notes: [String]?

    /// Describes the current state.
    package init(_ given: StandbyState) {
        let status = given.status
        account = given.account.description
        remote = (status?.remote ?? given.role.remote).text
        state = given.label.lowercased()
        role = "\(given.role.state)"
        epoch = given.role.epoch
        topics = status?.topicCount ?? max(given.report.topicCount, given.report.copyCount)
        behind = (status?.topics ?? []).map { Behind(topic: $0.name.text, problem: $0.problem) }
        saved = given.report.saved.map {
            Saved(topic: $0.name.text, of: $0.origin.text, messages: $0.count)
        }
        savedMessages = given.report.savedCount
        lagSeconds = status?.lag.map { Double($0) / 1e9 }
        completeUntil = status?.completeUntil?.rfc3339
        lastContact = status?.lastContact?.rfc3339
        problem = status?.problem.isEmpty == false ? status?.problem : given.advice
    }

    /// Describes a promotion, and the progress that the standby had before it.
    package init(_ outcome: Failover.Outcome) {
        self.init(outcome.failover.state)
        promoted = true
        lossless = outcome.isLossless
        notes = outcome.notes
        topics = UInt64(outcome.topicCount)
        role = "primary"
        epoch = outcome.last.role.epoch
    }
}
