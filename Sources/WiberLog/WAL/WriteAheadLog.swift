import WiberBase

/// Which file takes the next batch, which are full, and which can be used again.
///
/// Files have fixed names; the *generation* in the batches says in which order they were used, so
/// that using one again costs no directory operation.
struct WriteAheadLog: Sendable {
    /// A file in use.
    struct Used: Sendable {
        var file: WALFile
        var generation: UInt64
        /// The groups, as slots, that have records in it; each once.
        var slots: [Int] = []
    }

    let salt: UInt32
    private(set) var active: Used
    /// Where the next batch goes.
    private(set) var offset: Int
    /// Full files, the oldest first.
    private(set) var full: [Used] = []
    /// Files that nothing needs once the next batch says so.
    private(set) var releasing: [Used] = []
    /// Files that can be used at once.
    private(set) var free: [WALFile] = []
    /// Free files that are being overwritten.
    private(set) var overwriting: [WALFile] = []
    /// Numbers of files that hold bytes which are to be overwritten before they are used again.
    private(set) var stale: Set<UInt64> = []
    /// The last batch that was built, and its checksum.
    private(set) var sequence: UInt64
    private(set) var lastChecksum: UInt32
    /// The last batch that is durable.
    private(set) var durable: UInt64
    private(set) var generation: UInt64
    /// The highest number of a file that exists or is being made.
    private(set) var lastNumber: UInt64
    /// Whether the last batch is a seal.
    private(set) var isSealed = false
    var mark: DurableMark
    /// The slots of groups whose commit index has advanced since a batch recorded it.
    private(set) var unrecordedCommits = RingBuffer<Int>()

    /// Continues after the batch of a start, which is durable (docs/invariants.md, "Page cache").
    init(
        salt: UInt32,
        active: WALFile,
        offset: Int,
        header: BatchHeader,
        free: [WALFile],
        lastNumber: UInt64,
        slots: [Int],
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
        // Only a seal may take the last block of a file.
        isSealed = !hasRoom(for: BatchHeader.size)
    }

    var fileCount: Int { 1 + full.count + releasing.count + free.count + overwriting.count }
    /// The size of the full files together, in bytes.
    var fullBytes: Int { full.reduce(0) { $0 + $1.file.size } }
    /// The first file that replay needs.
    var oldestGeneration: UInt64 { full.first?.generation ?? active.generation }

    /// Whether a batch of `length` bytes goes to the file in use.
    func hasRoom(for length: Int) -> Bool {
        offset + WALFile.padded(length) <= active.file.size
    }

    /// A file that a batch of `length` bytes can start, taken out of the free ones.
    mutating func takeFree(for length: Int) -> WALFile? {
        let needed = WALFile.firstOffset + WALFile.padded(length)
        let clean = free.firstIndex { $0.size >= needed && !isStale($0) }
        guard let place = clean ?? free.firstIndex(where: { $0.size >= needed }) else { return nil }
        return free.remove(at: place)
    }

    // MARK: Erasing

    func isStale(_ file: WALFile) -> Bool { stale.contains(file.number) }

    /// Whether the file in use is to be overwritten, and another one can take a batch of `length`
    /// bytes.
    func mustRoll(for length: Int) -> Bool {
        guard isStale(active.file) else { return false }
        let needed = WALFile.firstOffset + WALFile.padded(length)
        return free.contains { $0.size >= needed && !isStale($0) }
    }

    /// What all files hold now is to be overwritten once it is not needed.
    mutating func markStale() {
        for file in [active.file] + full.map(\.file) + releasing.map(\.file) + free {
            stale.insert(file.number)
        }
    }

    /// A file to overwrite, taken out of the free ones.
    mutating func takeStale() -> WALFile? {
        guard let place = free.firstIndex(where: isStale) else { return nil }
        let file = free.remove(at: place)
        overwriting.append(file)
        return file
    }

    /// A file that has nothing but zeros behind its header.
    mutating func addClean(_ file: WALFile) {
        stale.remove(file.number)
        overwriting.removeAll { $0.number == file.number }
        free.append(file)
    }

    /// Numbers a file that is about to be made.
    mutating func newFile(size: Int) -> WALFile {
        lastNumber += 1
        return WALFile(number: lastNumber, size: size)
    }

    /// Takes back that a file is being made.
    mutating func forget(_ file: WALFile) {
        invariant(file.number == lastNumber, "log file \(file.number) of \(lastNumber)")
        lastNumber -= 1
    }

    mutating func addFree(_ file: WALFile) { free.append(file) }

    /// Leaves only the groups in the oldest full file that need it: they grow no more.
    mutating func keepPinned(_ isPinned: (_ slot: Int, _ generation: UInt64) -> Bool) {
        guard let oldest = full.first else { return }
        full[0].slots.removeAll { !isPinned($0, oldest.generation) }
    }

    /// Goes on with another file.
    mutating func roll(to file: WALFile) {
        full.append(active)
        generation += 1
        active = Used(file: file, generation: generation)
        offset = WALFile.firstOffset
    }

    /// Lists a group whose commit index has advanced.
    mutating func noteCommit(of group: inout GroupLog) {
        guard !group.isCommitUnrecorded else { return }
        group.isCommitUnrecorded = true
        unrecordedCommits.append(group.number)
    }

    /// Rows that record commit indexes, as many as fit into the padding of a batch.
    private mutating func takeCommits(
        after rows: [BatchRow],
        _ groups: inout [GroupLog]
    ) -> [BatchRow] {
        let payload = rows.reduce(0) { $0 + ($1.chunk?.bytes.count ?? 0) }
        let length = Batch.length(records: rows.count, payload: payload)
        let room = (WALFile.padded(length) - length) / RecordHeader.size
        var commits: [BatchRow] = []
        while commits.count < room, let slot = unrecordedCommits.popFirst() {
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
    mutating func makeBatch(_ rows: [BatchRow], _ groups: inout [GroupLog]) -> [DiskStep] {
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
        isSealed = rows.isEmpty
        // Losing a seal loses nothing, so it need not be marked.
        if !isSealed { steps.append(DurableMark.step(after: sequence)) }
        return steps
    }

    /// Notes that a group has records in the file in use.
    mutating func note(slot: Int) { active.slots.append(slot) }

    /// The batch that was built last is durable.
    mutating func completeBatch() {
        durable = sequence
        if !isSealed { mark.advance(to: sequence) }
    }

    /// The oldest full files are needed no more; the next batch will say so.
    mutating func release(_ count: Int) {
        releasing += full.prefix(count)
        full.removeFirst(count)
    }

    /// The batch that says so is durable: they can be used again.
    mutating func completeRelease(_ generations: [UInt64]) {
        for used in releasing where generations.contains(used.generation) {
            free.append(used.file)
        }
        releasing.removeAll { generations.contains($0.generation) }
    }
}
