import WiberBase

/// The limits on waiting, adapted to slow disks and links (docs/invariants.md, "Slow is not dead").
extension ShardCore {
    var leaderWait: Instant.Span { adapted(limits.leaderWait) }
    var repairWait: Instant.Span { max(adapted(limits.repairWait), repairAnswerWait.scaled(by: 3)) }
    var repairAnswerWait: Instant.Span {
        repairPace.answerWait(atLeast: limits.repairAnswerWait, among: peers)
    }

    func adapted(_ wait: Instant.Span) -> Instant.Span {
        max(diskPace.extended(wait, at: time.now), peers.longestRoundTrip.scaled(by: 6))
    }
}
