import WiberBackup
import WiberBase
import WiberTopic

/// A run of messages that is being written to the archive as one object.
struct ArchiveExport {
    let group: GroupID
    /// The term in which this node chose the run.
    let term: Term
    let run: ArchiveRun
    let name: ArchiveName
    /// The time at which the export started.
    let since: Instant
    var builder: ArchiveObjectBuilder
    /// The next sequence to add to ``builder``.
    var next: Sequence
    /// Whether a disk read is in progress.
    var isReading = false
    /// The token of the write job, or `nil` while the messages are still being read.
    var writeToken: UInt64?
    /// Whether the warning about a slow export has been logged.
    var hasWarned = false
}
