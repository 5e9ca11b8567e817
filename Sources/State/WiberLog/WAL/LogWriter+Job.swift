import WiberBase

extension LogWriter {
    /// A log job under construction.
    private struct Parts {
        var steps: [DiskStep] = []
        var completions: [LogCompletion] = []
        var records: [(slot: LogSlot, id: EntryID)] = []
        var rows: [BatchRow] = []
        /// Slots whose markers the job writes, and slots whose logs are intact after it.
        var marked: [LogSlot] = []
        var healed: [LogSlot] = []
        var installed: [LogSlot] = []
        var payload = 0
        var generation: UInt64 = 0
        var hasBatch = false
        /// Whether the WAL left a file that still had space, which a batch must record.
        var hasLeft = false
    }

    /// Takes the pending writes as one job, which also reports the logs that were replaced.
    func nextJob(installed: [LogSlot], completions: [LogCompletion]) -> LogJob? {
        var parts = Parts()
        parts.installed = changedLogs.installed + installed
        parts.completions = changedLogs.completions + completions
        changedLogs = ChangedLogs()
        let waiting = (marks, healing)
        let changed = ChangedLogs(installed: parts.installed, completions: parts.completions)
        takeMarks(&parts)
        takeHealed(&parts)
        takeReappends(&parts)
        let reappended = parts.rows.count
        let taken = queue.prefix(reaching: logs.options.batchTarget - parts.payload)
        let records = reappended + taken.count
        var hasRoom = makeRoom(
            records: records,
            payload: parts.payload + taken.bytes + (records > 0 ? logs.options.walHeadroom : 0),
            &parts
        )
        if hasRoom {
            takeQueue(taken.count, &parts)
        } else {
            // Hard state records and the superblock do not wait for the next WAL file. On a full disk,
            // files can be deleted only after these records are written.
            (marks, healing) = waiting
            parts = Parts()
            parts.installed = changed.installed
            parts.completions = changed.completions
            hasRoom = takeControlEntries(&parts)
        }
        // A feature level must be durable before any data that needs it.
        takeSuperblock(&parts)
        takeHard(&parts)
        // A closing batch needs one block. So does a release of WAL files, which other writes may
        // await.
        let isBlockDue = isClosingBatchDue || !wal.releasing.isEmpty
        let isBatchDue = hasRoom || isBlockDue && wal.hasRoom(for: BatchHeader.size)
        if isBatchDue { makeBatch(&parts) }
        guard hasRoom || !parts.steps.isEmpty else {
            changedLogs = changed
            return nil
        }
        let number = nextJobNumber
        nextJobNumber += 1
        jobInFlight = number
        let released = isBatchDue ? wal.releasing.map(\.generation) : []
        defer { removalsAfterJob = [] }
        return LogJob(
            number: number,
            entryCount: parts.records.count,
            byteCount: parts.payload,
            steps: parts.steps,
            records: parts.records,
            generation: parts.generation,
            hasBatch: parts.hasBatch,
            marked: parts.marked,
            healed: parts.healed,
            installed: parts.installed,
            completions: parts.completions,
            released: released,
            removals: removalsAfterJob
        )
    }

    /// Records that a job has succeeded.
    func complete(_ job: LogJob) {
        invariant(job.number == jobInFlight, "job \(job.number) is not out")
        jobInFlight = nil
        if job.hasBatch { wal.completeBatch() }
        for (slot, id) in job.records {
            logs.groups[slot].noteDurable(id, generation: job.generation)
            if logs.groups[slot].commit >= id.index {
                logs.groups[slot].updateFlushable()
                logs.noteFlushable(slot)
            }
        }
        for slot in job.marked { logs.groups[slot].walDamage?.generation = job.generation }
        healed(job.healed, generation: job.generation)
        logs.counters.removals += RemovedSlots.noteMarked(job.completions, logs.slots, &logs.groups)
        wal.completeRelease(job.released)
        logs.counters.jobs += 1
        logs.counters.entries += UInt64(job.entryCount)
        logs.counters.bytes += UInt64(job.byteCount)
    }

    /// Whether entries, hard states, registrations or the superblock wait to be written.
    public var hasUnwritten: Bool {
        !queue.isEmpty || !changedHard.isEmpty || !registrations.isEmpty || isSuperblockChanged
    }

    var hasWork: Bool {
        !queue.isEmpty || !changedHard.isEmpty || !changedEnds.isEmpty || !registrations.isEmpty
            || isSuperblockChanged || isClosingBatchDue || !wal.releasing.isEmpty
            || !healing.isEmpty || !marks.isEmpty
            || !wal.full.isEmpty && !pinnedByUncommitted.isEmpty
            || wal.mustRoll(for: BatchHeader.size)
    }

    /// The slots whose uncommitted entries prevent the reuse of the oldest full WAL file.
    ///
    /// The list is empty until the full files hold one file plus twice the bytes to copy. Copying
    /// therefore costs at most about as much as the original writes. A file that must be zeroed is
    /// exempt from this threshold.
    private var pinnedByUncommitted: [LogSlot] {
        guard let oldest = wal.full.first,
            wal.isStale(oldest.file)
                || wal.full.count > 1
                    && wal.fullBytes > logs.options.walFileSize + 2 * logs.unflushedBytes
        else { return [] }
        return oldest.slots.filter { slot in
            logs.groups[slot].flushable == logs.groups[slot].flushed
                && logs.groups[slot].isPinning(
                    oldest.generation,
                    flushedThrough: logs.groups[slot].flushed
                )
        }
    }

    /// Copies entire unflushed tails in order, to free a file
    /// (docs/design/write-ahead-log.md#wal-replay).
    private func takeReappends(_ parts: inout Parts) {
        for slot in pinnedByUncommitted where parts.payload < logs.options.batchTarget {
            if logs.groups[slot].walDamage != nil {
                guard !parts.healed.contains(slot) else { continue }
                parts.marked.append(slot)
                for row in damageRows(slot) { add(row, slot, &parts) }
                continue
            }
            var index = logs.groups[slot].flushed.next
            while index <= logs.groups[slot].durable, let entry = logs.groups[slot].entry(at: index)
            {
                index = index.next
                if Mutant.tailCopiedInPart.isOn, entry.generation > wal.oldestGeneration {
                    continue
                }
                add(.entry(entry.chunk), slot, &parts)
            }
        }
    }

    /// Takes the markers, which must precede the entries of their groups.
    private func takeMarks(_ parts: inout Parts) {
        for (slot, kind) in marks {
            add(.mark(RecordHeader(kind, logs.groups[slot].id)), slot, &parts)
            if kind == .trusted {
                parts.healed.append(slot)
                parts.completions.append(.intact(logs.groups[slot].id))
            } else {
                parts.marked.append(slot)
            }
        }
        marks = []
    }

    /// Writes each repaired tail atomically, in one batch
    /// (docs/design/write-ahead-log.md#wal-replay).
    private func takeHealed(_ parts: inout Parts) {
        for slot in healing {
            guard let walDamage = logs.groups[slot].walDamage else { continue }
            for row in walDamage.rows where row.index >= walDamage.firstHole {
                add(row, slot, &parts)
            }
            parts.healed.append(slot)
            parts.completions.append(.intact(logs.groups[slot].id))
        }
        healing = []
    }

    /// Takes queued entries, but skips truncated ones, which would leave a gap after a copied tail.
    private func takeQueue(_ count: Int, _ parts: inout Parts) {
        parts.rows.reserveCapacity(parts.rows.count + count)
        parts.records.reserveCapacity(parts.records.count + count)
        parts.completions.reserveCapacity(parts.completions.count + count)
        for _ in 0..<count {
            guard let pending = queue.popFirst() else { break }
            let id = pending.chunk.id
            let group = logs.groups[pending.slot].id
            guard logs.groups[pending.slot].holds(id), pending.chunk.header.group == group else {
                continue
            }
            add(.entry(pending.chunk), pending.slot, &parts)
            let completion = LogCompletion.log(group, through: id.index, tag: pending.tag)
            if case .log(group, _, pending.tag)? = parts.completions.last {
                parts.completions[parts.completions.count - 1] = completion
            } else {
                parts.completions.append(completion)
            }
        }
    }

    /// Uses the file's headroom on a full disk, and returns whether it took any entries.
    private func takeControlEntries(_ parts: inout Parts) -> Bool {
        // Markers must precede the entries of their groups.
        let isFull = hasMetFullDisk || wal.space == .exhausted
        guard isFull, marks.isEmpty, healing.isEmpty else { return false }
        let (count, bytes) = queue.advanceControlEntries(hardStates: &changedHard)
        guard count > 0, makeRoom(records: count, payload: bytes, &parts) else { return false }
        takeQueue(count, &parts)
        return true
    }

    private func add(_ row: BatchRow, _ slot: LogSlot, _ parts: inout Parts) {
        parts.rows.append(row)
        guard let chunk = row.chunk else { return }
        parts.records.append((slot, chunk.id))
        parts.payload += chunk.bytes.count
    }

    /// Switches files if the batch does not fit, and returns `false` if no file is ready.
    ///
    /// Records leave one block for their closing batch, because a full disk may not allow a next
    /// file (docs/design/write-ahead-log.md#torn-writes).
    private func makeRoom(records: Int, payload: Int, _ parts: inout Parts) -> Bool {
        let closing = records > 0 ? WALFile.blockSize : 0
        let length = Batch.length(records: records, payload: payload) + closing
        let hasRoom = wal.hasRoom(for: length)
        guard !hasRoom || wal.mustRoll(for: length) else { return true }
        var file = wal.takeFree(for: length)
        if file == nil {
            guard !isPreparing, !hasMetFullDisk, wal.space == .ample else { return false }
            let made = wal.newFile(size: logs.options.walFileSize)
            parts.steps += made.creationSteps(salt: wal.salt)
            file = made
        }
        guard let file else { return false }
        wal.roll(to: file)
        parts.hasLeft = hasRoom
        if file.number > superblock.walFileCount {
            superblock.walFileCount = file.number
            isSuperblockChanged = true
        }
        return true
    }

    /// Takes the hard states, which precede the entries so that no entry has a higher term.
    private func takeHard(_ parts: inout Parts) {
        guard !changedHard.isEmpty || !changedEnds.isEmpty || !registrations.isEmpty else { return }
        var numbers = changedEnds.union(registrations)
        for (slot, position) in changedHard.sorted(by: { $0.key < $1.key })
        where position <= queue.takenTotal {
            numbers.insert(slot)
            changedHard[slot] = nil
            let hard = logs.groups[slot].hard
            parts.completions.append(
                .hardState(logs.groups[slot].id, term: hard.term, votedFor: hard.votedFor)
            )
        }
        changedEnds = []
        var records: [(number: Int, record: HardStateRecord)] = []
        for slot in numbers.sorted() {
            logs.groups[slot].hard.generation += 1
            records.append((slot.offset, logs.groups[slot].hard))
        }
        let opened = registrations.map { (number: $0.offset, record: logs.groups[$0].record) }
        registrations = []
        parts.steps += GroupRecord.steps(opened, .first, path: GroupRecord.path)
        var writes = HardStateRecord.steps(records, path: HardStateRecord.path)
        if Mutant.hardStateOnce.isOn {
            writes = HardStateRecord.steps(records, .first, path: HardStateRecord.path)
        }
        parts.steps += writes
        parts.steps += GroupRecord.steps(opened, .second, path: GroupRecord.path)
    }

    private func takeSuperblock(_ parts: inout Parts) {
        guard isSuperblockChanged else { return }
        isSuperblockChanged = false
        superblock.generation += 1
        parts.steps += Superblock.steps([(0, superblock)], path: Superblock.path)
        parts.completions.append(.superblock)
    }

    private func makeBatch(_ parts: inout Parts) {
        guard
            !parts.rows.isEmpty || isClosingBatchDue || !wal.releasing.isEmpty || parts.hasLeft
        else { return }
        isClosingBatchDue = false
        parts.steps += wal.makeBatch(parts.rows, &logs.groups)
        let generation = wal.generation
        let slots = parts.records.map(\.slot) + parts.marked
        for slot in slots where logs.groups[slot].notedGeneration != generation {
            logs.groups[slot].notedGeneration = generation
            wal.note(slot: slot)
        }
        parts.generation = generation
        parts.hasBatch = true
    }
}
