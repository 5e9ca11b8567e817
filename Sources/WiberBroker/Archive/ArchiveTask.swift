import WiberBackup
import WiberBase
import WiberTopic

/// What this node does about the archive.
struct Archiving {
    /// What is being exported: one run at a time.
    var export: Export?
    /// The attempts of this process.
    var attempts: UInt64 = 0
    /// Failures in a row, and when the next attempt may be made.
    var failures = 0
    var retryAt = Instant.zero
    /// Since when each topic has messages that are to be archived.
    var dueSince: [GroupID: Instant] = [:]
    /// Topics that have enough for an object, in the order in which they came: those of ``dueSince``.
    var queue: [GroupID] = []
    /// Topics of which it was said that there is no archive for them.
    var withoutArchive: Set<GroupID> = []

    /// A run on its way into the archive.
    struct Export {
        let group: GroupID
        let term: Term
        let run: ArchiveRun
        let name: ArchiveName
        let since: Instant
        var builder: ArchiveObjectBuilder
        var next: Sequence
        /// The read from disk that is under way.
        var isReading = false
        /// The job of the store that is under way.
        var put: UInt64?
        var isLateTold = false
    }
}
