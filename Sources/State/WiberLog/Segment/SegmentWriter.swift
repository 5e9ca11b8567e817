public import WiberBase

/// Moves committed entries to the segment files of their groups, and deletes files.
///
/// Its methods queue work, which ``LogStore/nextFlush(summarizing:)`` takes as one ``FlushJob``.
public final class SegmentWriter {
    let logs: GroupLogs
    let writer: LogWriter
    /// Writes the checkpoints of topics.
    public let checkpoints: CheckpointWriter

    var isSyncRequested = false
    var dirtyFiles: Set<String> = []
    var dirtyDirectories: Set<String> = []
    var dirtySlots: Set<LogSlot> = []
    var removals: [String] = []
    var leaving = LeavingFiles()
    var repairs = RingBuffer<PendingRepair>()
    var compaction: SegmentCompaction?
    /// Files to zero before their deletion, those in progress, and the byte budget for zeroing.
    var overwriting: Set<String> = []
    var overwrites: [Overwrite] = []
    var overwriteAllowance = 0
    /// Slots whose snapshot waits to be written, and slots whose snapshot is durable.
    var installs: [LogSlot] = []
    var written: [LogSlot] = []
    var flushInFlight: UInt64?
    var nextFlushNumber: UInt64 = 1

    init(_ writer: LogWriter) {
        logs = writer.logs
        checkpoints = CheckpointWriter(writer.logs)
        self.writer = writer
    }

    /// Schedules a flush of the group's entries, and returns `false` if none can free memory.
    public func hurry(_ group: GroupID) -> Bool {
        guard let slot = logs.slots[group] else { return false }
        let log = logs.groups[slot]
        if log.flushable > log.flushed { logs.addDue(slot) }
        return log.flushable > log.flushed || log.durable < log.last.index
    }

    /// Moves all committed entries to segments and syncs them, for a clean shutdown.
    public func flushAll() {
        isSyncRequested = true
        for slot in logs.groups.indices
        where logs.groups[slot].flushable > logs.groups[slot].flushed {
            logs.addDue(slot)
        }
    }

    /// Moves one group's committed entries to segments, and syncs them.
    public func flush(_ group: GroupID) {
        guard let slot = logs.slots[group] else { return }
        if logs.groups[slot].flushable > logs.groups[slot].flushed { logs.addDue(slot) }
        isSyncRequested = true
    }

    /// Checks that a leader's entries would not replace committed ones.
    ///
    /// - Returns: `nil` if they may be accepted. Otherwise the caller must refuse them. `isNew` is
    ///   set once per divergence, and the next flush then copies the entries to quarantine.
    public func checkAppend(
        _ group: GroupID,
        leader term: Term,
        previous: EntryID,
        _ chunks: [Chunk]
    ) -> (divergence: Divergence, isNew: Bool)? {
        guard !chunks.isEmpty, let slot = logs.slots[group],
            previous.index < logs.groups[slot].knownCommit,  // This spares a copy of the log.
            let found = Divergence(logs.groups[slot], leader: term, previous: previous, chunks)
        else { return nil }
        let isNew = logs.groups[slot].divergence?.entries != found.entries
        logs.groups[slot].divergence = found
        if isNew { repairs.append(found.copy(from: logs.groups[slot])) }
        return (found, isNew)
    }
}
