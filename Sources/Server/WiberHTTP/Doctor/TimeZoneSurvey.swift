import WiberClientProtocols
import WiberManagementAPI
import WiberNode

/// The versions of the time zone rules on the nodes that are up.
struct TimeZoneSurvey {
    private var nodes: [String: [String]] = [:]

    init(_ snapshot: HealthSnapshot, _ usage: Diagnosis.Usage) {
        guard case .known(let reports) = usage else { return }
        for node in snapshot.cluster.nodes where node.isUp {
            guard let version = reports[node.id]??.timeZoneRules else { continue }
            nodes[version, default: []].append(node.id)
        }
    }

    /// The versions, newest first.
    var versions: [String] { nodes.keys.sorted(by: >) }

    /// The finding that names the nodes of each version, if there are several.
    var findings: [Finding] {
        guard nodes.count > 1 else { return [] }
        let groups = versions.map { "\($0) on \(Wording.list(nodes[$0]?.sorted() ?? []))" }
        let text = Finding.Text(
            title: "The nodes have different time zone rules",
            cause:
                "A schedule's time can depend on the node that plans it. The versions: "
                + groups.joined(separator: "; ") + ".",
            remedy:
                "Install the same version of the package tzdata, or the same image, on all nodes."
                + " A node reads new files within a minute."
        )
        return [Finding(severity: .notice, kind: .timeZonesDiffer) { text }]
    }
}
