import WiberBase
import WiberNode

/// The findings about the roles of accounts, and about inert topics
/// (docs/design/standby.md#roles-and-epochs).
enum FailoverFindings {
    static func all(in snapshot: HealthSnapshot) -> [Finding] {
        let started = Set(
            snapshot.topics.lazy.filter { $0.standby == .supervisor }.map(\.name.account)
        )
        let roles = snapshot.roles.compactMap { account, role in
            finding(of: account, role, isStarted: started.contains(account))
        }
        return roles + snapshot.topics.compactMap(finding(about:))
    }

    private static func finding(
        of account: AccountName,
        _ role: AccountRole,
        isStarted: Bool
    ) -> Finding? {
        func make(
            _ severity: Finding.Severity,
            _ kind: Finding.Kind,
            _ state: String,
            _ cause: String
        ) -> Finding {
            let text = Finding.Text(
                title: "\(account.isGlobal ? "The global account" : "Account \(account)") \(state)",
                cause: role.note.isEmpty ? cause : "\(cause) \(role.note)",
                remedy: role.advice ?? "Its standby is stopped. Run `wiber standby start`."
            )
            return Finding(severity: severity, kind: kind, account: account) { text }
        }
        let unserved = "Clients may have no primary until that ends."
        return switch role.state {
        case .standby where role.isDemoted && !isStarted, .closed:
            make(
                .critical,
                .accountClosed,
                "is closed",
                "It takes no writes, and follows no primary."
            )
        case .switching: make(.warning, .failoverUnfinished, "is switching over", unserved)
        case .cancelling: make(.warning, .failoverUnfinished, "is undoing a switchover", unserved)
        case .promoting: make(.warning, .failoverUnfinished, "is being promoted", unserved)
        case .primary where role.owesNotice:
            make(
                .warning,
                .oldPrimaryOpen,
                "has not closed its old primary",
                "Both clusters may take writes."
            )
        case .primary, .standby: nil
        }
    }

    private static func finding(about topic: HealthSnapshot.Topic) -> Finding? {
        guard topic.standby != .none else { return nil }
        let name = topic.name
        if topic.standby == .saved, topic.messages > 0 {
            return Finding(
                severity: .warning,
                kind: .messagesSaved,
                topic: name,
                weight: topic.messages
            ) {
                .init(
                    title:
                        "Topic \(name) has \(Wording.count(Int(clamping: topic.messages), "saved message"))",
                    cause:
                        "This cluster had them before it became a standby, and the primary may lack them.",
                    remedy:
                        "Publish those that you need to the primary. Then run `\(shell: "wiber topic rm \(name.name)")`."
                )
            }
        }
        guard topic.standby == .parked, !topic.isInternal else { return nil }
        return Finding(severity: .notice, kind: .topicInert, topic: name) {
            .init(
                title: "Topic \(name) is inert",
                cause: "A restore has left it so. It takes no publishes, and deletes no messages.",
                remedy: "Run `\(shell: "wiber topic activate \(name.name)")`, or delete the topic."
            )
        }
    }
}
