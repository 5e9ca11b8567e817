package import WiberBase
import WiberBroker
import WiberCluster
import WiberCopies
import WiberDelivery
import WiberFrontend
import WiberJetStreamService
package import WiberRaft
import WiberRepair
package import WiberReplica

extension ShardCore: ReplicaDelegate {
    package func isAwaited(_ slot: GroupSlot) -> Bool {
        broker.publisher.hasQueued(slot) || replicas.readIndex.hasReads(slot)
    }

    package func didLoseLeadership(_ slot: GroupSlot) {
        broker.didLoseLeadership(slot)
        copies.stopLeading(slot)
        consumers.stopLeading(slot)
    }

    package func roleChanged(_ change: RoleChange, in slot: GroupSlot) {
        if change.role != .leader { stopLeading(slot) }
        jetStream.roleChanged(in: slot)
        if let leader = change.leader {
            broker.publisher.failForwards(of: replicas.groups[slot].id, exceptTo: leader)
            replicas.readIndex.leaderChanged(slot)
        }
        if change.role == .leader { cluster.reports.didBecomeLeader(slot) }
        if slot == .meta, change.role == .leader { cluster.formation.didBecomeLeader() }
    }

    package func willTransfer(_ slot: GroupSlot) {
        broker.commits.finishDeferredChunk(slot)
        consumers.willHandOver(slot)
    }

    package func transferEnded(in slot: GroupSlot) {
        // The meta leader decides nothing during a transfer.
        if slot == .meta { cluster.meta.requestDecision() }
    }

    package func didProposeMessages(at index: LogIndex, in slot: GroupSlot) {
        repair.catchUp.appended(index, of: replicas.groups[slot].id)
        consumers.didProposeMessages(in: slot)
    }

    package func didAcceptMessages(at index: LogIndex, in slot: GroupSlot) {
        repair.didAcceptMessages(at: index, of: replicas.groups[slot].id)
    }

    package func willCommit(through index: LogIndex, in slot: GroupSlot) {
        repair.catchUp.committed(through: index, of: replicas.groups[slot].id)
    }

    package func didApply(_ chunk: Chunk, in slot: GroupSlot) {
        if slot == .meta { applier.apply(chunk) }
        broker.didApply(chunk, in: slot)
        consumers.didApply(chunk, in: slot)
        copies.didApply(chunk, in: slot)
        if chunk.header.kind == .trim { broker.retention.applyTrim(slot, chunk) }
    }

    package func didCommit(in slot: GroupSlot) {
        broker.didCommit(in: slot)
        consumers.didCommit(in: slot)
        copies.didCommit(in: slot)
        replicas.readIndex.answer(slot)
    }

    package func readIndexConfirmed(_ index: LogIndex, context: UInt64, in slot: GroupSlot) {
        broker.commits.confirmRead(context, at: index, slot)
    }

    package func readIndexFailed(context: UInt64, in slot: GroupSlot) {
        replicas.readIndex.failed(slot, context)
    }

    package func needsSnapshot(_ node: NodeID, in slot: GroupSlot) {
        repair.snapshots.send(slot, to: node)
    }

    package func offersSegments(for replication: Replication, in slot: GroupSlot) -> Bool {
        repair.catchUp.offersSegments(slot, replication)
    }

    package var isStoreRegistered: Bool { cluster.meta.isStoreRegistered }

    package var areTopicsKnown: Bool { cluster.topicSync.areTopicsKnown }

    package func dedupWindowAtStart(of group: GroupID) -> UInt64 {
        cluster.topicSync.windowAtStart(of: group)
    }

    package func firstMetaConfiguration(_ log: [Chunk]) -> Configuration {
        cluster.formation.firstMetaConfiguration(log)
    }

    package func didLoadMetaLog(committed: [Chunk], uncommitted: [Chunk]) {
        cluster.topicSync.noteWindows(committed + uncommitted)
        applier.replay(committed)
    }

    package func slotWasReset(_ slot: GroupSlot) { topics.reset(slot) }

    package func activationFailed(_ group: GroupID) { repair.segmentRepair.retryLater(group) }

    package func willRetire(_ slot: GroupSlot) { stopLeading(slot) }

    package func didRetire(_ slot: GroupSlot) {
        cluster.meta.invalidateCache()
        topics.didRetire(slot)
    }

    package func willRemoveReplica(of group: GroupID) { repair.forget(group) }

    private func stopLeading(_ slot: GroupSlot) {
        broker.stopLeading(slot)
        topics.stopLeading(slot)
    }
}
