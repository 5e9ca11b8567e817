import Foundation
import WiberShardContext

/// Metrics in Prometheus's text form (exposition format 0.0.4).
enum MetricsText {
    /// Groups the samples by metric name, as the format requires.
    static func render(_ metrics: [Metric]) -> String {
        var order: [String] = []
        var lines: [String: [Metric]] = [:]
        for metric in metrics {
            if lines[metric.name] == nil { order.append(metric.name) }
            lines[metric.name, default: []].append(metric)
        }
        var text = ""
        for name in order {
            for (index, metric) in (lines[name] ?? []).enumerated() {
                if index == 0 {
                    text += "# HELP \(name) \(escaped(metric.help))\n"
                    text += "# TYPE \(name) \(metric.kind.rawValue)\n"
                }
                text += "\(name)\(metric.suffix)\(labels(metric.labels)) \(number(metric.value))\n"
            }
        }
        return text
    }

    private static func labels(_ labels: [(String, String)]) -> String {
        guard !labels.isEmpty else { return "" }
        let fields = labels.map { "\($0.0)=\"\(escaped($0.1, quotes: true))\"" }
        return "{" + fields.joined(separator: ",") + "}"
    }

    /// Escapes backslashes and newlines.
    ///
    /// Quotes are escaped only in label values.
    private static func escaped(_ text: String, quotes: Bool = false) -> String {
        let special = text.utf8.contains {
            $0 == UInt8(ascii: "\\") || $0 == UInt8(ascii: "\n")
                || quotes && $0 == UInt8(ascii: "\"")
        }
        guard special else { return text }
        let plain = text.replacing("\\", with: "\\\\").replacing("\n", with: "\\n")
        return quotes ? plain.replacing("\"", with: "\\\"") : plain
    }

    private static func number(_ value: Double) -> String {
        if value.isNaN { return "NaN" }
        if value.isInfinite { return value > 0 ? "+Inf" : "-Inf" }
        return value == value.rounded() && abs(value) < 1e15
            ? String(Int64(value)) : String(value)
    }
}
