import Histogram

/// Counts durations, with three significant digits.
package struct LatencyHistogram: Sendable {
    /// In nanoseconds, up to an hour.
    private var histogram = Histogram<UInt64>(
        highestTrackableValue: 3_600_000_000_000,
        numberOfSignificantValueDigits: .three
    )

    /// Creates an empty histogram.
    package init() {}

    /// The number of recorded durations.
    package var count: UInt64 { histogram.totalCount }
    /// The longest recorded duration, in nanoseconds.
    package var longest: UInt64 { histogram.maxRecorded }

    /// Counts a duration; more than an hour counts as an hour.
    package mutating func record(nanoseconds: UInt64) {
        _ = histogram.record(min(nanoseconds, histogram.highestTrackableValue))
    }

    /// Merges another histogram into this one.
    package mutating func add(_ other: LatencyHistogram) { histogram.add(other.histogram) }

    /// The duration in nanoseconds at the quantile `share`, from 0 to 1; 0 if there are no samples.
    package func percentile(_ share: Double) -> UInt64 {
        guard count > 0 else { return 0 }
        return min(longest, histogram.valueAtPercentile(min(max(share, 0), 1) * 100))
    }
}
