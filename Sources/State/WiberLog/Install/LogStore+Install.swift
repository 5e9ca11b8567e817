public import WiberBase

/// Replaces a log that cannot continue with a snapshot from another replica.
extension LogStore {
    /// Whether the group is out of service until ``LogCompletion/installed(_:through:)``.
    public func isInstalling(_ group: GroupID) -> Bool {
        slots[group].map { groups[$0].install != nil } ?? false
    }

    /// Starts to replace a group's log, which the caller must stop using.
    ///
    /// An intact group loses all its entries. The caller must know that the log ends before the
    /// snapshot or conflicts with it, so that the snapshot covers every entry that can be
    /// committed. A suspect group stays suspect. A group with damaged segments keeps its intact
    /// entries from the snapshot on.
    ///
    /// - Returns: `false` if the log already covers the snapshot, or is being replaced.
    public mutating func install(_ snapshot: LogSnapshot) -> Bool {
        guard let slot = slots[snapshot.header.group],
            let kind = installKind(snapshot, groups[slot])
        else { return false }
        if compaction?.slot == slot { cancelCompaction() }
        forgetOverwrites(slot)
        groups[slot].install = Install(snapshot, kind, after: groups[slot].hard.epoch)
        if kind == .start { written.append(slot) } else { installs.append(slot) }
        return true
    }

    private func installKind(_ snapshot: LogSnapshot, _ log: GroupLog) -> Install.Kind? {
        let first = snapshot.entry.index
        guard log.install == nil, log.removal == nil, first > log.hard.logStart else {
            return nil
        }
        if log.recovery != nil {
            return first <= log.base.index ? .start : .segments
        }
        if let walDamage = log.walDamage {
            let isBehind = snapshot.previous.index > log.last.index
            return walDamage.isSuspect && walDamage.rows.isEmpty && isBehind ? .suspect : nil
        }
        if Mutant.snapshotTakenAnyway.isOn { return .all }
        return first > log.commit ? .all : nil
    }

    /// Takes the writes of pending snapshots for the flush thread.
    mutating func takeInstalls() -> (steps: [DiskStep], slots: [Int]) {
        let slots = installs
        installs = []
        return (slots.flatMap { groups[$0].install?.steps(groups[$0].slot) ?? [] }, slots)
    }

    /// Switches to the durable snapshots in memory, and schedules their hard slots.
    ///
    /// Queued entries of an old log are skipped later, like truncated ones.
    mutating func takeWritten() -> [Int] {
        let switched = written
        written = []
        for slot in switched {
            guard var install = groups[slot].install else { continue }
            let old = groups[slot]
            if install.kind != .start {
                install.removals = old.closed.map(\.path) + (old.active.map { [$0.path] } ?? [])
                dirtyFiles.subtract(install.removals)
                leaving.add(old.closed)
                if let active = old.active { leaving.add(active.path, active.end) }
            }
            groups[slot] = old.replaced(by: install, voidedThrough: wal.sequence, options)
            unflushedBytes += groups[slot].unflushedBytes - old.unflushedBytes
            retainedBytes += groups[slot].retainedBytes - old.retainedBytes
            changedEnds.insert(slot)
        }
        return switched
    }

    func completions(ofInstalls slots: [Int]) -> [LogCompletion] {
        slots.map { slot in
            let replacesAll = groups[slot].install?.kind == .all
            return .installed(groups[slot].id, through: replacesAll ? groups[slot].last : nil)
        }
    }

    /// Finishes the installations whose hard slots are durable, and deletes the old files.
    mutating func installed(_ slots: [Int]) {
        for slot in slots {
            removals += groups[slot].install?.removals ?? []
            groups[slot].install = nil
            if groups[slot].recovery == nil { checkEnd(slot) }
            counters.installs += 1
            noteFlushable(slot)
        }
    }
}
