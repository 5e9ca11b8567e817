import WiberBase

/// Doubles a leader's stall timeout while it keeps stepping down for lack of progress.
///
/// On a slow link, one large entry can take longer than the timeout under every leader.
struct StallBackoff: Sendable {
    private static let memory = Instant.Span.seconds(300)
    private static let doublingsMax: UInt64 = 4

    private var doublings: UInt64 = 0
    private var lastStall = Instant.zero

    func timeout(atLeast shortest: Instant.Span, at now: Instant) -> Instant.Span {
        shortest.scaled(by: 1 << recentDoublings(at: now))
    }

    mutating func steppedDown(at now: Instant) {
        doublings = min(recentDoublings(at: now) + 1, Self.doublingsMax)
        lastStall = now
    }

    private func recentDoublings(at now: Instant) -> UInt64 {
        now.since(lastStall) < Self.memory ? doublings : 0
    }
}
