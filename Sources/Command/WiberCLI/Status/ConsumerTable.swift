import WiberAdminClient
import WiberBase
import WiberConsumer
import WiberTerminal

/// The list that `consumer ls` prints.
enum ConsumerTable {
    /// Prints the consumers of `topic`, or of all topics if it is `nil`.
    static func print(_ reports: [ConsumerReport], topic: String?) {
        guard !reports.isEmpty else {
            let problem = topic.map { "Topic \($0) has no consumers." } ?? "There are no consumers."
            return Terminal.say(
                "\(problem) Create one with `wiber consumer add \(topic ?? "TOPIC") NAME`."
            )
        }
        let heading = [
            "TOPIC", "CONSUMER", "MODE", "PENDING", "ACK PENDING", "REDELIVERED", "PULLS", "STATUS",
        ]
        Table(
            columns: [.text, .text, .label, .number, .number, .number, .number, .label],
            rows: [heading] + reports.map(row)
        ).print()
    }

    private static func row(_ report: ConsumerReport) -> [String] {
        let info = report.info
        let isPush = info.configuration.isPush
        let isInternal = info.configuration.servesCopy || report.topic.hasPrefix("$MQTT_")
        let kind = isInternal ? "internal" : isPush ? "push" : "pull"
        let trend = info.activity.flatMap { ActivityText($0).trend }.map { ", " + $0 } ?? ""
        return [
            report.topic, info.configuration.name.text, kind,
            Units.count(info.pending), Units.count(info.ackPending), Units.count(info.redelivered),
            isPush ? "-" : Units.count(info.waiting),
            report.condition.map { $0.replacing("_", with: " ") + trend }
                ?? (report.pausedUntil == nil ? "-" : "paused"),
        ]
    }
}
