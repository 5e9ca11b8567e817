import WiberBase
import WiberShardContext

/// The work on a topic's archive, which is valid only in the term in which this node leads it.
final class ArchiveProgress {
    let term: Term
    /// Whether a read or a job is in progress.
    var isBusy = false
    /// The object whose messages are being read.
    var export: ArchiveExport?
    /// The share of the node's capacity that the work in progress holds.
    var load = 0
    /// The sequences of the last upload, if it only replaced an object.
    var rewritten: Range<Sequence>?
    /// The object that is verified, and waits for its log entry.
    var uploaded: ArchivedRange?
    /// The last archive entry that this leader has appended.
    var lastEntry = LogIndex.zero
    /// The sequence that the next manifest should reach, and the time since which it is due.
    var round: (goal: Sequence, since: Instant)?
    /// The earliest time of the next round.
    var nextRound = Instant.zero
    var manifest = ManifestState()
    var stale = StaleObjects()
    /// The number of uploads that have failed in a row.
    var failureCount = 0
    /// The reason for the last of those.
    var failure: String?
    var retryAt = Instant.zero

    init(term: Term) { self.term = term }
}
