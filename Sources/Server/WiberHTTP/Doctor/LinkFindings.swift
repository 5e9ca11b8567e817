import WiberBase
import WiberClientProtocols
import WiberManagementAPI
import WiberNode

/// The findings about remotes and MQTT devices that only the nodes' own reports have.
enum LinkFindings {
    static func all(in snapshot: HealthSnapshot, _ usage: Diagnosis.Usage) -> [Finding] {
        guard case .known(let known) = usage else { return [] }
        let reports = snapshot.cluster.nodes.filter(\.isUp).compactMap { known[$0.id] ?? nil }
        let dropped = Dictionary(grouping: reports.flatMap { $0.mqttDropped ?? [] }, by: \.account)
        let queues: [UsageReport.MQTTQueue] = reports.flatMap { $0.mqttQueues ?? [] }
        return reports.compactMap(unusableRemotes)
            + dropped.values.compactMap { $0.min { $0.ageMs < $1.ageMs } }.map(droppedPublish)
            + queues.map(largeQueue)
    }

    private static func unusableRemotes(in report: UsageReport) -> Finding? {
        guard let remotes = report.unusableRemotes, let first = remotes.first else { return nil }
        let text = Finding.Text(
            title: "Node \(report.node) cannot use the \(remotes.count == 1 ? "remote" : "remotes")"
                + " \(Wording.list(remotes.map(\.name)))",
            cause: first.reason,
            remedy: "Copy the file to that node, or correct its path and run `wiber config reload`."
        )
        return Finding(severity: .warning, kind: .remoteUnusable, node: report.node) { text }
    }

    /// A notice, because devices may publish messages that nobody needs.
    private static func droppedPublish(_ last: UsageReport.DroppedPublish) -> Finding {
        let account = AccountName(last.account) ?? .global
        let place = account.isGlobal ? "" : " of account \(account)"
        let text = Finding.Text(
            title: "MQTT messages\(place) are acknowledged, but not kept",
            cause: "No topic captures their subjects, and no client subscribes to them. One was"
                + " dropped on \(last.subject) \(Wording.duration(milliseconds: last.ageMs)) ago.",
            remedy: "To store them, create a topic for their subjects with `wiber topic add`."
        )
        return Finding(severity: .notice, kind: .mqttDropped, account: account) { text }
    }

    static func largeQueue(_ queue: UsageReport.MQTTQueue) -> Finding {
        let account = AccountName(queue.account) ?? .global
        let isSession: Bool = queue.consumer.hasPrefix("session_")
        let owner: String = queue.owner.isEmpty ? queue.consumer : queue.owner
        let operand: ShellCommand = isSession ? " \(owner)" : ""
        let command: String = "`\(shell: "wiber mqtt rm\(operand)")`"
        let text = Finding.Text(
            title:
                "MQTT \(isSession ? "session" : "subscription") \(ShellCommand(arguments: [owner])) has a"
                + " \(queue.full ? "full" : "large") queue",
            cause: "It holds \(Wording.count(queue.messages, "message")) with about"
                + " \(Wording.size(queue.bytes)), and \(Wording.size(queue.freeBytes)) of space is"
                + " left. The publishes that it would queue "
                + (queue.full ? "are refused." : "will be refused before that space runs out."),
            remedy: (isSession
                ? "Let its client connect and take the messages, or remove it with \(command)."
                : "Let its members take the messages, or remove their sessions with \(command).")
                + " To drop old messages instead, set mqtt.max_queued_bytes."
        )
        return Finding(
            severity: queue.full ? .critical : .warning,
            kind: .mqttQueueLarge,
            topic: TopicName(TopicKind.mqtt.topic("msgs"), in: account),
            consumer: queue.consumer,
            clientID: SafeText.escaped(queue.owner, as: .short),
            weight: queue.bytes
        ) { text }
    }
}
