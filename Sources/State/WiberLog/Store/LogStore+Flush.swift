public import WiberBase

extension LogStore {
    /// The most files that are synced individually (docs/invariants.md, "File syncing").
    static let syncedFilesMax = 64

    /// A flush job under construction.
    private struct Parts {
        var steps: [DiskStep] = []
        var parts: [FlushJob.Part] = []
        var bytes = 0
        /// For each slot, the last entry in its segments after the job.
        var flushed: [Int: LogIndex] = [:]
    }

    /// Takes the pending background work, unless there is none or a flush is in flight.
    ///
    /// The job also writes the subject summary of the closed segment that `summarizing` reads.
    public mutating func nextFlush(summarizing: ReadPlan? = nil) -> FlushJob? {
        guard flushInFlight == nil, hasFlushWork || summarizing != nil else { return nil }
        // Delete files first, because the writes may need their space.
        let files = self.removals
        self.removals = []
        let discarded = removed.takeDiscarded(groups)
        var parts = Parts()
        parts.steps = files.map(DiskStep.remove) + discarded.steps
        takeDue(&parts)
        takePinning(&parts)
        let released = countReleasable(parts)
        let isSync = released > 0 || isSyncRequested && due.isEmpty && hasDirt(parts)
        if isSync { addSyncs(&parts) }
        if due.isEmpty { isSyncRequested = false }
        let prepared = prepareFile(&parts)
        if let summary = summarizing?.summary { parts.steps.append(.summarize(summary)) }
        let overwrite = takeOverwrite()
        parts.steps += overwrite?.steps ?? []
        let repairs = takeRepairs()
        let installs = takeInstalls()
        // Compaction comes last. After its final rename, the job cannot be retried for space.
        let compaction = takeCompactionStep()
        parts.steps += repairs.steps + installs.steps + compaction.steps
        let removals = (ending: removed.takeEnding(), gone: discarded.slots)
        guard
            !parts.steps.isEmpty || released > 0 || !repairs.tokens.isEmpty
                || !removals.ending.isEmpty
        else { return nil }
        let number = nextFlushNumber
        nextFlushNumber += 1
        flushInFlight = number
        return FlushJob(
            number: number,
            steps: parts.steps,
            parts: parts.parts,
            isSync: isSync,
            released: released,
            prepared: prepared,
            repaired: repairs.tokens,
            installs: installs.slots,
            removals: removals,
            removed: files,
            compaction: compaction.step,
            overwrite: overwrite
        )
    }

    /// A cheap test for pending work, because most turns have nothing to flush.
    @inline(__always)
    private var hasFlushWork: Bool {
        !due.isEmpty || isSyncRequested || !wal.full.isEmpty || wal.lacksFile
            || !wal.stale.isEmpty || !removals.isEmpty || !overwrites.isEmpty || !repairs.isEmpty
            || compaction != nil || !installs.isEmpty || removed.hasFlushWork
    }

    /// Records that a flush has succeeded.
    public mutating func complete(_ job: FlushJob) {
        invariant(job.number == flushInFlight, "flush \(job.number) is not out")
        flushInFlight = nil
        leaving.remove(job.removed)
        for part in job.parts {
            groups[part.slot].noteFlushed(through: part.through, bytes: part.bytes)
            groups[part.slot].closed += part.closed
            groups[part.slot].active = part.active
            groups[part.slot].configuration = part.configuration
            unflushedBytes -= part.bytes
            retainedBytes += part.bytes
            retained.append((part.slot, part.through))
            noteFlushable(part.slot)
        }
        evict()
        if job.isSync { noteSynced() }
        written += job.installs
        removed.noteFlushed(job, &groups)
        noteCompacted(job.compaction)
        noteOverwritten(job.overwrite)
        wal.release(job.released)
        if let file = job.prepared {
            wal.addFree(file)
            isPreparing = false
        }
        if let file = job.unmade {
            wal.forget(file)
            isPreparing = false
        }
        overwrites.removeAll { job.overwritten.contains($0.path) }
        if !wal.lacksFile { hasMetFullDisk = false }
        counters.flushes += job.parts.isEmpty ? 0 : 1
        counters.flushedBytes += UInt64(job.byteCount)
        counters.syncs += job.isSync ? 1 : 0
    }

    /// Deletes the oldest segments below both `sequence` and `index` whose successors are synced.
    public mutating func trim(_ group: GroupID, below sequence: Sequence, index: LogIndex) {
        let slot = known(group)
        let synced = groups[slot].synced
        var count = 0
        for segment in groups[slot].closed {
            let trailer = segment.trailer
            guard trailer.lastIndex < index, trailer.nextSequence <= sequence,
                trailer.lastIndex < synced
            else { break }
            count += 1
        }
        if groups[slot].active == nil, count == groups[slot].closed.count { count -= 1 }
        guard count > 0 else { return }
        let gone = groups[slot].closed.prefix(count)
        guard let last = gone.last?.trailer.last else { return }
        removalsAfterJob += gone.map(\.path)
        leaving.add(gone)
        overwriting.formUnion(unerased(gone, of: slot))
        retainedBytes -= groups[slot].trim(through: last, count: count)
        groups[slot].hard.logStart = last.index.next
        changedEnds.insert(slot)
    }

    private mutating func takeDue(_ parts: inout Parts) {
        let slots = due
        due = []
        for slot in slots {
            guard parts.bytes < options.flushTarget else {
                due.append(slot)
                continue
            }
            groups[slot].isDue = false
            addPart(slot, &parts)
        }
    }

    /// Flushes the entries that prevent the reuse of the oldest full WAL file.
    private mutating func takePinning(_ parts: inout Parts) {
        let groups = groups
        wal.keepPinned { slot, generation in
            groups[slot].isPinning(generation, flushedThrough: groups[slot].flushed)
        }
        guard let oldest = wal.full.first else { return }
        for slot in oldest.slots where parts.bytes < options.flushTarget {
            guard parts.flushed[slot] == nil,
                groups[slot].isPinning(oldest.generation, flushedThrough: groups[slot].flushed)
            else { continue }
            addPart(slot, &parts)
        }
    }

    /// The number of full WAL files, oldest first, that are free once `parts` are synced.
    private func countReleasable(_ parts: Parts) -> Int {
        wal.releasableCount { slot, generation in
            let flushed = parts.flushed[slot] ?? groups[slot].flushed
            return groups[slot].isPinning(generation, flushedThrough: flushed)
        }
    }

    /// Plans the writes of one group's committed entries, a few MiB at most.
    private mutating func addPart(_ slot: Int, _ parts: inout Parts) {
        let group = groups[slot]
        guard group.flushable > group.flushed, group.install == nil, group.removal == nil else {
            return
        }
        var plan = SegmentPlan(group, options)
        var index = group.flushed.next
        while index <= group.flushable, plan.bytes < options.flushTarget,
            let entry = group.entry(at: index)
        {
            plan.add(entry.chunk)
            index = index.next
        }
        guard let part = plan.finish(slot: slot) else { return }
        parts.steps += plan.steps
        parts.parts.append(part)
        parts.bytes += part.bytes
        parts.flushed[slot] = part.through
        dirtyFiles.formUnion(plan.files)
        dirtyDirectories.formUnion(plan.directories)
        dirtySlots.insert(slot)
        if part.through < group.flushable { addDue(slot) }
    }

    private func hasDirt(_ parts: Parts) -> Bool { !dirtyFiles.isEmpty || !parts.parts.isEmpty }

    private mutating func addSyncs(_ parts: inout Parts) {
        if Mutant.segmentsNotSynced.isOn { return }
        let areMany = dirtyFiles.count > Self.syncedFilesMax
        parts.steps += areMany ? [.syncAll] : dirtyFiles.sorted().map(DiskStep.sync)
        parts.steps += dirtyDirectories.sorted().map(DiskStep.syncDirectory)
        dirtyFiles = []
        dirtyDirectories = []
    }

    /// Creates the next WAL file ahead of time (docs/invariants.md, "File syncing").
    private mutating func prepareFile(_ parts: inout Parts) -> WALFile? {
        // On a full disk the log thread creates no files, and may lack space to record a release.
        let isNeeded = !wal.isFileComing || hasMetFullDisk || wal.awaitsFile
        guard wal.lacksFile, !isPreparing, isNeeded else { return nil }
        let file = wal.newFile(size: options.walFileSize)
        parts.steps += file.creationSteps(salt: wal.salt)
        isPreparing = true
        return file
    }

    /// Records that all flushed entries are synced, and schedules the hard slots that say so.
    private mutating func noteSynced() {
        for slot in dirtySlots.sorted() {
            groups[slot].synced = groups[slot].flushed
            guard groups[slot].hard.segmentEnd < groups[slot].flushed else { continue }
            groups[slot].hard.segmentEnd = groups[slot].flushed
            changedEnds.insert(slot)
        }
        dirtySlots = []
    }

    private mutating func evict() {
        // The list also has the flushes of trimmed and removed logs, which retain no bytes.
        while max(retainedBytes, retained.count * 64) > options.retainedBytes {
            guard let (slot, through) = retained.popFirst() else { break }
            retainedBytes -= groups[slot].evict(through: through)
        }
    }
}
