import WiberAuth
package import WiberBase
import WiberLog
import WiberShardContext
import WiberStorage
import WiberTopic

// Only a committed meta entry removes a replica. Missing data never does.
extension ReplicaLifecycle {
    /// The most deleted topics whose files are kept for the whole delay.
    private static let trashMax = 256

    /// Deactivates a replica, and leaves its files in place.
    ///
    /// The node behaves as if it had no replica until ``activate(_:)`` is called.
    package func retire(_ slot: GroupSlot) {
        delegate?.willRetire(slot)
        let leader = groups[slot].leader
        groups[slot].setRaft(nil)
        consensus.clearDeadline(slot)
        groups[slot].leaderHint =
            leader ?? groups[slot].replicas.first { $0.node != shard.selfID }?.node
        groups[slot].topic.truncated(from: LogIndex(1), last: nil)
        groups[slot].topic = emptyTopic(groups[slot].id, groups[slot].configuration)
        groups[slot].applied = .zero
        groups[slot].skippedTo = .zero
        groups[slot].missingBefore = .zero
        recoveredGroups[groups[slot].id] = nil
        delegate?.didRetire(slot)
    }

    /// Frees the slot of a deleted topic, and schedules the removal of its files.
    ///
    /// - Precondition: The replica is retired. `index` is the meta entry that deleted the topic.
    package func deleteGroup(_ slot: GroupSlot, at index: LogIndex) {
        let id = groups[slot].id
        let account = groups[slot].account
        let bytes = UInt64(log.groups.storedBytes(id))
        groups.remove(at: slot)
        delegate?.slotWasReset(slot)
        removeDeletedReplica(id, at: index)
        removals[id]?.trash = (account, bytes)
        limitTrash(of: account)
    }

    /// Keeps only as many of an account's newest deleted topics as fit its limit on storage.
    private func limitTrash(of account: AccountName) {
        guard let limits = shard.accounts[account]?.jetStream,
            var left = ([limits.all] + limits.tiers.values).compactMap({
                $0.diskBytes ?? $0.memoryBytes
            }).max()
        else { return }
        let own = removals.filter { $0.value.trash?.account == account }
        for (id, removal) in own.sorted(by: { $0.value.cause > $1.value.cause }) {
            let bytes = removal.trash?.bytes ?? 0
            if bytes > left { removals[id]?.isUrgent = true }
            left -= min(left, bytes)
        }
    }

    /// Schedules the removal of the files of a deleted topic, which has no slot.
    package func removeDeletedReplica(_ id: GroupID, at index: LogIndex) {
        let hasFiles =
            log.groups.openSegment(id) != nil || log.groups.closedSpan(id, from: .zero) != nil
            || log.groups.isImpaired(id)
        let delay = hasFiles ? shard.configuration.cleanup.trashDelay : .seconds(0)
        removeReplica(id, at: index, keepingFilesFor: delay)
    }

    /// Deletes the segments that the leader has deleted, before the entries that allow it arrive.
    ///
    /// A follower without disk space can take neither those entries nor a snapshot. Like a replica
    /// that has installed a snapshot, it serves no reads until it has caught up.
    package func followTrim(through trimmed: LogIndex, _ slot: GroupSlot) {
        let (id, isActive) = (groups[slot].id, groups[slot].raft != nil)
        guard isActive || log.groups.isInstalling(id) && log.groups.recovery(of: id) == nil else {
            return
        }
        let limit = isActive ? min(trimmed, groups[slot].applied) : trimmed
        log.segments.trim(id, below: Sequence(.max), index: limit.next)
        if isActive { findMissingMessages(slot) }
        ids.didFollowTrim(slot)
    }

    /// Retires and removes a replica that the meta entry `index` has moved to another node.
    package func removeMovedReplica(_ slot: GroupSlot, at index: LogIndex) {
        groups[slot].wasActivated = false
        retire(slot)
        removeReplica(groups[slot].id, at: index, keepingFilesFor: .seconds(0))
    }

    /// Schedules the deletion of a replica's files, now that its removal is durable.
    package func didRemove(_ id: GroupID) {
        guard let removal = removals[id] else { return log.segments.discard(id) }
        removals[id]?.discardAt = shard.now + removal.delay
        shard.trace(.info, "replica removed from this node", [("group", "\(id)")])
    }

    /// Whether the removal of a replica has been requested, and its files are not discarded yet.
    package func isRemoving(_ id: GroupID) -> Bool { removals[id] != nil }

    /// Retries removals that could not start, and deletes the files whose delay has passed.
    ///
    /// Beyond ``trashMax``, the files that have been kept the longest are deleted early.
    package func sweepRemovals() {
        let ends = removals.values.compactMap(\.discardAt).filter { $0 > shard.now }.sorted()
        let due = ends.dropLast(Self.trashMax).last ?? shard.now
        for id in removals.keys.sorted() {
            guard let removal = removals[id] else { continue }
            if !removal.hasBegun {
                removals[id]?.hasBegun = log.segments.remove(id, since: removal.cause)
            } else if let end = removal.discardAt,
                end <= due || removal.isUrgent || disk.isTight(for: 0)
            {
                log.segments.discard(id)
                removals[id] = nil
            }
        }
    }

    /// Starts removing a retired replica from the disk.
    private func removeReplica(
        _ id: GroupID,
        at cause: LogIndex,
        keepingFilesFor delay: Instant.Span
    ) {
        recoveredGroups[id] = nil
        delegate?.willRemoveReplica(of: id)
        guard log.groups.isRegistered(id) else { return }
        removals[id] = ReplicaRemoval(
            delay: disk.lacksSpace ? .seconds(0) : delay,
            cause: cause,
            hasBegun: log.segments.remove(id, since: cause)
        )
    }
}
