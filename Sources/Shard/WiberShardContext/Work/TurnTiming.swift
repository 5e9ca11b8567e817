public import WiberBase

/// How long a turn has kept the event loop busy, as the host measures it.
public struct TurnTiming: Sendable {
    /// A part of a turn.
    public enum Part: Equatable, Sendable {
        /// Handling the bytes of one read from a client or a peer.
        case input(ConnectionID)
        /// Handling any other event, such as the result of a disk job.
        case event
        /// The shard's work at the end of the turn.
        case end
        /// Performing the effects, most of which are writes to sockets.
        case output
        /// Collecting the data for an HTTP request.
        case inspection
    }

    /// The duration of all parts together.
    public private(set) var total = Instant.Span(nanoseconds: 0)
    /// The part that took longest.
    public private(set) var longest = Part.end
    private var longestSpan = Instant.Span(nanoseconds: 0)

    /// Creates the timing of a turn that has not begun.
    public init() {}

    /// Adds a part that has taken `span`.
    public mutating func add(_ part: Part, took span: Instant.Span) {
        total = Instant.Span(nanoseconds: total.nanoseconds &+ span.nanoseconds)
        if span > longestSpan { (longest, longestSpan) = (part, span) }
    }
}
