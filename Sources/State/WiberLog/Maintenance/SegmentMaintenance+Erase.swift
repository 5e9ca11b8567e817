public import WiberBase

/// Erases message bodies from the disk (docs/design/segments.md#erasure).
///
/// An entry that requests an erasure starts a new segment, so that the previous one can be
/// compacted.
///
/// Each segment records the last entry whose erasures it reflects. After a restart, only this
/// record proves an erasure.
///
/// Replaced segments and all current WAL files are overwritten with zeros before they are deleted
/// or reused.
extension SegmentMaintenance {
    /// Flushes and syncs a group's entries through one that requests an erasure.
    ///
    /// - Returns: `true` once they are in synced segments, or if the replica was removed.
    public func flushForErasure(_ group: GroupID, through entry: LogIndex) -> Bool {
        guard let slot = logs.slots[group], logs.groups[slot].removal == nil else { return true }
        guard !logs.groups[slot].isImpaired else { return false }
        logs.groups[slot].eraseThrough = max(logs.groups[slot].eraseThrough, entry)
        guard logs.groups[slot].synced < entry else { return true }
        segments.flush(group)
        return false
    }

    /// Schedules all current write-ahead log files to be zeroed once they are no longer needed.
    public func overwriteLog() { writer.wal.markStale() }

    /// Whether any file that ``overwriteLog()`` scheduled has not been zeroed yet.
    public var isOverwritingLog: Bool { !writer.wal.stale.isEmpty }

    /// Whether a segment file of the group waits to be zeroed.
    public func isOverwriting(_ group: GroupID) -> Bool {
        guard let slot = logs.slots[group] else { return false }
        let directory = logs.groups[slot].record.directory(0) + "/"
        return segments.overwrites.contains { $0.path.hasPrefix(directory) }
            || segments.overwriting.contains { $0.hasPrefix(directory) }
    }

    /// Whether any file waits to be zeroed.
    public var hasOverwrites: Bool { !segments.overwrites.isEmpty || !writer.wal.stale.isEmpty }

    /// Sets the number of bytes that may be zeroed until the next call.
    public func allowOverwriting(_ bytes: Int) { segments.overwriteAllowance = bytes }
}
