import WiberAdminClient
import WiberBase

/// The list of topics that `topic ls`, `stats` and `cluster status` print.
enum TopicTable {
    /// With `namesAccounts`, a topic outside the global account appears as `account/name`.
    static func print(_ topics: [TopicReport], namesAccounts: Bool = false) {
        guard !topics.isEmpty else {
            return Terminal.say("There are no topics. Create one with `wiber topic add NAME`.")
        }
        let heading = [
            "TOPIC", "MESSAGES", "SIZE", "LAST SEQ", "MSGS/S", "LEADER", "REPLICAS", "STATUS",
        ]
        Table(
            columns: [.text, .number, .number, .number, .number, .text, .text, .label],
            rows: [heading] + topics.map { row($0, namesAccounts) }
        ).print()
        if let stopped = topics.first(where: \.isCopyingStopped) {
            let option = namesAccounts ? stopped.account.map { " --account \($0)" } ?? "" : ""
            Terminal.say(
                "\nA mirror or a source has stopped. Run `wiber topic info \(stopped.name)\(option)` to see why."
            )
        }
        let short = topics.count { $0.wantedReplicas != nil }
        guard short > 0 else { return }
        Terminal.say(
            "\n\(Units.count(short, "topic")) \(short == 1 ? "has" : "have") too few replicas."
                + " Run `wiber cluster balance` when enough nodes are available."
        )
    }

    private static func row(_ topic: TopicReport, _ namesAccount: Bool) -> [String] {
        [
            namesAccount ? topic.qualifiedName.description : topic.name,
            Units.count(topic.messages), Units.bytes(topic.bytes),
            Units.count(topic.lastSequence), Units.rate(topic.publishRate), topic.leader ?? "-",
            topic.replicas.map(\.node).joined(separator: ","), topic.status,
        ]
    }
}
