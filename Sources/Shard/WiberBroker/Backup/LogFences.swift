package import WiberBase
import WiberCluster
import WiberRaft
import WiberReplica
import WiberTopic

/// Records in a topic's own log that it is closed (docs/design/standby.md#roles-and-epochs).
///
/// The metadata alone cannot close a topic, because a node that has missed the change can still be
/// elected. Such a leader finds the fence, and accepts nothing until its metadata is confirmed.
package final class LogFences {
    private let groups: GroupTable
    private let consensus: RaftDriver
    private let lookups: TopicLookups
    private let commits: CommitQueue
    private let consumerLog: ConsumerLog

    /// The topics that wait for the next confirmation of the metadata, with their leader's terms.
    private var waiting: [GroupID: Term] = [:]
    private var isConfirming = false

    init(_ lower: BrokerDependencies, _ commits: CommitQueue, _ consumerLog: ConsumerLog) {
        groups = lower.replicas.groups
        consensus = lower.replicas.consensus
        lookups = lower.cluster.lookups
        self.commits = commits
        self.consumerLog = consumerLog
    }

    /// Fences an inert topic as its leader, and returns whether its whole log is committed.
    package func settle(_ slot: GroupSlot) -> Bool {
        guard consumerLog.mayAppend(slot) else { return false }
        commits.finishChunk(slot)
        // The next sweeps log these removals.
        guard !groups.withTopic(slot, { $0.owesRemovals }) else { return false }
        if !groups.withTopic(slot, { $0.tail.isFenced }) { append(isFenced: true, slot) }
        return groups[slot].applied == groups[slot].lastEntry.index
    }

    /// Lifts the fence of a topic that is active again.
    func endTurn(of slot: GroupSlot) {
        guard groups[slot].awaitsReopening, groups[slot].isLeader else { return }
        groups.retryLater(slot)
        guard consumerLog.mayAppend(slot) else { return }
        waiting[groups[slot].id] = groups[slot].nextEntry?.term
        confirm()
    }

    private func confirm() {
        guard !isConfirming, !waiting.isEmpty else { return }
        let covered = waiting.sorted { $0.key < $1.key }
        waiting = [:]
        isConfirming = true
        lookups.lookUp { [unowned self] result in
            isConfirming = false
            guard case .current = result else { return }
            for (group, term) in covered {
                guard let slot = groups.slotOfGroup[group], groups[slot].awaitsReopening,
                    groups[slot].nextEntry?.term == term, consumerLog.mayAppend(slot)
                else { continue }
                waiting[group] = nil
                append(isFenced: false, slot)
            }
            confirm()
        }
    }

    private func append(isFenced: Bool, _ slot: GroupSlot) {
        if Mutant.fenceNotLogged.isOn { return }
        guard let entry = groups[slot].nextEntry else { return }
        let tail = groups.withTopic(slot) { $0.tail }
        consensus.propose(slot, tail.fenceChunk(isFenced, group: groups[slot].id, entry: entry))
        groups.markDirty(slot)
    }
}
