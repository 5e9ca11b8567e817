import WiberBackup
import WiberBase
import WiberConsumer

/// The state that all requests of a node to one primary share (docs/design/copies.md#link-health).
///
/// Their responses wait in one connection, so the age of a request says nothing by itself. As for a
/// ``SilenceWatch``, a request is lost only if the answer to a later one has overtaken it.
final class PrimaryLink {
    /// The time without any input after which the primary is silent.
    private static let silenceMax = Instant.Span.seconds(10)
    /// The time within which a primary sends a response; it holds a request for up to 5 seconds.
    private static let responseTime = Instant.Span.seconds(8)
    /// The age of a request from which probes are sent, and the pause between two of them.
    private static let probing = (start: Instant.Span.seconds(6), pause: Instant.Span.seconds(2))
    private static let partSizeMin = 32 << 10
    /// With two turns, the link stays busy while one part is being stored.
    private static let turnsMin = 2

    private var lastProgress = Instant.zero
    /// The time at which the latest of the answered requests was sent.
    private var answeredUntil = Instant.zero
    private var nextProbe = Instant.zero

    private var window = FlowWindow(isForCopy: true)
    private var adaptedAt = Instant.zero
    /// The size of the larger recent parts, which a large log entry can raise.
    private var recentSize = PrimaryLink.partSizeMin

    // MARK: Progress

    func didProgress(at now: Instant) { lastProgress = now }

    func didAnswer(requestOf sent: Instant) { answeredUntil = max(answeredUntil, sent) }

    func isSilent(since sent: Instant, at now: Instant) -> Bool {
        now.since(max(sent, lastProgress)) >= Self.silenceMax
    }

    func hasOvertaken(requestOf sent: Instant) -> Bool { answeredUntil >= sent + Self.responseTime }

    /// Returns whether the sender of an unanswered request must send a probe now.
    func takeProbe(forRequestOf sent: Instant, at now: Instant) -> Bool {
        guard now >= max(sent + Self.probing.start, nextProbe) else { return false }
        nextProbe = now + Self.probing.pause
        return true
    }

    // MARK: The window

    /// The size of the next part, in bytes.
    var partSize: Int {
        min(max(window.bytes / OriginLinks.turnsMax, Self.partSizeMin), BackupPart.sizeMax)
    }

    /// The number of topics that may ask for their backlog at a time.
    var turnCount: Int {
        min(
            max(window.bytes / max(1, min(recentSize, BackupPart.sizeMax)), Self.turnsMin),
            OriginLinks.turnsMax
        )
    }

    /// Adapts the window to a part that the primary has not held, at most once in a round trip.
    ///
    /// A part that `isLast` has not filled its share, and so cannot justify a larger window.
    func didReceivePart(ofSize size: Int, isLast: Bool, requestedAt sent: Instant, at now: Instant)
    {
        recentSize = max(size, recentSize / 2)
        var next = window
        next.adapt(to: now.since(sent))
        guard sent >= adaptedAt, !isLast || next.bytes < window.bytes else { return }
        window = next
        adaptedAt = now
    }
}
