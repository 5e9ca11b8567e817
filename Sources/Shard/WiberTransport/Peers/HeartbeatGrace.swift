import WiberBase

/// The extra silence that a node with late heartbeats asks its peers to tolerate
/// (docs/design/elections.md#paced-failover).
///
/// It at most doubles with each late round, so a node that gets stuck all at once has little of it.
struct HeartbeatGrace {
    /// The gap between two rounds from which the second one is late.
    static let lateAfter = Instant.Span.milliseconds(150)
    /// The grace after the first late round.
    static let first = Instant.Span.milliseconds(400)
    static let longest = Instant.Span.seconds(8)
    /// The time without a late round after which the grace halves.
    private static let halfLife = Instant.Span.seconds(10)

    private(set) var span = Instant.Span.seconds(0)
    private var changedAt = Instant.zero

    /// Adapts the grace to a round of heartbeats that comes `gap` after the one before.
    mutating func update(gap: Instant.Span, at now: Instant) {
        if gap > Self.lateAfter, gap.scaled(by: 4) > span {
            let allowed = min(max(span.scaled(by: 2), Self.first), Self.longest)
            span = max(span, min(gap.scaled(by: 2), allowed))
            changedAt = now
        } else if now.since(changedAt) > Self.halfLife {
            span = span > Self.first ? Instant.Span(nanoseconds: span.nanoseconds / 2) : .seconds(0)
            changedAt = now
        }
    }
}
