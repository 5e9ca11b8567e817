import WiberAdminClient

/// The list of topics that `topic ls`, `stats` and `cluster status` print.
enum TopicTable {
    static func print(_ topics: [TopicReport]) {
        guard !topics.isEmpty else {
            return Terminal.say("There are no topics. Create one with `wiber topic add NAME`.")
        }
        let heading = [
            "TOPIC", "MESSAGES", "SIZE", "LAST SEQ", "MSGS/S", "LEADER", "REPLICAS", "STATUS",
        ]
        Table(
            columns: [.text, .number, .number, .number, .number, .text, .text, .label],
            rows: [heading] + topics.map(row)
        ).print()
        if let stopped = topics.first(where: \.isCopyingStopped) {
            Terminal.say(
                "\nA mirror or a source has stopped. Run `wiber topic info \(stopped.name)` to see why."
            )
        }
        let short = topics.count { $0.wantedReplicas != nil }
        guard short > 0 else { return }
        Terminal.say(
            "\n\(Units.count(short, "topic")) \(short == 1 ? "has" : "have") too few replicas."
                + " Run `wiber cluster balance` when enough nodes are available."
        )
    }

    private static func row(_ topic: TopicReport) -> [String] {
        [
            topic.name, Units.count(topic.messages), Units.bytes(topic.bytes),
            Units.count(topic.lastSequence), Units.rate(topic.publishRate), topic.leader ?? "-",
            topic.replicas.map(\.node).joined(separator: ","), topic.status,
        ]
    }
}
