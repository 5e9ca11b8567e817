/// One figure of `/metrics`.
public struct Metric: Sendable {
    /// How a figure behaves.
    public enum Kind: String, Sendable {
        /// Only grows.
        case counter
        /// Moves freely.
        case gauge
        /// Counts observations in cumulative buckets. ``Metric/suffix`` names the series.
        case histogram
    }
    /// The name in Prometheus form.
    public var name: String
    /// `_bucket`, `_sum` or `_count` for a series of a histogram, and otherwise empty.
    public var suffix = ""
    /// What it counts, in a sentence.
    public var help: String
    /// How it behaves.
    public var kind: Kind
    /// What it is about.
    public var labels: [(String, String)]
    /// The figure.
    public var value: Double
    /// A figure.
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
    package static func counter(
        _ name: String,
        _ help: String,
        _ value: some BinaryInteger
    ) -> Metric {
        Metric(name: name, help: help, kind: .counter, labels: [], value: Double(value))
    }

    package static func gauge(_ name: String, _ help: String, _ value: some BinaryInteger) -> Metric
    {
        Metric(name: name, help: help, kind: .gauge, labels: [], value: Double(value))
    }
}
