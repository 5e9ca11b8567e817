import WiberAdminClient
import WiberJSON
import WiberManagementAPI
import WiberTerminal

/// Warns that a schedule of NATS is an ordinary message, whose deletion ends it without notice.
enum ScheduleWarning {
    private static let remedy = "For a schedule that stays, use `wiber schedule add`."

    /// Warns after a publish whose `Nats-Schedule` repeats.
    static func didPublish(pattern: String?) {
        guard let pattern, !pattern.utf8.starts(with: "@at ".utf8) else { return }
        Terminal.printError(
            "Warning: this schedule ends when its message is deleted, such as by a limit, a purge,"
                + " or a worker that acknowledges it. \(remedy)"
        )
    }

    /// Warns after a change of a topic's retention, if that can delete schedules.
    static func didEdit(_ topic: String, _ changes: JSONObject, _ api: ManagementClient) async {
        guard let changed = changes.object("retention"),
            let reply = try? await api.call(API.topics.info, topic),
            let report = JSONObject(reply.bytes), report.flag("schedules") == true
        else { return }
        let deletes = changed.fields.contains { name, value in
            name != "max_per_subject" && value != JSONObject.null
                && !["none", "limits"].contains(changed.text(name) ?? "")
        }
        guard deletes else { return }
        Terminal.printError(
            "Warning: the retention of topic \(topic) also deletes its schedules, which ends them."
                + " \(remedy)"
        )
    }
}
