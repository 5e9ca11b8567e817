import WiberJSON
import WiberNode

/// The series of the cluster, a topic, a consumer or a queue, merged from the parts of all nodes.
package struct SeriesReport {
    /// The names of a node's counters, which the buckets of ``latencyNames`` follow.
    private static let trafficNames = [
        "published_messages", "delivered_messages", "received_bytes", "sent_bytes",
    ]
    private static let latencyNames = ["publish", "commit", "fsync"]
    private static let bucketCount = NodeLoad.latencyBounds.count + 1

    private let key: SeriesKey
    private let window: SeriesWindow
    private let parts: [(node: String, part: SeriesPart?)]

    /// Creates the report; the part of a node that did not answer is `nil`.
    package init(_ key: SeriesKey, _ window: SeriesWindow, parts: [(String, SeriesPart?)]) {
        self.key = key
        self.window = window
        self.parts = parts
    }

    /// The reply of the HTTP API.
    package var json: [UInt8] {
        let step = Int64(window.range.step / 1_000_000)
        var json = JSONWriter()
        json.object { json in
            json.field("range", window.range.rawValue)
            json.field("start_ms", signed: Int64(window.points.lowerBound) * step)
            json.field("step_ms", signed: step)
            json.field("incomplete", isIncomplete)
            json.array("nodes", parts) { json, entry in
                json.object { json in
                    json.field("id", entry.node)
                    json.field("answered", entry.part != nil)
                    json.field("since_ms", entry.part?.since.map { UInt64(clamping: $0) })
                }
            }
            json.object("series") { json in
                for (name, values) in columns {
                    json.array(name, values) { json, value in
                        guard let value, value.isFinite else { return json.null() }
                        let rounded = value < 1e12 ? (value * 1_000).rounded() / 1_000 : value
                        let text = Int(exactly: rounded).map { "\($0)" } ?? "\(rounded)"
                        json.rawValue(text.utf8)
                    }
                }
            }
        }
        return json.bytes
    }

    /// Whether a node has dropped points, or no node had space for the series at all.
    var isIncomplete: Bool {
        let answers = parts.compactMap(\.part)
        let filled = answers.filter { !$0.runs.isEmpty }
        return (filled.isEmpty ? answers : filled).contains(where: \.isIncomplete)
    }

    /// The values of each name, which are `nil` where no node has a sample.
    var columns: [(name: String, values: [Double?])] {
        if key.isOfQueue { return queueColumns }
        guard key == .node else {
            let names =
                key.owner == nil
                ? ["publish_rate", "refusal_rate", "messages", "bytes"]
                : ["ack_rate", "unprocessed_rate", "pending", "ack_pending"]
            return Self.columns(names, of: merged(width: names.count, rateCount: 2))
        }
        let width = Self.trafficNames.count + Self.latencyNames.count * Self.bucketCount
        let rows = merged(width: width, rateCount: width)
        var columns = Self.columns(Self.trafficNames, of: rows)
        for (index, name) in Self.latencyNames.enumerated() {
            let start = Self.trafficNames.count + index * Self.bucketCount
            for percent in [50, 99] {
                let values = rows.map { row in
                    row.flatMap { Self.percentile(percent, $0[start..<start + Self.bucketCount]) }
                }
                columns.append(("\(name)_latency_p\(percent)_ms", values))
            }
        }
        return columns
    }

    /// The columns from the numbers of a `JobLoad`, which have no waits while no job starts.
    private var queueColumns: [(name: String, values: [Double?])] {
        let rows = merged(width: 7, rateCount: 5)
        let started = rows.map { row in row.flatMap { $0[3] > 0 ? $0 : nil } }
        return Self.columns(["done_rate", "failure_rate", "death_rate"], of: rows) + [
            ("waiting", rows.map { $0?[5] }),
            ("wait_mean_ms", started.map { row in row.map { $0[4] / $0[3] / 1_000 } }),
            ("wait_max_ms", started.map { row in row.map { $0[6] / 1_000 } }),
        ]
    }

    private static func columns(
        _ names: [String],
        of rows: [[Double]?]
    ) -> [(name: String, values: [Double?])] {
        names.enumerated().map { column, name in (name, rows.map { $0?[column] }) }
    }

    /// Returns the mean rates and the peaks of each point, and ignores malformed runs.
    private func merged(width: Int, rateCount: Int) -> [[Double]?] {
        let count = window.points.count
        var rows = Array(repeating: [Double](repeating: 0, count: width), count: count)
        var ticks = Array(repeating: 0.0, count: count)
        for run in parts.flatMap({ $0.part?.runs.prefix(count) ?? [] }) {
            guard run.values.count == width, run.ticks > 0, (0..<count).contains(run.first),
                (0...count - run.first).contains(run.count)
            else { continue }
            for point in run.first..<run.first + run.count {
                // All nodes have traffic at once, but the leaders of a topic take turns.
                let covered = Double(run.ticks)
                ticks[point] = key == .node ? max(ticks[point], covered) : ticks[point] + covered
                for (column, value) in run.values.enumerated() {
                    let old = rows[point][column]
                    rows[point][column] = column < rateCount ? old + value : max(old, value)
                }
            }
        }
        return zip(rows, ticks).map { row, ticks in
            ticks == 0 ? nil : row.enumerated().map { $0 < rateCount ? $1 / ticks : $1 }
        }
    }

    /// Interpolates inside the bucket, like Prometheus does, and returns milliseconds.
    private static func percentile(_ percent: Int, _ buckets: ArraySlice<Double>) -> Double? {
        var rank = buckets.reduce(0, +) * Double(percent) / 100
        guard rank > 0 else { return nil }
        var lower = 0.0
        for (bound, count) in zip(NodeLoad.latencyBounds, buckets) {
            let upper = Double(bound) / 1_000
            if rank <= count { return lower + (upper - lower) * rank / count }
            (rank, lower) = (rank - count, upper)
        }
        return lower
    }
}
