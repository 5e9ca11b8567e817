import WiberBase

/// A disk without room: what is trimmed, purged or deleted must still go, since nothing else gives room.
extension LogStore {
    /// The most bytes that are overwritten at once before their files go.
    private static let overwrittenMax = 256 << 20

    /// The flush that is out has met a full disk: the log makes no file of its own, which it would wait for.
    public mutating func flushMetFullDisk() { hasMetFullDisk = true }

    /// The same flush, which has met a full disk and is not under way.
    ///
    /// Before it writes anything again, it removes what can go meanwhile. It writes nothing more for
    /// groups that are to be removed, and makes no file for the write-ahead log: a later one does.
    public mutating func renew(_ job: FlushJob) -> FlushJob {
        invariant(job.number == flushInFlight, "flush \(job.number) is not out")
        var job = job
        leaveOutEnding(&job)
        let discarded = takeDiscarded()
        let gone = removals + discarded.slots.map { groups[$0].slot.directory(0) }
        job.leaveOut(gone)
        if let path = job.rewrite?.path,
            gone.contains(path) || gone.contains(path + SegmentName.unfinished)
        {
            job.rewrite = nil  // It was given up, and may begin anew.
        }
        let overwritten = takeOverwrites(&job)
        var steps = removals.map(DiskStep.remove) + discarded.steps + overwritten
        if let file = job.prepared {
            job.leaveOut([file.path])
            // It keeps its number until the job is done: the log must not make it meanwhile.
            steps.append(.remove(path: file.path))
            job.unmade = file
            job.prepared = nil
        }
        job.steps.insert(contentsOf: steps, at: 0)
        job.removed += removals
        job.removals.gone += discarded.slots
        removals = []
        return job
    }

    private mutating func leaveOutEnding(_ job: inout FlushJob) {
        let slots = job.removals.ending + ending
        job.removals.ending = []
        ending = []
        ended += slots
        if let rewrite = job.rewrite, slots.contains(rewrite.slot) { job.rewrite = nil }
        job.parts.removeAll { slots.contains($0.slot) }
        for slot in slots {
            let directories = (0...2).map(groups[slot].slot.directory)
            job.leaveOut([directories[0]])
            dirtyFiles = dirtyFiles.filter { !$0.hasPrefix(directories[0] + "/") }
            dirtyDirectories.subtract(directories)
        }
    }

    /// Segments that are to be overwritten before they go: no other flush will do it.
    private func takeOverwrites(_ job: inout FlushJob) -> [DiskStep] {
        var steps: [DiskStep] = []
        var count = 0
        for next in overwrites where next.file == nil && !job.overwritten.contains(next.path) {
            guard count < Self.overwrittenMax else { break }
            if job.overwrite?.path == next.path { job.overwrite = nil }
            job.leaveOut([next.path])
            steps += [
                .overwrite(path: next.path, range: next.range), .syncIfThere(path: next.path),
                .remove(path: next.path),
            ]
            job.overwritten.insert(next.path)
            job.removed.append(next.path)
            count += next.range.count
        }
        return steps
    }
}

extension FlushJob {
    /// Does nothing more to files that go, or to what is in directories that do.
    fileprivate mutating func leaveOut(_ paths: [String]) {
        guard !paths.isEmpty else { return }
        steps.removeAll { step in paths.contains { step.isInside($0) } }
    }
}

extension DiskStep {
    /// Whether all that it changes is a file or directory, or in it.
    fileprivate func isInside(_ directory: String) -> Bool {
        switch self {
        case .write(let path, _, _), .batch(let path, _, _), .chunks(let path, _, _),
            .create(let path), .createZeroed(let path, _), .sync(let path), .syncIfThere(let path),
            .syncDirectory(let path), .makeDirectory(let path), .remove(let path),
            .rename(let path, _), .setAside(let path), .clear(let path), .removeDirectory(let path),
            .quarantine(let path, _, _), .overwrite(let path, _), .truncate(let path, _):
            path == directory || path.hasPrefix(directory + "/")
        case .syncAll, .quarantineBytes: false
        }
    }
}
