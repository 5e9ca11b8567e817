public import WiberBase

/// The `clock` section of the configuration.
public struct ClockSettings: Equatable, Sendable {
    /// A node's response to a wrong clock.
    ///
    /// Cluster time is used under every policy.
    public enum Policy: String, CaseIterable, Sendable {
        /// The node only reports the wrong clock.
        case observe
        /// An outlier transfers its leaderships and does not campaign.
        case protect
        /// In addition, a leader refuses publishes unless a majority of the clocks agree.
        case strict
    }

    /// A node's response to a wrong clock.
    public var policy = Policy.protect
    /// The system clock's maximum error, used when the kernel reports none.
    public var assumedError = Instant.Span.milliseconds(10)
    /// The maximum rate error of a monotonic clock, in parts per million.
    ///
    /// The default is the largest frequency correction that NTP applies (RFC 5905, MAXFREQ).
    public var driftMax: UInt64 = 500

    /// Creates the default settings.
    public init() {}

    /// The maximum drift between two monotonic clocks during `span`, in nanoseconds.
    func drift(over span: Instant.Span) -> Int64 {
        Int64(clamping: (span.nanoseconds / 1_000_000 + 1) * 2 * driftMax)
    }
}

/// Thresholds of the clocks, in nanoseconds.
enum ClockLimits {
    /// A clock that is further than this from cluster time gets a warning.
    static let warningOffset: Int64 = 50_000_000
    /// A clock that is further than this from cluster time is an outlier.
    static let outlierOffset: Int64 = 500_000_000
    /// A timestamp that is further than this ahead of cluster time is in the future.
    static let leadMax: UInt64 = 1_000_000_000
    /// Clock readings are clamped to this, the year 2116, so that no sum of offsets overflows.
    static let readingMax: UInt64 = 1 << 62
    /// The largest plausible reading of a monotonic clock: 18 years.
    static let uptimeMax: UInt64 = 1 << 59
    /// The largest error that a clock can claim: one hour.
    static let errorMax: UInt64 = 3_600_000_000_000
}
