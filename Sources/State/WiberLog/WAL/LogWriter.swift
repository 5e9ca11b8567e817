public import WiberBase

/// Writes the files that all groups share: the write-ahead log (WAL), the hard states, the list of
/// groups, the durable mark and the superblock (docs/design/resources.md#adding-shards).
///
/// Its methods queue writes, which ``LogStore/nextJob()`` takes as one ``LogJob``.
public final class LogWriter {
    let logs: GroupLogs
    /// Logs that were replaced or removed in memory, while there was no space to record it.
    struct ChangedLogs: Sendable {
        var installed: [LogSlot] = []
        var completions: [LogCompletion] = []
    }
    /// The identity and feature level of the data directory.
    public internal(set) var superblock: Superblock
    var wal: WriteAheadLog
    var queue = EntryQueue()
    /// For each slot with an unwritten hard state, ``EntryQueue/appendedTotal`` at the change.
    var changedHard: [LogSlot: UInt64] = [:]
    /// Slots whose log start or end has changed, so that their hard state record must be written.
    var changedEnds: Set<LogSlot> = []
    var registrations: [LogSlot] = []
    /// Slots whose repaired tail must be written again, and markers that wait to be written.
    var healing: [LogSlot] = []
    var marks: [(slot: LogSlot, kind: RecordHeader.Kind)] = []
    var isSuperblockChanged = false
    var isClosingBatchDue = false
    var removalsAfterJob: [String] = []
    var jobInFlight: UInt64?
    var nextJobNumber: UInt64 = 1
    var changedLogs = ChangedLogs()
    /// Whether the last flush attempt found the disk full.
    var hasMetFullDisk = false
    var isPreparing = false

    init(_ logs: GroupLogs, superblock: Superblock, wal: WriteAheadLog) {
        self.logs = logs
        self.superblock = superblock
        self.wal = wal
    }

    /// The total size of all entries appended since the store was opened, in bytes.
    public var appendedBytes: UInt64 { queue.appendedBytes }

    /// Adds a group, which the next job records ahead of the group's first entry.
    ///
    /// - Parameters:
    ///   - group: The topic's ID, or the meta group.
    ///   - name: The topic's name. Ignored for the meta group.
    ///   - since: The index of the meta entry that places the group on this node.
    /// - Returns: `false` if `name` is not valid in a path or differs from the registered name.
    ///   Also `false` if a removed replica still has files, or was removed after `since`.
    @discardableResult
    public func register(
        _ group: GroupID,
        name: String,
        since: LogIndex = .zero
    ) -> Bool {
        let name = group == .meta ? "" : name
        if let slot = logs.slots[group] {
            return logs.groups[slot].record.name == name && revive(slot, since)
        }
        guard GroupRecord.isValidName(name, of: group) else { return false }
        let record = GroupRecord(group: group, number: 0, name: name, since: since)
        let (number, former) = logs.removed.place(record, in: &logs.groups)
        if let former { logs.slots[former] = nil }
        logs.slots[group] = number
        registrations.append(number)
        return true
    }

    /// Appends entries, and first discards any entries at or above the first new index.
    ///
    /// - Parameters:
    ///   - group: The group that owns the log.
    ///   - chunks: Entries of this group with consecutive indexes.
    ///   - tag: The term in which the append was decided. The completion returns it.
    /// - Precondition: The group is registered. No committed entry is dropped, and no gap is left.
    public func append(_ group: GroupID, _ chunks: [Chunk], tag: Term) {
        guard let first = chunks.first else { return }
        let slot = logs.known(group)
        if first.id.index <= logs.groups[slot].last.index {
            logs.unflushedBytes -= logs.groups[slot].truncate(from: first.id.index)
        }
        for chunk in chunks {
            invariant(chunk.header.group == group, "chunk of \(chunk.header.group) in \(group)")
            logs.groups[slot].append(chunk)
            queue.append(EntryQueue.Entry(slot: slot, chunk: chunk, tag: tag))
            logs.unflushedBytes += chunk.bytes.count
            if chunk.isLarge, !logs.largeSlots.contains(slot) { logs.largeSlots.append(slot) }
        }
    }

    /// Makes a group's term and vote durable, and reports it only after all earlier appends.
    public func persist(_ group: GroupID, term: Term, votedFor: NodeID) {
        let slot = logs.known(group)
        logs.groups[slot].hard.term = term
        logs.groups[slot].hard.votedFor = votedFor
        changedHard[slot] = queue.appendedTotal
    }

    /// Binds this directory to a cluster and a node ID with the next job.
    public func bind(clusterID: UniqueID, nodeID: NodeID) {
        superblock.clusterID = clusterID
        superblock.nodeID = nodeID
        isSuperblockChanged = true
    }

    /// Records a higher feature level with the next job, ahead of that job's other writes.
    public func raise(to level: FeatureLevel) {
        guard level > superblock.level else { return }
        superblock.level = level
        isSuperblockChanged = true
    }

    /// Advances a group's commit index, which allows those entries to move to segments.
    public func commit(_ group: GroupID, through index: LogIndex) {
        let slot = logs.known(group)
        logs.groups[slot].advance(commit: index)
        wal.noteCommit(of: &logs.groups[slot])
        logs.noteFlushable(slot)
    }

    /// Whether the last batch still needs a ``writeClosingBatch()``
    /// (docs/design/write-ahead-log.md#torn-writes).
    ///
    /// Write it at a clean shutdown and after 20 ms without jobs, even if entries wait for disk space.
    public var needsClosingBatch: Bool {
        !wal.isProven && !isClosingBatchDue && jobInFlight == nil
    }

    /// Schedules the jobs that record how far the log is durable.
    public var durableMark: DurableMark {
        get { wal.mark }
        _modify { yield &wal.mark }
    }

    /// Makes the next job record that all earlier batches are durable.
    public func writeClosingBatch() {
        if !wal.isProven { isClosingBatchDue = true }
    }

    /// Whether the last flush found the disk full and the WAL needs another file.
    public var isOutOfSpace: Bool { hasMetFullDisk && wal.lacksFile }

    /// Whether a WAL file is ready to follow the active one.
    public var hasSpareFile: Bool { !wal.free.isEmpty }

    /// Records that the flush in flight found the disk full, so that log jobs create no files.
    public func flushMetFullDisk() { hasMetFullDisk = true }

    /// Records how much space the file system has.
    public func setSpace(_ level: SpaceLevel) { wal.space = level }

    /// Restarts a removed group with an empty log and its earlier term and vote.
    ///
    /// - Returns: `false` if its old files still exist, or it was removed after `since`.
    func revive(_ slot: LogSlot, _ since: LogIndex) -> Bool {
        guard let removal = logs.groups[slot].removal else { return true }
        guard removal == .gone, logs.groups[slot].record.since <= since else { return false }
        logs.groups[slot].removal = nil
        logs.groups[slot].hard.epoch = 0
        logs.groups[slot].record.since = since
        logs.removed.count -= 1
        scheduleRecord(slot)
        return true
    }

    /// Schedules a group's record, whose two copies are written before and after its hard state
    /// record.
    func scheduleRecord(_ slot: LogSlot) {
        logs.groups[slot].record.generation += 1
        if !registrations.contains(slot) { registrations.append(slot) }
    }
}
