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
        removed.ending.append(slot)
        return true
    }

    /// The groups that are registered and have not been removed, in ascending order.
    public var registeredGroups: [GroupID] { slots.keys.filter(isRegistered).sorted() }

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
        removed.discarded.append(slot)
    }

    /// Lets new groups take over the slots of removed replicas for which `isForgotten` holds.
    ///
    /// Their terms and votes are lost, so the meta log must start after their topics' deletion.
    public mutating func releaseSlots(where isForgotten: (GroupID) -> Bool) {
        // The job that records the meta log's start must precede the one that reuses a slot.
        guard let meta = slots[.meta], !changedEnds.contains(meta) else { return }
        removed.release(in: groups, where: isForgotten)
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
        removed.count -= 1
        scheduleRecord(slot)
        return true
    }

    /// Schedules a group's record, whose two copies are written before and after its hard slot.
    private mutating func scheduleRecord(_ slot: Int) {
        groups[slot].slot.generation += 1
        if !registrations.contains(slot) { registrations.append(slot) }
    }

    // MARK: Jobs

    /// Drops the logs whose last flush is done, and schedules their hard slots.
    mutating func takeEnded() -> [LogCompletion] {
        defer { removed.ended = [] }
        for slot in removed.ended {
            let old = groups[slot]
            dirtyFiles.subtract(old.closed.map(\.path) + (old.active.map { [$0.path] } ?? []))
            dirtyDirectories.subtract((0...2).map(old.slot.directory))
            dirtySlots.remove(slot)
            marks.removeAll { $0.slot == slot }
            healing.removeAll { $0 == slot }
            groups[slot] = old.removed(voidedThrough: wal.sequence)
            unflushedBytes -= old.unflushedBytes
            retainedBytes -= old.retainedBytes
            removed.count += 1
            scheduleRecord(slot)
        }
        return removed.ended.map { .removed(groups[$0].id) }
    }
}
