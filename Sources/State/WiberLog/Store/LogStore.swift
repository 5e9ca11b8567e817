public import WiberBase

/// The Raft logs and hard states of all groups of a shard, stored in one data directory.
///
/// The store makes no system calls after ``open(_:options:identity:)``
/// (docs/invariants.md, "Pure core"). It returns pending writes as a ``LogJob`` or a ``FlushJob``.
/// The caller runs the job and passes it back to `complete(_:)`. At most one job of each kind is in
/// flight.
///
/// All groups share one write-ahead log (WAL). Committed entries later move to the segment files of
/// their group.
public struct LogStore: Sendable {
    struct Pending: Sendable {
        var slot: Int
        var chunk: Chunk
        var tag: Term
    }
    /// Logs that were replaced or removed in memory, while there was no space to record it.
    struct ChangedLogs: Sendable {
        var installed: [Int] = []
        var completions: [LogCompletion] = []
    }

    /// The identity and feature level of the data directory.
    public internal(set) var superblock: Superblock
    /// Cumulative counts since the store was opened.
    public internal(set) var counters = LogStatistics()
    package let options: LogOptions
    var wal: WriteAheadLog
    var groups: [GroupLog] = []
    var slots: [GroupID: Int] = [:]

    // Work for the next log job.
    var queue = RingBuffer<Pending>()
    var queuedBytes = 0
    /// The total size of all entries appended since the store was opened, in bytes.
    public private(set) var appendedBytes: UInt64 = 0
    /// The numbers of entries that have ever entered and left the queue.
    var queuedTotal: UInt64 = 0
    var takenTotal: UInt64 = 0
    /// For each slot with an unwritten hard state, ``queuedTotal`` at the time of the change.
    var changedHard: [Int: UInt64] = [:]
    /// Slots whose log start or end has changed, so that their hard slot must be written.
    var changedEnds: Set<Int> = []
    var registrations: [Int] = []
    /// Slots whose repaired tail must be written again, and markers that wait to be written.
    var healing: [Int] = []
    var marks: [(slot: Int, kind: RecordHeader.Kind)] = []
    var isSuperblockChanged = false
    var isSealRequested = false
    var removalsAfterJob: [String] = []
    var jobInFlight: UInt64?
    var nextJobNumber: UInt64 = 1

    // Work for the next flush job.
    var due: [Int] = []
    var isSyncRequested = false
    var dirtyFiles: Set<String> = []
    var dirtyDirectories: Set<String> = []
    var dirtySlots: Set<Int> = []
    var removals: [String] = []
    var leaving = LeavingFiles()
    var repairs = RingBuffer<PendingRepair>()
    var compaction: SegmentCompaction?
    /// Files to zero before their deletion, those in progress, and the byte budget for zeroing.
    var overwriting: Set<String> = []
    var overwrites: [Overwrite] = []
    var overwriteAllowance = 0
    /// Slots whose snapshot waits to be written, and slots whose snapshot is durable.
    var installs: [Int] = []
    var written: [Int] = []
    var removed = RemovedSlots()
    var changedLogs = ChangedLogs()
    var flushInFlight: UInt64?
    /// Whether the last flush attempt found the disk full.
    var hasMetFullDisk = false
    var isPreparing = false
    var nextFlushNumber: UInt64 = 1

    // Memory accounting.
    var unflushedBytes = 0
    var retainedBytes = 0
    var retained = RingBuffer<(slot: Int, through: LogIndex)>()

    init(superblock: Superblock, options: LogOptions, wal: WriteAheadLog) {
        self.superblock = superblock
        self.options = options
        self.wal = wal
    }

    /// Adds a group, which the next job records ahead of the group's first entry.
    ///
    /// - Parameters:
    ///   - group: The topic's ID, or the meta group.
    ///   - name: The topic's name. Ignored for the meta group.
    ///   - since: The index of the meta entry that places the group on this node.
    /// - Returns: `false` if `name` is not valid in a path or differs from the registered name.
    ///   Also `false` if a removed replica still has files, or was removed after `since`.
    @discardableResult
    public mutating func register(
        _ group: GroupID,
        name: String,
        since: LogIndex = .zero
    ) -> Bool {
        let name = group == .meta ? "" : name
        if let slot = slots[group] {
            return groups[slot].slot.name == name && revive(slot, since)
        }
        guard GroupSlot.isValidName(name, of: group) else { return false }
        let record = GroupSlot(group: group, number: 0, name: name, since: since)
        let (number, former) = removed.place(record, in: &groups)
        if let former { slots[former] = nil }
        slots[group] = number
        registrations.append(number)
        return true
    }

    /// Whether the group is registered and has not been removed.
    public func isRegistered(_ group: GroupID) -> Bool {
        slots[group].map { groups[$0].removal == nil } ?? false
    }

    /// Appends entries, and first discards any entries at or above the first new index.
    ///
    /// - Parameters:
    ///   - group: The group that owns the log.
    ///   - chunks: Entries of this group with consecutive indexes.
    ///   - tag: The term in which the append was decided. The completion returns it.
    /// - Precondition: The group is registered. No committed entry is dropped, and no gap is left.
    public mutating func append(_ group: GroupID, _ chunks: [Chunk], tag: Term) {
        guard let first = chunks.first else { return }
        let slot = known(group)
        if first.id.index <= groups[slot].last.index {
            unflushedBytes -= groups[slot].truncate(from: first.id.index)
        }
        for chunk in chunks {
            invariant(chunk.header.group == group, "chunk of \(chunk.header.group) in \(group)")
            groups[slot].append(chunk)
            queue.append(Pending(slot: slot, chunk: chunk, tag: tag))
            queuedBytes += chunk.bytes.count
            appendedBytes &+= UInt64(chunk.bytes.count)
            unflushedBytes += chunk.bytes.count
        }
        queuedTotal += UInt64(chunks.count)
    }

    /// Makes a group's term and vote durable, and reports it only after all earlier appends.
    public mutating func persist(_ group: GroupID, term: Term, votedFor: NodeID) {
        let slot = known(group)
        groups[slot].hard.term = term
        groups[slot].hard.votedFor = votedFor
        changedHard[slot] = queuedTotal
    }

    /// Binds this directory to a cluster and a node ID with the next job.
    public mutating func bind(clusterID: UniqueID, nodeID: NodeID) {
        superblock.clusterID = clusterID
        superblock.nodeID = nodeID
        isSuperblockChanged = true
    }

    /// Records a higher feature level with the next job, ahead of that job's other writes.
    public mutating func raise(to level: FeatureLevel) {
        guard level > superblock.level else { return }
        superblock.level = level
        isSuperblockChanged = true
    }

    /// Advances a group's commit index, which allows those entries to move to segments.
    public mutating func commit(_ group: GroupID, through index: LogIndex) {
        let slot = known(group)
        groups[slot].advance(commit: index)
        wal.noteCommit(of: &groups[slot])
        noteFlushable(slot)
    }

    /// Whether unflushed entries exceed the memory budget, so that publishers must slow down.
    public var isOverBudget: Bool { unflushedBytes > options.memoryBudget }

    /// Whether unflushed entries exceed four budgets, so that even replication must pause.
    public var isOverrun: Bool { unflushedBytes > 4 * options.memoryBudget }

    /// Schedules a flush of the group's entries, and returns `false` if none can free memory.
    public mutating func hurry(_ group: GroupID) -> Bool {
        guard let slot = slots[group] else { return false }
        let log = groups[slot]
        if log.flushable > log.flushed { addDue(slot) }
        return log.flushable > log.flushed || log.durable < log.last.index
    }

    /// Whether the memory budget is exhausted and this group has used up its share of it.
    ///
    /// A group that cannot commit therefore blocks only its own publishers. The total stays below
    /// twice the budget plus one chunk per group.
    public func mustWait(_ group: GroupID) -> Bool {
        guard isOverBudget, let slot = slots[group] else { return false }
        // Startup rewrites all unflushed entries as one batch, whose size is limited.
        guard unflushedBytes <= 16 * options.memoryBudget else { return true }
        return groups[slot].unflushedBytes >= options.memoryBudget
            / max(1, groups.count - removed.count)
    }

    /// The limit on one group's uncommitted entries, in bytes.
    public var uncommittedBytesMax: Int { options.memoryBudget / 4 }

    /// Whether the last batch still needs a ``seal()`` (docs/invariants.md, "Torn writes").
    ///
    /// Seal at a clean shutdown and after 20 ms without jobs, even if entries wait for disk space.
    public var needsSeal: Bool {
        !wal.isSealed && !isSealRequested && jobInFlight == nil
    }

    /// Schedules the jobs that record how far the log is durable.
    public var durableMark: DurableMark {
        get { wal.mark }
        set { wal.mark = newValue }
    }

    /// Makes the next job record that all earlier batches are durable.
    public mutating func seal() {
        if !wal.isSealed { isSealRequested = true }
    }

    /// Moves all committed entries to segments and syncs them, for a clean shutdown.
    public mutating func flushAll() {
        isSyncRequested = true
        for slot in groups.indices where groups[slot].flushable > groups[slot].flushed {
            addDue(slot)
        }
    }

    /// Moves one group's committed entries to segments, and syncs them.
    public mutating func flush(_ group: GroupID) {
        guard let slot = slots[group] else { return }
        if groups[slot].flushable > groups[slot].flushed { addDue(slot) }
        isSyncRequested = true
    }

    /// Whether the last flush found the disk full and the WAL needs another file.
    public var isOutOfSpace: Bool { hasMetFullDisk && wal.lacksFile }

    /// Whether a WAL file is ready to follow the active one.
    public var hasSpareFile: Bool { !wal.free.isEmpty }

    /// The size of the entries that segments have yet to take, in bytes.
    public var backlogBytes: Int { unflushedBytes }

    func known(_ group: GroupID) -> Int {
        guard let slot = slots[group] else { fatalError("group \(group) is not registered") }
        return slot
    }

    mutating func noteFlushable(_ slot: Int) {
        if groups[slot].flushableBytes >= options.flushThreshold { addDue(slot) }
    }

    mutating func addDue(_ slot: Int) {
        guard !groups[slot].isDue else { return }
        groups[slot].isDue = true
        due.append(slot)
    }
}
