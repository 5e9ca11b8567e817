import Foundation
import WiberManagementAPI
import WiberTerminal

/// The list of nodes that `cluster status` prints.
enum NodeTable {
    private struct Column {
        let heading: String
        let kind: Table.Column
        let cell: (ClusterReport.Node) -> String

        init(
            _ heading: String,
            _ kind: Table.Column,
            cell: @escaping (ClusterReport.Node) -> String
        ) {
            self.heading = heading
            self.kind = kind
            self.cell = cell
        }
    }

    static func print(_ nodes: [ClusterReport.Node]) {
        var columns = [
            Column("NODE", .text) { $0.id },
            Column("STATE", .text) { state(of: $0) },
            Column("ADDRESS", .text) { $0.advertise ?? "\($0.host):\($0.port)" },
            Column("HTTP", .number) { $0.httpAdvertise ?? "\($0.httpPort)" },
            Column("META", .label) { $0.meta },
            Column("TOPICS", .number) { Units.count($0.replicas) },
            Column("LEADS", .number) { Units.count($0.leaders) },
            Column("RTT", .number) { roundTrip(to: $0) },
            Column("CLOCK", .text) { clock(of: $0) },
            Column("VERSION", .text) { $0.version ?? "-" },
        ]
        // Feature levels differ only during an upgrade, and many clusters have no tags.
        if Set(nodes.compactMap(levels)).count > 1 {
            columns.append(Column("LEVELS", .label) { levels(of: $0) ?? "-" })
        }
        if nodes.contains(where: { $0.certificate != nil }) {
            columns.append(Column("CERTIFICATE", .text) { $0.certificate?.cell ?? "-" })
        }
        if nodes.contains(where: { !$0.tags.isEmpty }) {
            columns.append(Column("TAGS", .text) { $0.tags.joined(separator: " ") })
        }
        let rows = nodes.map { node in columns.map { $0.cell(node) } }
        Table(columns: columns.map(\.kind), rows: [columns.map(\.heading)] + rows).print()
    }

    /// A node that is down is shown in capitals, with the time since it entered that state.
    private static func state(of node: ClusterReport.Node) -> String {
        var text = node.isUp ? node.state : node.state.uppercased()
        if !node.isUp, let since = node.since {
            text += " " + Units.age(seconds: UInt64(max(0, -Units.secondsUntil(since))))
        }
        if node.leaving { return text + ", leaving" }
        return node.drained ? text + ", drained" : text
    }

    /// The offset is shown only if something is wrong with it.
    private static func clock(of node: ClusterReport.Node) -> String {
        guard node.isUp else { return "-" }
        let text = TimeReport.label(node.clock)
        guard node.clock != "ok", let offset = node.clockOffsetMs else { return text }
        return "\(text) \(Units.offset(milliseconds: offset))"
    }

    /// The feature levels that a node supports, such as `1-5`.
    private static func levels(of node: ClusterReport.Node) -> String? {
        guard let low = node.featureLevelMin, let high = node.featureLevelMax else { return nil }
        return low == high ? "\(low)" : "\(low)-\(high)"
    }

    private static func roundTrip(to node: ClusterReport.Node) -> String {
        guard node.isUp, let milliseconds = node.rttMs else { return "-" }
        return String(format: "%.2f ms", milliseconds)
    }
}
