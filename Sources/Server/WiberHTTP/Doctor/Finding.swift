import WiberBase
import WiberJSON

/// Something that needs an operator's attention.
struct Finding: Sendable {
    /// How urgent a finding is, worst first.
    enum Severity: Comparable, Sendable {
        /// Data is unavailable or at risk, or work is refused.
        case critical
        /// Something does not work as it should, and is unlikely to recover by itself.
        case warning
        /// Nothing has failed, and the cluster still counts as healthy.
        case notice
    }

    /// The stable names of the findings, in their order within a severity.
    enum Kind: String, CaseIterable, Sendable {
        case noQuorum = "no_quorum"
        case nodeDown = "node_down"
        case diskHung = "disk_hung"
        case diskFull = "disk_full"
        case corruption
        case topicLost = "topic_lost"
        case topicLeaderless = "topic_leaderless"
        case budgetExhausted = "budget_exhausted"
        case certificateExpired = "certificate_expired"
        case copyStopped = "copy_stopped"
        case deadLettersBlocked = "dead_letters_blocked"
        case consumerStuck = "consumer_stuck"
        case backlogGrowing = "backlog_growing"
        case backlogSlow = "backlog_slow"
        case topicUnderReplicated = "topic_under_replicated"
        case archiveBehind = "archive_behind"
        case deadLetters = "dead_letters"
        case hubDisconnected = "hub_disconnected"
        case clockWrong = "clock_wrong"
        case diskLow = "disk_low"
        case budgetLow = "budget_low"
        case certificateExpiring = "certificate_expiring"
        case copyLagging = "copy_lagging"
        case consumersUnchecked = "consumers_unchecked"
        case nodeUnchecked = "node_unchecked"
    }

    /// The text for a person: one title without a period, and whole sentences for the rest.
    struct Text: Sendable {
        let title: String
        let cause: String
        let remedy: String
    }

    let severity: Severity
    let kind: Kind
    var node: String?
    var topic: TopicName?
    var consumer: String?
    /// Orders the findings of one kind, with the largest first.
    var weight: UInt64 = 0
    /// Runs only for the findings that are listed, of which there are far fewer than topics.
    let text: @Sendable () -> Text

    func write(into json: inout JSONWriter) {
        let text = text()
        json.field("severity", "\(severity)")
        json.field("kind", kind.rawValue)
        if let node { json.field("node", node) }
        if let topic {
            if !topic.account.isGlobal { json.field("account", topic.account.description) }
            json.field("topic", topic.name)
        }
        if let consumer { json.field("consumer", consumer) }
        json.field("title", text.title)
        json.field("cause", text.cause)
        json.field("remedy", text.remedy)
    }
}

extension Finding.Kind {
    /// Counts the findings of this kind for the summary; `nil` if the summary has them anyway.
    func phrase(_ count: Int) -> String? {
        func of(_ noun: String, _ rest: String = "") -> String {
            Wording.count(count, noun) + (rest.isEmpty ? "" : " " + rest)
        }
        return switch self {
        case .noQuorum, .nodeDown: nil
        case .diskHung: of("hung disk")
        case .diskFull: of("full disk")
        case .corruption: of("node", "with corrupt data")
        case .topicLost: of("lost topic")
        case .topicLeaderless: of("topic", "without a leader")
        case .budgetExhausted: of("exhausted budget")
        case .certificateExpired: of("node", "with an expired certificate")
        case .copyStopped: Wording.count(count, "stopped copy", "stopped copies")
        case .deadLettersBlocked: of("consumer", "with blocked dead letters")
        case .consumerStuck: of("stuck consumer")
        case .backlogGrowing: of("growing backlog")
        case .backlogSlow: of("slow consumer")
        case .topicUnderReplicated: of("topic", "under-replicated")
        case .archiveBehind: of("topic", "behind with archiving")
        case .deadLetters: of("topic", "with dead letters")
        case .hubDisconnected: of("node", "without a hub")
        case .clockWrong: of("node", "with a wrong clock")
        case .diskLow: of("nearly full disk")
        case .budgetLow: of("nearly exhausted budget")
        case .certificateExpiring: of("node", "with an expiring certificate")
        case .copyLagging: Wording.count(count, "lagging copy", "lagging copies")
        case .consumersUnchecked: "some consumers not checked"
        case .nodeUnchecked: of("node", "not checked")
        }
    }
}
