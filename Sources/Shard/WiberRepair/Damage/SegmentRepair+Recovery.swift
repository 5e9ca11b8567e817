package import WiberBase
package import WiberLog
import WiberReplica
import WiberShardContext
import WiberStorage

// Recovers the groups whose segments were damaged at startup
// (docs/design/write-ahead-log.md#torn-writes, docs/design/repair.md#repair-from-replicas).
//
// The log is never truncated, and missing data proves nothing. Until every entry is restored, the
// replica does not vote, campaign, append or acknowledge. It still serves its intact entries, so
// replicas that are damaged in different places can repair each other.
extension SegmentRepair {
    /// Whether the segments of an impaired group are being read.
    func isRecovering(_ group: GroupID) -> Bool { recoveries.values.contains { $0.group == group } }

    /// Scans the segments of an impaired group.
    ///
    /// Any damage is then requested `span` entries at a time.
    ///
    /// It does nothing while a snapshot is being installed, because the scan would delete files
    /// that the old log does not need. The end of the installation starts the recovery again.
    func startRecovery(_ group: GroupID, span: UInt64 = 1) {
        guard let plan = log.groups.recovery(of: group), !log.groups.isInstalling(group) else {
            return
        }
        let token = shard.token()
        recoveries[token] = (group, min(span, RepairTask.spanMax))
        shard.emit(.runRecovery(token: token, plan))
    }

    /// Handles the result of a scan: activates the replica, or repairs the first damage found.
    package func recoveryCompleted(
        _ token: UInt64,
        _ result: Result<GroupRecovery.Outcome, LogError>
    ) {
        guard let (group, span) = recoveries.removeValue(forKey: token),
            !log.groups.isRemoved(group)
        else { return }
        switch result {
        case .success(let outcome): finishRecovery(group, outcome)
        case .failure(.disk(let error)) where error.isNoSpace: postponeRecovery(group, "\(error)")
        case .failure(.disk(let error)): shard.emit(.fatal("\(error)"))
        case .failure(let error):
            guard case .damaged(let list) = error, let damage = list.first,
                let repairAction = damage.repairAction
            else { return postponeRecovery(group, "\(error)") }
            var task = RepairTask(damage, repairAction, span: span, at: shard.now)
            task.isForRecovery = true
            if !add(task) { groupsToRecover.insert(group) }
        }
    }

    /// Tries to activate a group again later.
    package func retryLater(_ group: GroupID) { groupsToRecover.insert(group) }

    /// Retries failed recoveries and activations indefinitely, because a node with a copy may
    /// return.
    func retryRecoveries() {
        guard !groupsToRecover.isEmpty, nextRecovery <= shard.now else { return }
        nextRecovery = shard.now + .seconds(1)
        let pending = groupsToRecover.sorted()
        groupsToRecover = []
        // Rotate the list, because it may be longer than the limit on concurrent repairs.
        recoveryCursor = (recoveryCursor + SegmentMaintenance.repairsMax / 2) % pending.count
        for group in pending[recoveryCursor...] + pending[..<recoveryCursor] {
            if log.groups.isImpaired(group) {
                startRecovery(group)
            } else if let slot = groups.slotOfGroup[group] {
                lifecycle.activate(slot)
            }
        }
    }

    private func finishRecovery(_ group: GroupID, _ outcome: GroupRecovery.Outcome) {
        guard let summary = maintenance.heal(group, outcome) else {
            // The segments are intact, and the write-ahead log is repaired next.
            if log.groups.recovery(of: group) == nil { return }
            return postponeRecovery(group, "its segments do not match its write-ahead log")
        }
        counters.groupsRepaired += 1
        shard.trace(.info, "group repaired", [("group", "\(group)"), ("last", "\(summary.last)")])
        lifecycle.setRecovered(summary, for: group)
        lifecycle.activate(group: group)
    }

    private func postponeRecovery(_ group: GroupID, _ reason: String) {
        shard.trace(.error, "cannot repair group", [("group", "\(group)"), ("why", reason)])
        groupsToRecover.insert(group)
        nextRecovery = max(nextRecovery, shard.now + shard.limits.repairWait)
    }
}
