import WiberBase

/// Tracks the files of the write-ahead log: the active one, the full ones and the reusable ones.
///
/// Files have fixed names. The *generation* in each batch gives their order of use, so reusing a
/// file needs no directory operation.
struct WriteAheadLog: Sendable {
    /// A file in use.
    struct Used: Sendable {
        var file: WALFile
        var generation: UInt64
        /// The slots of the groups that have records in the file, without duplicates.
        var slots: [LogSlot] = []
    }

    let salt: UInt32
    private(set) var active: Used
    /// The offset of the next batch in the active file.
    private(set) var offset: Int
    /// Full files, the oldest first.
    private(set) var full: [Used] = []
    /// Files that become free once a durable batch records that replay does not need them.
    private(set) var releasing: [Used] = []
    /// Files that are ready for reuse.
    private(set) var free: [WALFile] = []
    /// Unused files that are being zeroed.
    private(set) var overwriting: [WALFile] = []
    /// The numbers of the files that may contain erased messages, and must be zeroed.
    private(set) var stale: Set<UInt64> = []
    /// The last batch that was built, and its checksum.
    private(set) var sequence: UInt64
    private(set) var lastChecksum: UInt32
    /// The last batch that is durable.
    private(set) var durable: UInt64
    private(set) var generation: UInt64
    /// The highest number of a file that exists or is being created.
    private(set) var lastNumber: UInt64
    /// Whether the last batch is a closing batch.
    private(set) var isProven = false
    var mark: DurableMark
    var space = SpaceLevel.ample
    /// The size of the file that waiting entries need, or 0 if none wait for a file.
    private(set) var wantedSize = 0
    /// The slots of groups whose commit index has advanced since a batch recorded it.
    private(set) var unrecordedCommits = RingBuffer<LogSlot>()

    /// Continues after the synced batch that startup wrote
    /// (docs/design/write-ahead-log.md#page-cache).
    init(
        salt: UInt32,
        active: WALFile,
        offset: Int,
        header: BatchHeader,
        free: [WALFile],
        lastNumber: UInt64,
        slots: [LogSlot],
        mark: DurableMark
    ) {
        self.mark = mark
        self.salt = salt
        self.active = Used(file: active, generation: header.generation, slots: slots)
        self.offset = offset
        self.free = free
        self.lastNumber = lastNumber
        sequence = header.sequence
        durable = header.sequence
        lastChecksum = header.checksum
        generation = header.generation
    }

    /// Takes over the older files of a log that continues in place.
    ///
    /// Later batches and files get higher numbers than any on the disk, including torn ones.
    mutating func resume(full: [Used], sequenceMax: UInt64, generationMax: UInt64) {
        self.full = full
        sequence = sequenceMax
        generation = generationMax
        // Only a closing batch may take the last block of a file.
        isProven = !hasRoom(for: BatchHeader.size)
    }

    var fileCount: Int { 1 + full.count + releasing.count + free.count + overwriting.count }
    /// The size of the full files together, in bytes.
    var fullBytes: Int { full.reduce(0) { $0 + $1.file.size } }
    /// The generation of the first file that replay needs.
    var oldestGeneration: UInt64 { full.first?.generation ?? active.generation }

    /// Whether a batch of `length` bytes fits into the active file.
    func hasRoom(for length: Int) -> Bool {
        offset + WALFile.padded(length) <= active.file.size
    }

    /// Whether entries wait for a file that is larger than every free one.
    var awaitsFile: Bool { wantedSize > 0 && !free.contains { $0.size >= wantedSize } }

    /// Whether a file should be created, for waiting entries or ahead of time.
    var lacksFile: Bool { awaitsFile || free.isEmpty && space != .exhausted }

    /// Whether a file will be free without any further flush.
    var isFileComing: Bool { !releasing.isEmpty || !overwriting.isEmpty }

    /// Takes a free file that can hold a batch of `length` bytes, preferring one that is not stale.
    ///
    /// If there is none, ``wantedSize`` records the need.
    mutating func takeFree(for length: Int) -> WALFile? {
        let needed = WALFile.firstOffset + WALFile.padded(length)
        let clean = free.firstIndex { $0.size >= needed && !isStale($0) }
        guard let freeIndex = clean ?? free.firstIndex(where: { $0.size >= needed }) else {
            wantedSize = max(wantedSize, needed)
            return nil
        }
        return free.remove(at: freeIndex)
    }

    // MARK: Erasing

    func isStale(_ file: WALFile) -> Bool { stale.contains(file.number) }

    /// Whether the active file is stale, and a clean file can take a batch of `length` bytes.
    func mustRoll(for length: Int) -> Bool {
        guard isStale(active.file) else { return false }
        let needed = WALFile.firstOffset + WALFile.padded(length)
        return free.contains { $0.size >= needed && !isStale($0) }
    }

    /// Marks all current files to be zeroed once they are free.
    mutating func markStale() {
        for file in [active.file] + full.map(\.file) + releasing.map(\.file) + free {
            stale.insert(file.number)
        }
    }

    /// Takes a free file that must be zeroed.
    mutating func takeStale() -> WALFile? {
        guard let freeIndex = free.firstIndex(where: isStale) else { return nil }
        let file = free.remove(at: freeIndex)
        overwriting.append(file)
        return file
    }

    /// Frees a file that has been zeroed after its header.
    mutating func addClean(_ file: WALFile) {
        stale.remove(file.number)
        overwriting.removeAll { $0.number == file.number }
        free.append(file)
    }

    /// Reserves the number of a file that is about to be created.
    ///
    /// The file is larger than `size` if waiting entries need that. Files are never deleted, so
    /// large ones have only four sizes for each doubling, which similar messages can share.
    mutating func newFile(size: Int) -> WALFile {
        lastNumber += 1
        guard wantedSize > max(size, 4 * MessageSize.large) else {
            return WALFile(number: lastNumber, size: max(size, wantedSize))
        }
        let step = 1 << (Int.bitWidth - wantedSize.leadingZeroBitCount - 3)
        return WALFile(number: lastNumber, size: (wantedSize + step - 1) / step * step)
    }

    /// Releases the number of a file whose creation was abandoned.
    mutating func forget(_ file: WALFile) {
        invariant(file.number == lastNumber, "log file \(file.number) of \(lastNumber)")
        lastNumber -= 1
    }

    mutating func addFree(_ file: WALFile) { free.append(file) }

    /// Drops the groups that no longer need the oldest full file, and so never will again.
    mutating func keepPinned(_ isPinned: (_ slot: LogSlot, _ generation: UInt64) -> Bool) {
        guard let oldest = full.first else { return }
        full[0].slots.removeAll { !isPinned($0, oldest.generation) }
    }

    /// The number of full files, oldest first, that no group needs.
    func releasableCount(_ isPinned: (_ slot: LogSlot, _ generation: UInt64) -> Bool) -> Int {
        full.firstIndex { used in used.slots.contains { isPinned($0, used.generation) } }
            ?? full.count
    }

    /// Makes `file` the active file.
    mutating func roll(to file: WALFile) {
        full.append(active)
        generation += 1
        active = Used(file: file, generation: generation)
        offset = WALFile.firstOffset
        wantedSize = 0
    }

    /// Lists a group whose commit index has advanced.
    mutating func noteCommit(of group: inout GroupLog) {
        guard !group.isCommitUnrecorded else { return }
        group.isCommitUnrecorded = true
        unrecordedCommits.append(group.slot)
    }

    /// Rows that record commit indexes, as many as fit into the padding of a batch.
    private mutating func takeCommits(
        after rows: [BatchRow],
        _ groups: inout TypedArray<LogSlot, GroupLog>
    ) -> [BatchRow] {
        let payload = rows.reduce(0) { $0 + ($1.chunk?.bytes.count ?? 0) }
        let length = Batch.length(records: rows.count, payload: payload)
        let capacity = (WALFile.padded(length) - length) / RecordHeader.size
        var commits: [BatchRow] = []
        commits.reserveCapacity(min(capacity, unrecordedCommits.count))
        while commits.count < capacity, let slot = unrecordedCommits.popFirst() {
            groups[slot].isCommitUnrecorded = false
            let index = groups[slot].commit
            guard index > groups[slot].synced, let term = groups[slot].term(at: index) else {
                continue
            }
            let entry = EntryID(index: index, term: term)
            commits.append(.mark(RecordHeader(committed: entry, groups[slot].id)))
        }
        return commits
    }

    /// Builds the next batch, which must fit, and returns the steps that make it durable.
    mutating func makeBatch(
        _ rows: [BatchRow],
        _ groups: inout TypedArray<LogSlot, GroupLog>
    ) -> [DiskStep] {
        let header = BatchHeader(
            generation: active.generation,
            sequence: sequence + 1,
            durable: durable,
            oldestGeneration: oldestGeneration,
            previousChecksum: lastChecksum
        )
        let batch = Batch(header, rows + takeCommits(after: rows, &groups), salt: salt)
        invariant(hasRoom(for: batch.length), "a batch of \(batch.length) bytes at \(offset)")
        var steps: [DiskStep] = [
            .batch(path: active.file.path, offset: offset, batch), .sync(path: active.file.path),
        ]
        sequence += 1
        lastChecksum = batch.header.checksum
        offset += batch.paddedLength
        isProven = rows.isEmpty
        // Losing a closing batch loses nothing, so it need not be marked.
        if !isProven { steps.append(DurableMark.step(after: sequence)) }
        return steps
    }

    /// Records that a group has records in the active file.
    mutating func note(slot: LogSlot) { active.slots.append(slot) }

    /// Records that the last batch is durable.
    mutating func completeBatch() {
        durable = sequence
        if !isProven { mark.advance(to: sequence) }
    }

    /// Releases the oldest `count` full files, which the next batch will record.
    mutating func release(_ count: Int) {
        releasing += full.prefix(count)
        full.removeFirst(count)
    }

    /// Frees released files, once the batch that records their release is durable.
    mutating func completeRelease(_ generations: [UInt64]) {
        for used in releasing where generations.contains(used.generation) {
            free.append(used.file)
        }
        releasing.removeAll { generations.contains($0.generation) }
    }
}
