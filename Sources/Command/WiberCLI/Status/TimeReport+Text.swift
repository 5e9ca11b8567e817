import WiberManagementAPI
import WiberTerminal

extension TimeReport {
    /// A clock's state as tables show it: an outlier stands out in capitals.
    static func label(_ state: String) -> String { state == "outlier" ? "OUTLIER" : state }

    /// The heading, the table, the alarms and the verdict.
    var text: String {
        var lines = ["Cluster time, as seen by \(node): \(estimate.prefix(23))Z"]
        let source = errorSource == "kernel" ? "reported by the kernel" : errorSource
        let error = "±\(Units.measured(milliseconds: errorMs)) (\(source))"
        lines.append("Clock error of \(node): \(error). Policy: \(policy).")
        lines += [""] + table.lines + [""]
        for topic in topicsAhead {
            let ahead = Units.measured(milliseconds: topic.aheadMs)
            lines.append(
                "ALARM: The timestamps of topic \(topic.topic) are \(ahead) ahead of cluster time."
            )
        }
        return (lines + [verdict]).map(Terminal.safe).joined(separator: "\n")
    }

    private var table: Table {
        let heading = ["NODE", "STATE", "VS CLUSTER", "VS \(node)", "BOUND", "RTT"]
        let rows = clocks.map { clock -> [String] in
            let numbers: [String?] = [
                clock.clusterOffsetMs.map { Units.offset(milliseconds: $0) },
                clock.offsetMs.map { Units.offset(milliseconds: $0) },
                clock.boundMs.map { "±\(Units.measured(milliseconds: $0))" },
                clock.rttMs.map { Units.measured(milliseconds: $0) },
            ]
            return [clock.node, Self.label(clock.state)] + numbers.map { $0 ?? "-" }
        }
        return Table(
            columns: [.text, .label, .number, .number, .number, .number],
            rows: [heading] + rows
        )
    }

    private var verdict: String {
        let clocks = clocks
        let good = clocks.count { $0.state == "ok" }
        let counts = "\(good) of \(Units.count(clocks.count, "clock")) ok"
        let outliers = clocks.filter { $0.state == "outlier" }.map(\.node).joined(separator: ", ")
        let advice = outliers.isEmpty ? "" : " Correct the clock of \(outliers)."
        return switch quality {
        case "synchronized": "Synchronized: \(counts).\(advice)"
        case "disputed": "Disputed: no majority of the clocks agrees. Check NTP on all nodes."
        case "holdover": "Holdover: too few nodes answer. Time advances from the last agreement."
        case _: "Unsynchronized: \(node) has not measured a majority of the clocks yet."
        }
    }
}
