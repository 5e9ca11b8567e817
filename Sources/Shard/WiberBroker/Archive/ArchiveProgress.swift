package import WiberBase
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

/// The state of a topic's archive, as one replica knows it.
package struct ArchiveStatus: Equatable {
    /// The number of objects with messages.
    package var objects = 0
    /// Their total size, in bytes.
    package var bytes: UInt64 = 0
    /// The first sequence that is not in the archive.
    package var end = Sequence.zero
    /// The size of the topic's segments on this node, in bytes.
    package var localBytes: UInt64 = 0
    /// The number of messages that are not in the archive yet.
    package var backlogMessages: UInt64 = 0
    /// An estimate of their size, in bytes.
    package var backlogBytes: UInt64 = 0
    /// The sequence before which the newest manifest can restore messages; only on the leader.
    package var restorableEnd: Sequence?
    /// For how long the next manifest has been due; only on the leader.
    package var lag = Instant.Span.seconds(0)
    /// The reason why uploads fail; only on the leader.
    package var failure: String?
}
