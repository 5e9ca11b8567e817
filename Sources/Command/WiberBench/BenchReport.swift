import Foundation
package import WiberManagementAPI

/// Formats benchmark results as text, JSON or CSV.
package struct BenchReport {
    private static let shares = [
        ("p50", 0.5), ("p90", 0.9), ("p99", 0.99), ("p999", 0.999), ("max", 1),
    ]

    private let results: [BenchResult]

    /// Creates a report of one benchmark's results.
    package init(_ results: [BenchResult]) { self.results = results }

    /// One line for each role, followed by its latencies.
    package var text: String {
        results.map { result in
            let noun = result.noun ?? "messages of \(result.size) bytes"
            var lines = [
                "\(result.role) (\(result.clients)): \(result.messages) \(noun) in "
                    + String(format: "%.3f s: %.0f/s", result.seconds, result.rate)
            ]
            if result.noun == nil {
                lines[0] += String(format: ", %.1f MB/s", Double(result.size) * result.rate / 1e6)
            }
            if result.duplicates > 0 { lines.append("\(result.duplicates) were duplicates") }
            if let latencies = result.latencies {
                let times = Self.shares.map { name, share in
                    "\(name) " + String(format: "%.3f ms", Self.milliseconds(latencies, share))
                }
                lines.append("latency: " + times.joined(separator: ", "))
            }
            return lines.joined(separator: "\n")
        }.joined(separator: "\n")
    }

    /// An object whose `results` list has `role`, the throughput and, if measured, `latency_ms`.
    package var json: some Document {
        ["results": results.map(Self.fields)]
    }

    /// A header row, and one row for each role.
    package var csv: String {
        let heading =
            ["role", "clients", "messages", "size", "seconds", "per_second"]
            + Self.shares.map { "\($0.0)_ms" }
        let rows = results.map { result in
            [
                result.role, "\(result.clients)", "\(result.messages)", "\(result.size)",
                String(format: "%.6f", result.seconds), String(format: "%.1f", result.rate),
            ]
                + Self.shares.map { _, share in
                    result.latencies.map {
                        String(format: "%.6f", Self.milliseconds($0, share))
                    } ?? ""
                }
        }
        return ([heading] + rows).map { $0.joined(separator: ",") }.joined(separator: "\n")
    }

    private struct Fields: Document {
        let role: String
        let clients, messages, size: Int
        let seconds, perSecond, bytesPerSecond: Double
        let duplicates: Int?
        let latencyMs: [String: Double]?
    }

    private static func fields(_ result: BenchResult) -> Fields {
        Fields(
            role: result.role,
            clients: result.clients,
            messages: result.messages,
            size: result.size,
            seconds: result.seconds,
            perSecond: result.rate,
            bytesPerSecond: result.rate * Double(result.size),
            duplicates: result.duplicates > 0 ? result.duplicates : nil,
            latencyMs: result.latencies.map { latencies in
                Dictionary(
                    uniqueKeysWithValues: shares.map { ($0.0, milliseconds(latencies, $0.1)) }
                )
            }
        )
    }

    private static func milliseconds(_ latencies: LatencyHistogram, _ share: Double) -> Double {
        Double(latencies.percentile(share)) / 1e6
    }
}
