import WiberBase

/// Tells a lost request or a dead consumer from a slow link.
///
/// A timeout cannot, because one large message may take minutes. So silence is answered with a
/// probe. A link keeps its order, so whatever has not arrived before the probe's answer is lost.
struct SilenceWatch {
    enum Verdict {
        case waiting
        /// The caller must send a probe.
        case probe
        /// The origin answers, but what was expected is lost.
        case lost
    }

    /// The silence after which the first probe is sent, and the longest pause between two.
    private static let pauses = (first: Instant.Span.seconds(3), last: Instant.Span.seconds(20))
    /// The silence after which the origin is reported as unreachable.
    private static let reportTime = Instant.Span.seconds(8)

    private var since: Instant
    private var pause = Self.pauses.first
    private var nextProbe: Instant
    /// The numbers of the probes in this silence.
    private var probes: [UInt64] = []
    private var answeredAt: Instant?

    /// Starts to wait at `now`, when a request is sent or something has arrived.
    init(at now: Instant) { (since, nextProbe) = (now, now + Self.pauses.first) }

    func isUnreachable(at now: Instant) -> Bool {
        answeredAt == nil && now.since(since) >= Self.reportTime
    }

    /// Returns what to do; `grace` is the time that the origin itself may take.
    func verdict(at now: Instant, grace: Instant.Span) -> Verdict {
        guard let answeredAt else { return now >= nextProbe ? .probe : .waiting }
        return now.since(answeredAt) >= grace ? .lost : .waiting
    }

    mutating func didProbe(_ number: UInt64, at now: Instant) {
        if probes.count == 64 { probes.removeFirst() }
        probes.append(number)
        nextProbe = now + pause
        pause = min(pause.scaled(by: 2), Self.pauses.last)
    }

    mutating func didReceive(answerTo number: UInt64, at now: Instant) {
        if answeredAt == nil, probes.contains(number) { answeredAt = now }
    }
}
