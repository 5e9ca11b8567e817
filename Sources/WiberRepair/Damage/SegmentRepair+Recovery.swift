package import WiberBase
package import WiberLog
import WiberReplica
import WiberShard
import WiberStorage
import WiberWire

/// Groups whose segments were damaged at the start: repaired from other replicas before they are
/// in use (docs/invariants.md, "Torn writes", "Repair from replicas").
///
/// Nothing is cut and nothing is concluded from what is missing. Until every entry is back the
/// group does not vote, campaign, append or acknowledge here, and it serves other replicas' repairs
/// with what is intact; so replicas that are damaged in different places heal each other.
extension SegmentRepair {
    /// Puts the start of a damaged log right where another replica's log has that entry.
    func receiveStart(_ message: InstallSnapshot?, of group: GroupID) -> Bool {
        guard let message, message.group == group, let snapshot = LogSnapshot(message) else {
            return false
        }
        return repairStart(snapshot, of: group)
    }

    /// Puts the start of a damaged log right where another replica's is the same.
    func repairStart(_ snapshot: LogSnapshot, of group: GroupID) -> Bool {
        for id in repairs.keys.sorted() {
            guard let task = repairs[id], case .start(group, _) = task.repairAction,
                !task.isWriting,
                log.store.repairStart(snapshot, task.damage, token: id)
            else { continue }
            repairs[id]?.isWriting = true
            repairs[id]?.askedAt = nil
            return true
        }
        return false
    }

    /// Reads an impaired group's segments; what is damaged is asked for next.
    ///
    /// Not while the log is being replaced: that begins it afterwards, and a recovery removes what the
    /// log that it knows has no use for.
    func startRecovery(_ group: GroupID, span: UInt64 = 1) {
        guard let plan = log.store.recovery(of: group), !log.store.isInstalling(group) else {
            return
        }
        let token = shard.token()
        recoveries[token] = (group, min(span, RepairTask.spanMax))
        shard.emit(.runRecovery(token: token, plan))
    }

    package func recoveryCompleted(
        _ token: UInt64,
        _ result: Result<GroupRecovery.Outcome, LogError>
    ) {
        guard let (group, span) = recoveries.removeValue(forKey: token), !log.store.isRemoved(group)
        else { return }
        switch result {
        case .success(let outcome): healed(group, outcome)
        case .failure(.disk(let error)) where error.isNoSpace: stuck(group, "\(error)")
        case .failure(.disk(let error)): shard.emit(.fatal("\(error)"))
        case .failure(let error):
            guard case .damaged(let list) = error, let damage = list.first,
                let repairAction = damage.repairAction
            else { return stuck(group, "\(error)") }
            var task = RepairTask(damage, repairAction, span: span, at: shard.now)
            task.isForRecovery = true
            if !add(task) { groupsToRecover.insert(group) }
        }
    }

    private func healed(_ group: GroupID, _ outcome: GroupRecovery.Outcome) {
        guard let summary = log.store.heal(group, outcome) else {
            if log.store.recovery(of: group) == nil { return }  // The end of its log comes next.
            return stuck(group, "its segments do not match its write-ahead log")
        }
        counters.groupsHealed += 1
        shard.trace(.info, "group repaired", [("group", "\(group)"), ("last", "\(summary.last)")])
        lifecycle.setRecovered(summary, for: group)
        lifecycle.activate(group: group)
    }

    private func stuck(_ group: GroupID, _ why: String) {
        shard.trace(.error, "cannot repair group", [("group", "\(group)"), ("why", why)])
        groupsToRecover.insert(group)
        nextRecovery = max(nextRecovery, shard.now + shard.limits.repairWait)
    }

    /// What could not be repaired is tried again, for ever: another node may come back.
    func retryRecoveries() {
        guard !groupsToRecover.isEmpty, nextRecovery <= shard.now else { return }
        nextRecovery = shard.now + .seconds(1)
        let again = groupsToRecover.sorted()
        groupsToRecover = []
        // There may be more than can be repaired at a time: each time others come first.
        recoveryTurn = (recoveryTurn + LogStore.repairsMax / 2) % again.count
        for group in again[recoveryTurn...] + again[..<recoveryTurn] {
            if log.store.isImpaired(group) {
                startRecovery(group)
            } else if let slot = groups.slotOfGroup[group] {
                lifecycle.activate(slot)
            }
        }
    }

    /// A segment that was written anew, and that a read has found damaged.
    func damagedCompactedSegment() -> (group: GroupID, segment: SegmentSummary)? {
        guard !repairs.isEmpty else { return nil }
        for id in repairs.keys.sorted() {
            guard let task = repairs[id], !task.isWriting, task.isInCompactedSegment,
                case .entry(_, let place) = task.repairAction, place.index > .zero,
                let segment = log.store.closedSegment(task.group, holding: place.index),
                segment.path == task.damage.path
            else { continue }
            return (task.group, segment)
        }
        return nil
    }

    /// Whether the segments of an impaired group are being read.
    func isRecovering(_ group: GroupID) -> Bool { recoveries.values.contains { $0.group == group } }

    /// Tries to activate a group again later.
    package func retryLater(_ group: GroupID) { groupsToRecover.insert(group) }

    /// Abandons all work for a replica that is being removed.
    func forget(_ group: GroupID) {
        groupsToRecover.remove(group)
        cancelRepairs(of: group)
    }

    /// Abandons the repairs of a group, and fails the reads that wait for them.
    func cancelRepairs(of group: GroupID) {
        for id in repairs.keys.sorted() {
            guard let task = repairs[id], task.group == group else { continue }
            repairs[id] = nil
            for read in task.waiters { read.fail() }
        }
    }

    /// Skips the damage in a file if it lies before `start`, the first entry of another replica's log.
    ///
    /// - Returns: Whether any repair has ended.
    func skipDamage(in path: String, before start: Chunk?) -> Bool {
        let waiting = repairs.keys.sorted().filter { repairs[$0]?.damage.path == path }
        let skipped = waiting.filter { id in
            repairs[id].map { skip($0, id, to: start) } ?? false
        }
        return !skipped.isEmpty
    }

    /// Completes the repairs that waited for a file to be compacted again.
    func didCompact(_ path: String) {
        let mended = repairs.keys.sorted().filter { id in
            repairs[id]?.damage.path == path && repairs[id]?.isInCompactedSegment == true
        }
        repaired(mended)
    }

    /// Whether a repair is in progress.
    package var isRepairing: Bool { !repairs.isEmpty }
}
