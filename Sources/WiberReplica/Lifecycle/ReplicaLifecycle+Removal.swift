package import WiberBase
import WiberLog
import WiberShard
import WiberStorage
import WiberTopic

/// A replica that leaves this node.
struct ReplicaRemoval {
    /// How long its files stay.
    let delay: Instant.Span
    /// The meta entry that takes it away.
    let cause: LogIndex
    /// Whether the log was told.
    var hasBegun = false
    /// When its files go; `nil` until the disk says that it is no replica any more.
    var filesGoAt: Instant?
}

/// Replicas that come to this node or leave it, by what the meta log has committed and by nothing
/// else: no topic is ever removed because something is missing.
extension ReplicaLifecycle {
    /// How long the files of a deleted topic stay for a person to copy, unless the disk is full.
    private static let trashDelay = Instant.Span.seconds(60)

    /// Takes up a replica that this node is to hold and does not.
    ///
    /// Not before meta has entered this node's store: what another one promised that was lost before
    /// it was entered, or was entered and then lost, would be forgotten
    /// (docs/invariants.md, "Cluster formation").
    package func openReplica(_ slot: Int) {
        let id = groups[slot].id
        guard groups[slot].raft == nil, id != .meta,
            let member = groups[slot].replicas.first(where: { $0.node == shard.selfID }),
            delegate?.isStoreRegistered == true
        else { return }
        groups.markActive(slot)  // It may have to wait for what is still there of an earlier time.
        guard removals[id] == nil else { return }
        let isNew = !log.store.isRegistered(id)
        if isNew, !register(slot, member) { return }
        guard ownMember(of: id) == member, !groups[slot].wasActivated else { return }
        groups[slot].wasActivated = true
        if isNew, let summary = log.store.describe(id), member.since > .zero {
            recoveredGroups[id] = summary
        }
        activate(slot)
    }

    private func register(_ slot: Int, _ member: NodeID) -> Bool {
        let first = LogIndex(groups[slot].id.rawValue)
        return log.store.register(
            groups[slot].id,
            name: groups[slot].configuration.name,
            since: member.since > .zero ? member.since : first
        )
    }

    /// What this node's replica is a member of its group as, by what the disk says.
    package func ownMember(of id: GroupID) -> NodeID {
        let since = log.store.placement(of: id)
        return id == .meta || since.rawValue <= id.rawValue
            ? shard.selfID : NodeID(shard.selfID, since: since)
    }

    /// Removes this node's replica of a group that is not in use any more.
    private func removeReplica(_ id: GroupID, at cause: LogIndex, filesStay delay: Instant.Span) {
        recoveredGroups[id] = nil
        delegate?.willRemoveReplica(of: id)
        guard log.store.isRegistered(id) else { return }
        removals[id] = ReplicaRemoval(
            delay: disk.fullDisk?.lacksSpace == true ? .seconds(0) : delay,
            cause: cause,
            hasBegun: log.store.remove(id, since: cause)
        )
    }

    /// Goes on with replicas that leave.
    package func sweepRemovals() {
        for id in removals.keys.sorted() {
            guard let removal = removals[id] else { continue }
            if !removal.hasBegun {
                removals[id]?.hasBegun = log.store.remove(id, since: removal.cause)
            } else if let end = removal.filesGoAt,
                end <= shard.now || disk.fullDisk?.lacksSpace == true
            {
                log.store.discard(id)
                removals[id] = nil
            }
        }
    }

    /// The disk says that a group has no replica here.
    package func didRemove(_ id: GroupID) {
        guard let removal = removals[id] else { return log.store.discard(id) }
        removals[id]?.filesGoAt = shard.now + removal.delay
        shard.trace(.info, "replica removed from this node", [("group", "\(id)")])
    }

    /// Takes a replica out of use; the node behaves as one without, until ``activate(_:)``.
    package func retire(_ slot: Int) {
        delegate?.willRetire(slot)
        let leader = groups[slot].leader
        groups[slot].raft = nil
        consensus.clearDeadline(slot)
        groups[slot].leaderHint =
            leader ?? groups[slot].replicas.first { $0.node != shard.selfID }?.node
        groups[slot].stepCount &+= 1
        groups[slot].topic.truncated(from: LogIndex(1), last: nil)
        groups[slot].topic = emptyTopic(groups[slot].id, groups[slot].configuration)

        groups[slot].applied = .zero
        groups[slot].skippedTo = .zero

        recoveredGroups[groups[slot].id] = nil
        delegate?.didRetire(slot)
    }

    /// Frees the slot of a deleted topic, and schedules the removal of its files.
    ///
    /// - Precondition: The replica is retired. `index` is the meta entry that deleted the topic.
    package func deleteGroup(_ slot: Int, at index: LogIndex) {
        let id = groups[slot].id
        groups.remove(at: slot)
        delegate?.slotWasReset(slot)
        removeReplica(id, at: index, filesStay: Self.trashDelay)
    }

    /// Retires and removes a replica whose topic has moved to other nodes.
    package func removeMovedReplica(_ slot: Int) {
        groups[slot].wasActivated = false
        retire(slot)
        removeReplica(groups[slot].id, at: groups[slot].placedAt, filesStay: .seconds(0))
    }
}
