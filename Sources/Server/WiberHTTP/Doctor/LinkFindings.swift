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
        return reports.compactMap(unusableRemotes)
            + dropped.values.compactMap { $0.min { $0.ageMs < $1.ageMs } }.map(droppedPublish)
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
}
