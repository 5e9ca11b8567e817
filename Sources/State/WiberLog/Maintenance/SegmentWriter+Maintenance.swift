import WiberBase

/// Adds the work of ``SegmentMaintenance`` to the jobs, and records its results.
extension SegmentWriter {
    /// Cancels the compaction and deletes its unfinished file.
    func cancelCompaction() {
        guard let work = compaction else { return }
        compaction = nil
        guard let path = work.unfinishedPath else { return }
        removals.append(path)
        leaving.add(path, work.byteCount)
    }

    /// Takes the compaction's pending writes for the flush thread.
    func takeCompactionStep() -> (steps: [DiskStep], step: CompactionStep?) {
        if let slot = compaction?.slot, compaction?.steps.isEmpty == true,
            compaction?.hasBacklog == true
        {
            let directory = logs.groups[slot].directory
            compaction?.continueBacklog(directory: directory)
        }
        guard let work = compaction, !work.steps.isEmpty, let path = work.unfinishedPath else {
            return ([], nil)
        }
        compaction?.steps = []
        let step = CompactionStep(
            slot: work.slot,
            source: work.source,
            closed: work.closed,
            path: work.closed?.path ?? path
        )
        return (work.steps, step)
    }

    /// Records a flush's part of a compaction, and swaps in the new segment after the last part.
    func noteCompacted(_ step: CompactionStep?) {
        guard let step else { return }
        guard compaction?.source.path == step.source.path else {
            if let closed = step.closed { leaving.add([closed]) }
            return removals.append(step.path)  // The compaction was cancelled meanwhile.
        }
        guard let closed = step.closed else { return }
        compaction = nil
        guard !logs.groups[step.slot].isImpaired,
            let index = logs.groups[step.slot].closed.firstIndex(where: {
                $0.path == step.source.path
            })
        else {
            leaving.add([closed])
            return removals.append(closed.path)
        }
        logs.groups[step.slot].closed[index] = closed
        leaving.add([step.source])
        dirtyFiles.remove(step.source.path)
        if logs.groups[step.slot].eraseThrough > .zero { overwriting.insert(step.source.path) }
        remove([step.source.path])
        logs.counters.compactions += 1
        let freed = step.source.size - closed.size
        logs.counters.compactedBytes += UInt64(closed.size)
        logs.counters.freedBytes += UInt64(max(0, freed))
    }

    /// Deletes segment files, and first zeroes those that require it.
    ///
    /// The paths must never be reused, or the delayed overwrite could destroy a new file.
    func remove(_ paths: [String]) {
        for path in paths {
            if overwriting.remove(path) != nil {
                overwrites.append(Overwrite(path: path, size: leaving.size(of: path)))
            } else {
                removals.append(path)
            }
        }
    }

    /// Deletes a group's files without zeroing them, because a new log may reuse their names.
    func forgetOverwrites(_ slot: LogSlot) {
        let directory = logs.groups[slot].record.directory(0) + "/"
        removals += overwrites.map(\.path).filter { $0.hasPrefix(directory) }
        overwrites.removeAll { $0.path.hasPrefix(directory) }
        overwriting = overwriting.filter { !$0.hasPrefix(directory) }
    }

    /// Takes the next range for the flush thread to zero.
    func takeOverwrite() -> OverwriteStep? {
        if overwrites.allSatisfy({ $0.file == nil }), let file = writer.wal.takeStale() {
            overwrites.append(Overwrite(file))
        }
        guard let next = overwrites.first, overwriteAllowance > 0 else { return nil }
        let count = min(next.range.count, Overwrite.pieceMax, overwriteAllowance)
        overwriteAllowance -= count
        let piece = next.range.lowerBound..<next.range.lowerBound + count
        let isLast = count == next.range.count
        var steps = [DiskStep.overwrite(path: next.path, range: piece)]
        if isLast, next.file != nil { steps.append(.sync(path: next.path)) }
        if isLast, next.file == nil {
            steps += [.syncIfThere(path: next.path), .remove(path: next.path)]
        }
        return OverwriteStep(steps: steps, path: next.path, byteCount: count, isLast: isLast)
    }

    func noteOverwritten(_ step: OverwriteStep?) {
        guard let step else { return }
        logs.counters.overwrittenBytes += UInt64(step.byteCount)
        if step.isLast { leaving.remove([step.path]) }
        guard let index = overwrites.firstIndex(where: { $0.path == step.path }) else { return }
        guard step.isLast else {
            let range = overwrites[index].range
            overwrites[index].range = range.lowerBound + step.byteCount..<range.upperBound
            return
        }
        if let file = overwrites.remove(at: index).file { writer.wal.addClean(file) }
    }

    /// Takes the writes of pending snapshots for the flush thread.
    func takeInstalls() -> (steps: [DiskStep], slots: [LogSlot]) {
        let slots = installs
        installs = []
        return (
            slots.flatMap { logs.groups[$0].install?.steps(logs.groups[$0].record) ?? [] }, slots
        )
    }

    /// Switches to the durable snapshots in memory, and schedules their hard state records.
    ///
    /// Queued entries of an old log are skipped later, like truncated ones.
    func takeWritten() -> [LogSlot] {
        let switched = written
        written = []
        for slot in switched {
            guard var install = logs.groups[slot].install else { continue }
            let old = logs.groups[slot]
            if install.kind != .start {
                install.removals = old.closed.map(\.path) + (old.active.map { [$0.path] } ?? [])
                dirtyFiles.subtract(install.removals)
                leaving.add(old.closed)
                if let active = old.active { leaving.add(active.path, active.end) }
            }
            logs.groups[slot] = old.replaced(
                by: install,
                voidedThrough: writer.wal.sequence,
                logs.options
            )
            logs.unflushedBytes += logs.groups[slot].unflushedBytes - old.unflushedBytes
            logs.retainedBytes += logs.groups[slot].retainedBytes - old.retainedBytes
            writer.changedEnds.insert(slot)
        }
        return switched
    }

    func completions(ofInstalls slots: [LogSlot]) -> [LogCompletion] {
        slots.map { slot in
            let replacesAll = logs.groups[slot].install?.kind == .all
            return .installed(
                logs.groups[slot].id,
                through: replacesAll ? logs.groups[slot].last : nil
            )
        }
    }

    /// Finishes the installations whose hard state records are durable, and deletes the old files.
    func installed(_ slots: [LogSlot]) {
        for slot in slots {
            removals += logs.groups[slot].install?.removals ?? []
            logs.groups[slot].install = nil
            if logs.groups[slot].recovery == nil { writer.checkEnd(slot) }
            logs.counters.installs += 1
            logs.noteFlushable(slot)
        }
    }

    /// Takes the repairs for one flush, and counts those of trimmed files as done.
    func takeRepairs() -> (steps: [DiskStep], tokens: [UInt64]) {
        var steps: [DiskStep] = []
        var tokens: [UInt64] = []
        var bytes = 0
        while bytes < logs.options.flushTarget, let repair = repairs.popFirst() {
            tokens.append(repair.token)
            let group = logs.groups[repair.slot].id
            guard repair.isQuarantineOnly || logs.end(of: repair.path, group) != nil else {
                continue
            }
            steps += repair.steps
            bytes += repair.bytes.count
        }
        return (steps, tokens)
    }
}
