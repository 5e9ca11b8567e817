public import WiberBase

/// The timing of lame duck mode.
public struct LameDuckConfiguration: Equatable, Sendable {
    /// The maximum time from the request to the shutdown.
    ///
    /// A node without clients shuts down at once.
    public var duration = Instant.Span.seconds(120)
    /// The part of ``duration`` in which clients can leave by themselves.
    ///
    /// After it, the node disconnects them gradually.
    public var grace = Instant.Span.seconds(10)

    /// Creates nats-server's defaults: two minutes, with ten seconds of grace.
    public init() {}
}
