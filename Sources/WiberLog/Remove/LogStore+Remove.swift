public import WiberBase

/// Removes replicas whose topic was deleted or moved to other nodes.
///
/// One write of the group's hard slot removes the log atomically. After that write, startup no
/// longer expects the group's files. They are deleted later, when the caller discards them.
extension LogStore {
    /// Starts to remove a replica, which the caller must stop using.
    ///
    /// ``LogCompletion/removed(_:)`` follows.
    ///
    /// - Parameters:
    ///   - group: Any group but the meta group.
    ///   - since: The index of the meta entry that removes the replica. The call has no effect if a
    ///     later entry has been applied (docs/invariants.md, "Explicit deletion").
    /// - Returns: `false` if the caller must retry, because a snapshot is being installed.
    public mutating func remove(_ group: GroupID, since: LogIndex) -> Bool {
        guard group != .meta, let slot = slots[group], groups[slot].removal == nil
        else { return true }
        var isLatest = groups[slot].slot.since <= since
        if Mutant.oldDecisionCarriedOut.isOn { isLatest = true }
        guard isLatest else { return true }
        if installs.contains(slot) {
            installs.removeAll { $0 == slot }  // The snapshot is not written yet.
            groups[slot].install = nil
        }
        guard groups[slot].install == nil else { return false }
        if compaction?.slot == slot { cancelCompaction() }
        forgetOverwrites(slot)
        groups[slot].removal = .ending
        groups[slot].slot.since = since
        ending.append(slot)
        return true
    }

    /// The groups whose log was removed, and whose files may still exist.
    public var removedGroups: [GroupID] {
        groups.filter { $0.removal == .marked }.map(\.id).sorted()
    }

    /// The index of the last applied meta entry that added or removed this replica.
    public func placement(of group: GroupID) -> LogIndex {
        slots[group].map { groups[$0].slot.since } ?? .zero
    }

    /// Whether the removal of a replica has started or finished.
    public func isRemoved(_ group: GroupID) -> Bool {
        slots[group].map { groups[$0].removal != nil } ?? false
    }

    /// Deletes the files of a removed replica with the next flush.
    public mutating func discard(_ group: GroupID) {
        guard let slot = slots[group], groups[slot].removal == .marked else { return }
        groups[slot].removal = .discarding
        discarded.append(slot)
    }

    /// Restarts a removed group with an empty log and its earlier term and vote.
    ///
    /// - Returns: `false` if its old files still exist, or it was removed after `since`.
    mutating func revive(_ slot: Int, _ since: LogIndex) -> Bool {
        guard let removal = groups[slot].removal else { return true }
        guard removal == .gone, groups[slot].slot.since <= since else { return false }
        groups[slot].removal = nil
        groups[slot].hard.epoch = 0
        groups[slot].slot.since = since
        removedCount -= 1
        scheduleRecord(slot)
        return true
    }

    /// Schedules a group's record, whose two copies are written before and after its hard slot.
    private mutating func scheduleRecord(_ slot: Int) {
        groups[slot].slot.generation += 1
        if !registrations.contains(slot) { registrations.append(slot) }
    }

    // MARK: Jobs

    /// Takes the slots for which the next flush is the last.
    mutating func takeEnding() -> [Int] {
        defer { ending = [] }
        return ending
    }

    /// Drops the logs whose last flush is done, and schedules their hard slots.
    mutating func takeEnded() -> [LogCompletion] {
        defer { ended = [] }
        for slot in ended {
            let old = groups[slot]
            dirtyFiles.subtract(old.closed.map(\.path) + (old.active.map { [$0.path] } ?? []))
            dirtyDirectories.subtract((0...2).map(old.slot.directory))
            dirtySlots.remove(slot)
            marks.removeAll { $0.slot == slot }
            healing.removeAll { $0 == slot }
            groups[slot] = old.removed(voidedThrough: wal.sequence)
            unflushedBytes -= old.unflushedBytes
            retainedBytes -= old.retainedBytes
            removedCount += 1
            scheduleRecord(slot)
        }
        return ended.map { .removed(groups[$0].id) }
    }

    /// Records the removals that a job has made durable.
    mutating func noteRemoved(_ completions: [LogCompletion]) {
        for case .removed(let group) in completions {
            guard let slot = slots[group] else { continue }
            groups[slot].removal = .marked
            counters.removals += 1
        }
    }

    /// Takes the steps that delete the files of up to 16 removed replicas.
    mutating func takeDiscarded() -> (steps: [DiskStep], slots: [Int]) {
        let slots = Array(discarded.prefix(16))
        discarded.removeFirst(slots.count)
        guard !slots.isEmpty else { return ([], []) }
        let steps = slots.flatMap { groups[$0].slot.discardSteps }
        return (steps + [.syncDirectory(path: "topics")], slots)
    }

    mutating func noteDiscarded(_ slots: [Int]) {
        for slot in slots {
            groups[slot].removal = .gone
            groups[slot].leftBytes = 0
        }
    }
}
