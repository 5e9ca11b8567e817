/// One sample of `/metrics`.
public struct Metric: Sendable {
    /// The Prometheus type of a metric.
    public enum Kind: String, Sendable {
        /// A value that only increases.
        case counter
        /// A value that can increase and decrease.
        case gauge
        /// Counts observations in cumulative buckets. ``Metric/suffix`` names the series.
        case histogram
    }
    /// The Prometheus name, without ``suffix``.
    public var name: String
    /// `_bucket`, `_sum` or `_count` for a series of a histogram, and otherwise empty.
    public var suffix = ""
    /// The `HELP` text.
    public var help: String
    /// The Prometheus type.
    public var kind: Kind
    /// The label names and values, in the order in which they are printed.
    public var labels: [(String, String)]
    /// The current value.
    public var value: Double
    /// Creates a sample.
    public init(
        name: String,
        help: String,
        kind: Kind,
        labels: [(String, String)],
        value: Double
    ) {
        self.name = name
        self.help = help
        self.kind = kind
        self.labels = labels
        self.value = value
    }
}

extension Metric {
    /// Creates a counter without labels.
    package static func counter(
        _ name: String,
        _ help: String,
        _ value: some BinaryInteger
    ) -> Metric {
        Metric(name: name, help: help, kind: .counter, labels: [], value: Double(value))
    }

    /// Returns the sample with these labels.
    package func labelled(_ labels: [(String, String)]) -> Metric {
        var metric = self
        metric.labels = labels
        return metric
    }

    /// Creates a gauge without labels.
    package static func gauge(_ name: String, _ help: String, _ value: some BinaryInteger) -> Metric
    {
        Metric(name: name, help: help, kind: .gauge, labels: [], value: Double(value))
    }
}
