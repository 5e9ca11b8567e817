public import WiberBase

/// Removes replicas whose topic was deleted or moved to other nodes.
///
/// One write of the group's hard state record removes the log atomically. After that write, startup
/// no longer expects the group's files. They are deleted later, when the caller discards them.
extension SegmentWriter {
    /// Starts to remove a replica, which the caller must stop using.
    ///
    /// ``LogCompletion/removed(_:)`` follows.
    ///
    /// - Parameters:
    ///   - group: Any group but the meta group.
    ///   - since: The index of the meta entry that removes the replica. The call has no effect if a
    ///     later entry has been applied (docs/design/metadata.md#explicit-deletion).
    /// - Returns: `false` if the caller must retry, because a snapshot is being installed.
    public func remove(_ group: GroupID, since: LogIndex) -> Bool {
        guard group != .meta, let slot = logs.slots[group], logs.groups[slot].removal == nil
        else { return true }
        var isLatest = logs.groups[slot].record.since <= since
        if Mutant.oldDecisionCarriedOut.isOn { isLatest = true }
        guard isLatest else { return true }
        if installs.contains(slot) {
            installs.removeAll { $0 == slot }  // The logs.snapshot is not written yet.
            logs.groups[slot].install = nil
        }
        guard logs.groups[slot].install == nil else { return false }
        if compaction?.slot == slot { cancelCompaction() }
        forgetOverwrites(slot)
        logs.groups[slot].removal = .ending
        logs.groups[slot].record.since = since
        logs.removed.ending.append(slot)
        return true
    }

    /// Deletes the files of a removed replica with the next flush.
    public func discard(_ group: GroupID) {
        guard let slot = logs.slots[group], logs.groups[slot].removal == .marked else { return }
        logs.groups[slot].removal = .discarding
        logs.removed.discarded.append(slot)
    }

    /// Lets new groups take over the slots of removed replicas for which `isForgotten` holds.
    ///
    /// Their terms and votes are lost, so the meta log must start after their topics' deletion.
    public func releaseSlots(where isForgotten: (GroupID) -> Bool) {
        // The job that records the meta log's start must precede the one that reuses a slot.
        guard let meta = logs.slots[.meta], !writer.changedEnds.contains(meta) else { return }
        logs.removed.release(in: logs.groups, where: isForgotten)
    }

    /// Drops the logs whose last flush is done, and schedules their hard state records.
    func takeEnded() -> [LogCompletion] {
        defer { logs.removed.ended = [] }
        for slot in logs.removed.ended {
            let old = logs.groups[slot]
            dirtyFiles.subtract(old.closed.map(\.path) + (old.active.map { [$0.path] } ?? []))
            dirtyDirectories.subtract((0...2).map(old.record.directory))
            dirtySlots.remove(slot)
            writer.marks.removeAll { $0.slot == slot }
            writer.healing.removeAll { $0 == slot }
            logs.groups[slot] = old.removed(voidedThrough: writer.wal.sequence)
            logs.unflushedBytes -= old.unflushedBytes
            logs.retainedBytes -= old.retainedBytes
            logs.removed.count += 1
            writer.scheduleRecord(slot)
        }
        return logs.removed.ended.map { .removed(logs.groups[$0].id) }
    }
}
