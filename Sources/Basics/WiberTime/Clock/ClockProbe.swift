public import WiberBase

/// The clock readings in a peer's heartbeat.
///
/// With the time of arrival, they are the four timestamps of an NTP exchange (RFC 5905 §8). All
/// four come from monotonic clocks, so a step of either system clock cannot corrupt a measurement.
public struct ClockProbe: Equatable, Sendable {
    /// Changes whenever the peer restarts.
    public var incarnation: UInt64
    /// When this node sent the last heartbeat that the peer received, on this node's clock.
    public var echo: Instant
    /// The time from the peer's receipt of that heartbeat until `sentAt`.
    public var echoAge: Instant.Span
    /// When the peer sent this heartbeat, on the peer's monotonic clock.
    public var sentAt: Instant
    /// The peer's system clock at `sentAt`.
    public var wall: Timestamp
    /// The maximum error that the peer claims for its system clock.
    public var error: Instant.Span
    /// The peer's cluster time at `sentAt`; zero if no majority has confirmed it.
    public var clusterTime: Timestamp

    /// Creates a probe from values that need not be trustworthy.
    public init(
        incarnation: UInt64,
        echo: Instant,
        echoAge: Instant.Span,
        sentAt: Instant,
        wall: Timestamp,
        error: Instant.Span,
        clusterTime: Timestamp
    ) {
        self.incarnation = incarnation
        self.echo = echo
        self.echoAge = echoAge
        self.sentAt = sentAt
        self.wall = wall
        self.error = error
        self.clusterTime = clusterTime
    }
}
