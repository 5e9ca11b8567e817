import WiberBase

/// One group's log: its entries in memory and the layout of its segments.
///
/// The lookups that each entry needs are inlined, because a call would copy the whole log.
struct GroupLog: Sendable {
    struct Entry: Sendable {
        var chunk: Chunk
        /// The generation of the newest WAL file with a synced copy, or 0 if there is none yet.
        var generation: UInt64
    }

    let slot: LogSlot
    var record: GroupRecord
    /// The current hard state record, which may not be on disk yet.
    var hard: HardStateRecord
    /// Entries `firstInMemory ... last.index`.
    private(set) var entries = RingBuffer<Entry>()
    private(set) var firstInMemory = LogIndex(1)
    /// The entry that precedes the first one in the log.
    var base = EntryID.zero
    private(set) var last = EntryID.zero
    /// The header of the entry before ``firstInMemory``.
    private var headerBelow: ChunkHeader?
    private(set) var runs: [EntryID] = []
    /// The last entry that is synced in its current version.
    private(set) var durable = LogIndex.zero
    private(set) var commit = LogIndex.zero
    /// The last entry written to a segment file, which may not be synced yet.
    private(set) var flushed = LogIndex.zero
    /// The last entry synced in a segment file.
    var synced = LogIndex.zero
    /// The last entry that is both committed and durable.
    private(set) var flushable = LogIndex.zero
    private(set) var flushableBytes = 0
    /// The size of the entries that are not in a segment yet.
    private(set) var unflushedBytes = 0
    var closed: [ClosedSegment] = []
    var active: ActiveSegment?
    /// The last configuration chunk in a segment, or empty if there is none.
    var configuration: [UInt8] = []
    /// The generation of the newest WAL file that lists this group.
    var notedGeneration: UInt64 = 0
    var isDue = false
    /// Set while segments are damaged.
    ///
    /// Appends, commits and trims are then forbidden.
    var recovery: GroupRecovery?
    /// Set while the group's entries in the WAL are damaged.
    var walDamage: WALDamage?
    /// Set while a snapshot replaces the log.
    var install: Install?
    /// Set from the start of the replica's removal.
    var removal: Removal?
    /// The last entry that requests an erasure.
    var eraseThrough = LogIndex.zero
    /// The size of the files that are not listed as segments, in bytes.
    ///
    /// These are the ``CheckpointFile``, or all files that a removed replica still has on disk.
    var unlistedBytes = 0
    /// The last committed entry that the write-ahead log recorded before this process started.
    var recordedCommit = EntryID.zero
    /// Whether the group is listed in ``WriteAheadLog/unrecordedCommits``.
    var isCommitUnrecorded = false
    var divergence: Divergence?

    init(slot: LogSlot, record: GroupRecord, hard: HardStateRecord) {
        self.slot = slot
        self.record = record
        self.hard = hard
    }

    var id: GroupID { record.group }
    /// Whether the group is out of service because of a repair, a snapshot or its removal.
    var isImpaired: Bool { recovery != nil || walDamage != nil || install != nil || removal != nil }
    /// The directory of the group's segments.
    var directory: String { record.directory(hard.epoch) }
    /// The size of the entries that are cached in memory although a segment has them.
    var retainedBytes: Int {
        var bytes = 0
        var index = firstInMemory
        while index <= flushed, let entry = entry(at: index) {
            bytes += entry.chunk.bytes.count
            index = index.next
        }
        return bytes
    }
    var firstIndex: LogIndex { base.index.next }
    var isEmpty: Bool { last.index == base.index }
    var lastHeader: ChunkHeader? { entries.isEmpty ? headerBelow : entries.last?.chunk.header }

    /// The last entry of this log that any process of this node has known to be committed.
    @inline(__always)
    var knownCommit: LogIndex {
        let isAhead = recordedCommit.index > commit
        return isAhead && term(at: recordedCommit.index) == recordedCommit.term
            ? recordedCommit.index : commit
    }

    /// A divergence ends with its term, because the next leader may have the entries.
    var currentDivergence: Divergence? {
        divergence?.term == hard.term && removal == nil ? divergence : nil
    }

    /// Adopts the recovered segments.
    ///
    /// The caller then appends the entries from the WAL.
    mutating func restore(_ segments: RecoveredSegments) {
        base = segments.base
        last = segments.last
        headerBelow = segments.lastHeader
        runs = segments.runs
        closed = segments.closed
        active = segments.active
        configuration = segments.configuration
        flushed = last.index
        synced = last.index
        flushable = last.index
        durable = last.index
        commit = last.index
        firstInMemory = last.index.next
    }

    @inline(__always)
    func entry(at index: LogIndex) -> Entry? {
        guard index >= firstInMemory, index <= last.index, !entries.isEmpty else { return nil }
        return entries[Int(index.rawValue - firstInMemory.rawValue)]
    }

    /// Whether an entry is in memory, and has not been replaced.
    @inline(__always)
    func holds(_ id: EntryID) -> Bool { entry(at: id.index)?.chunk.header.term == id.term }

    /// The header at `index`, if the entry is in memory or directly precedes those that are.
    @inline(__always)
    func header(at index: LogIndex) -> ChunkHeader? {
        if index.next == firstInMemory || entries.isEmpty {
            return headerBelow?.index == index ? headerBelow : nil
        }
        return entry(at: index)?.chunk.header
    }

    /// The index of the entry in memory that has a message, or the first one after its gap.
    @inline(__always)
    func indexInMemory(of sequence: Sequence) -> LogIndex? {
        guard let oldest = entries.first?.chunk, sequence >= oldest.header.baseSequence,
            let newest = entries.last?.chunk, sequence < newest.header.nextSequence
        else { return nil }
        return indexInMemory { $0.header.nextSequence <= sequence }
    }

    /// The first index in memory for which `isEarly` is false.
    @inline(__always)
    func indexInMemory(after isEarly: (Chunk) -> Bool) -> LogIndex {
        var (low, high) = (0, entries.count)
        while low < high {
            let middle = (low + high) / 2
            if isEarly(entries[middle].chunk) { low = middle + 1 } else { high = middle }
        }
        return LogIndex(firstInMemory.rawValue + UInt64(low))
    }

    /// Appends an entry, which is already durable if `generation` is not 0.
    mutating func append(_ chunk: Chunk, generation: UInt64 = 0) {
        let id = chunk.id
        invariant(id.index == last.index.next, "\(id) after \(last) in group \(self.id)")
        if entries.isEmpty { firstInMemory = id.index }
        entries.append(Entry(chunk: chunk, generation: generation))
        unflushedBytes += chunk.bytes.count
        if runs.last?.term != id.term { runs.append(EntryID(index: id.index, term: id.term)) }
        last = id
        if generation > 0 { durable = id.index }
    }

    /// Discards the entries from `index` on, and returns their size in bytes.
    mutating func truncate(from index: LogIndex) -> Int {
        invariant(index > commit && index > flushed, "truncation at \(index), commit \(commit)")
        var bytes = 0
        while last.index >= index, let entry = entries.popLast() {
            bytes += entry.chunk.bytes.count
            last = EntryID(index: last.index.previous, term: last.term)
        }
        unflushedBytes -= bytes
        while let run = runs.last, run.index >= index { runs.removeLast() }
        last.term = runs.last?.term ?? base.term
        durable = min(durable, last.index)
        return bytes
    }

    /// Records that an entry is synced in the WAL, unless it has been replaced since.
    mutating func noteDurable(_ id: EntryID, generation: UInt64) {
        guard holds(id) else { return }
        entries[Int(id.index.rawValue - firstInMemory.rawValue)].generation = generation
        durable = max(durable, id.index)
    }

    mutating func advance(commit index: LogIndex) {
        commit = max(commit, min(index, last.index))
        updateFlushable()
    }

    mutating func updateFlushable() {
        let limit = min(commit, durable)
        while flushable < limit, let entry = entry(at: flushable.next) {
            flushable = flushable.next
            flushableBytes += entry.chunk.bytes.count
        }
    }

    /// Records that the entries through `index`, `bytes` in total, are in segment files.
    mutating func noteFlushed(through index: LogIndex, bytes: Int) {
        flushed = index
        flushableBytes -= bytes
        unflushedBytes -= bytes
    }

    /// Evicts flushed entries through `index` from memory, and returns their size in bytes.
    mutating func evict(through index: LogIndex) -> Int {
        var bytes = 0
        while firstInMemory <= min(index, flushed), let entry = entries.popFirst() {
            bytes += entry.chunk.bytes.count
            firstInMemory = firstInMemory.next
            headerBelow = entry.chunk.header
        }
        return bytes
    }

    /// Whether the WAL file of `generation` has records of this group that no segment has.
    func isPinning(_ generation: UInt64, flushedThrough: LogIndex) -> Bool {
        if let walDamage, walDamage.generation <= generation { return true }
        guard let entry = entry(at: flushedThrough.next) else { return false }
        return entry.generation > 0 && entry.generation <= generation
    }

    /// The term at `index`, or `nil` if the index is outside `base.index ... last.index`.
    @inline(__always)
    func term(at index: LogIndex) -> Term? {
        if index == base.index { return base.term }
        guard index > base.index, index <= last.index else { return nil }
        var low = 0
        var high = runs.count
        while low < high {
            let middle = (low + high) / 2
            if runs[middle].index <= index { low = middle + 1 } else { high = middle }
        }
        return low == 0 ? nil : runs[low - 1].term
    }

    /// Forgets the first `count` segments, the last of which ends at `entry`.
    ///
    /// - Returns: The size of their entries that were still cached in memory, in bytes.
    mutating func trim(through entry: EntryID, count: Int) -> Int {
        closed.removeFirst(count)
        base = entry
        while runs.count > 1, runs[1].index <= entry.index.next { runs.removeFirst() }
        if let first = runs.first, first.index <= entry.index {
            runs[0] = EntryID(index: entry.index.next, term: first.term)
        }
        return evict(through: entry.index)
    }
}
