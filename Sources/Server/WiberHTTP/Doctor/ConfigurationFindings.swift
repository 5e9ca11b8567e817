import WiberClientProtocols
import WiberManagementAPI
import WiberNode

/// The findings about settings that differ between nodes, or between a node and its files.
enum ConfigurationFindings {
    /// `report` is `nil` while the survey is still running.
    static func all(in snapshot: HealthSnapshot, _ report: ConfigurationReport?) -> [Finding] {
        let up = snapshot.cluster.nodes.filter(\.isUp).map(\.id)
        guard let report else {
            return up.map { unchecked($0, "The nodes have not all answered yet.") }
        }
        var found: [Finding] = report.differences.map { difference in
            warning(
                .configurationDiffers,
                difference.node,
                "The configuration of \(difference.node) differs from that of \(Wording.list(difference.others))",
                cause:
                    "The running settings differ in: \(difference.sections.joined(separator: ", ")).",
                remedy: "Give all nodes the same settings, and run `wiber config reload`."
            )
        }
        for status in report.nodes { found += findings(of: status) }
        found += report.notCompared.map { unchecked($0.node, $0.problem ?? "") }
        return found.filter { up.contains($0.node ?? "") }
    }

    private static func findings(of status: ConfigurationStatus) -> [Finding] {
        var found: [Finding] = []
        func add(_ kind: Finding.Kind, _ title: String, cause: String, remedy: String) {
            found.append(warning(kind, status.node, title, cause: cause, remedy: remedy))
        }
        if let refusal = status.refusal {
            add(
                .reloadRefused,
                "Node \(status.node) has refused a reload",
                cause: refusal,
                remedy: "Correct the files, and run `wiber config reload`."
            )
        }
        if status.isEdited {
            add(
                .reloadPending,
                "The configuration of \(status.node) was edited, but not reloaded",
                cause: "The node still runs the earlier settings.",
                remedy: "Run `wiber config reload`."
            )
        }
        if !status.needsRestart.isEmpty {
            add(
                .restartPending,
                "Node \(status.node) needs a restart to apply its configuration",
                cause: "A reload cannot change \(Wording.list(status.needsRestart)).",
                remedy:
                    "Restart one node at a time, or undo the change and run `wiber config reload`."
            )
        }
        return found
    }

    private static func unchecked(_ node: String, _ cause: String) -> Finding {
        let text = Finding.Text(
            title: "The settings of \(node) were not compared",
            cause: cause,
            remedy:
                "If this lasts, check that all nodes run the same release, and can reach each other's HTTP ports."
        )
        return Finding(severity: .notice, kind: .settingsUnchecked, node: node) { text }
    }

    private static func warning(
        _ kind: Finding.Kind,
        _ node: String,
        _ title: String,
        cause: String,
        remedy: String
    ) -> Finding {
        let text = Finding.Text(title: title, cause: cause, remedy: remedy)
        return Finding(severity: .warning, kind: kind, node: node) { text }
    }
}
