import WiberBackup
package import WiberBase
import WiberLog

/// The progress of a read from segments.
package enum ReadEvent {
    /// The read has succeeded. `token` is the latest one that was issued for it.
    case done([Chunk], token: UInt64)
    /// The read has failed, and no repair has helped.
    case failed
    /// Retention has deleted the file.
    ///
    /// Only a ``ReadKind/trimmable`` read ends this way.
    case trimmed
    /// The read has found corruption and waits for a repair.
    ///
    /// Another event follows.
    case waitingForRepair
    /// The read has been started again under a new token.
    ///
    /// Another event follows.
    case reissued(token: UInt64)
}

/// Determines how a read treats failures.
package enum ReadKind {
    /// Waits for the repair of corruption.
    case plain
    /// Like `plain`, but ends with ``ReadEvent/trimmed`` if retention has deleted the file.
    case trimmable
    /// Never waits for a repair, which may in turn depend on the peer that asked.
    case forPeer
    /// Fails at once on corruption that only a new compaction can repair.
    case forCompaction
}

/// A read from segments that has not ended.
package struct PendingRead {
    package let kind: ReadKind
    var plan: ReadPlan
    let handler: (ReadEvent) -> Void
    /// Corruption below this file offset has been repaired for this read, and must not recur.
    package var repairedBelow = 0
    /// The number of entries that the next repair requests.
    ///
    /// It doubles, because damage clusters.
    package var span: UInt64 = 1
    /// How often compaction has replaced the file during the read.
    var renewals = 0
    /// The result of a read from the archive, once it is known.
    var archived: Result<[Chunk], ArchiveError>?

    var group: GroupID { plan.group }

    /// Ends the read with ``ReadEvent/failed``.
    package func fail() { handler(.failed) }
}
