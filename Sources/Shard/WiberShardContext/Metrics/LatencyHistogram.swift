package import WiberBase
package import WiberJSON

/// Counts durations in fixed buckets from 100 µs to 10 s.
package struct LatencyHistogram {
    /// The inclusive upper bound of each bucket, in microseconds.
    ///
    /// One more bucket counts all longer durations.
    package static let bounds: [UInt64] = [
        100, 250, 500, 1_000, 2_500, 5_000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000,
        1_000_000, 2_500_000, 5_000_000, 10_000_000,
    ]

    /// The observations in each bucket, which unlike in Prometheus are not cumulative.
    package private(set) var counts = [UInt64](repeating: 0, count: bounds.count + 1)
    /// The sum of all observations.
    ///
    /// In nanoseconds, a million messages per second that wait 10 ms would overflow it in 21 days.
    private(set) var sumMicroseconds: UInt64 = 0

    package init() {}

    /// Records `count` observations of the same duration.
    package mutating func record(_ duration: Instant.Span, count: UInt32 = 1) {
        let microseconds = duration.nanoseconds / 1_000
        let bucket = Self.bounds.firstIndex { microseconds <= $0 } ?? Self.bounds.count
        counts[bucket] &+= UInt64(count)
        sumMicroseconds &+= microseconds &* UInt64(count)
    }

    /// The `_bucket`, `_sum` and `_count` series of a Prometheus histogram, in seconds.
    package func metrics(name: String, help: String) -> [Metric] {
        Metric(name: name, help: help, kind: .histogram, labels: [], value: 0)
            .series(bounds: Self.bounds, counts: counts, sumMicroseconds: sumMicroseconds)
    }

    /// Writes the fields `bounds`, `counts` and `sum`, with durations in seconds.
    package func write(into json: inout JSONWriter) {
        json.array("bounds", Self.bounds) { $0.seconds(microseconds: $1) }
        json.array("counts", counts) { $0.number($1) }
        json.key("sum")
        json.seconds(microseconds: sumMicroseconds)
    }
}

extension Metric {
    /// Returns the `_bucket`, `_sum` and `_count` series with this name and these labels, in seconds.
    ///
    /// `bounds` are in microseconds. `counts` has one more bucket, and is not cumulative.
    package func series(bounds: [UInt64], counts: [UInt64], sumMicroseconds: UInt64) -> [Metric] {
        func sample(_ suffix: String, _ value: Double, _ more: [(String, String)]) -> Metric {
            var metric = labelled(labels + more)
            (metric.suffix, metric.value) = (suffix, value)
            return metric
        }
        let finite = bounds.map { bound in
            var json = JSONWriter()
            json.seconds(microseconds: bound)
            return String(decoding: json.bytes, as: UTF8.self)
        }
        var total: UInt64 = 0
        let buckets = zip(finite + ["+Inf"], counts).map { bound, count in
            total &+= count
            return sample("_bucket", Double(total), [("le", bound)])
        }
        let sum = Double(sumMicroseconds) / 1e6
        return buckets + [sample("_sum", sum, []), sample("_count", Double(total), [])]
    }
}
