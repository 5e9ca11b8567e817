import WiberBroker
import WiberDelivery
import WiberFrontend
import WiberLog
import WiberRaft
import WiberRepair
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTransport

extension ShardCore {
    /// Reports the contents of a durable batch to the components that were waiting for it.
    func logCompleted(_ job: LogJob) {
        storage.disk.jobSucceeded(.log)
        let completions = storage.log.complete(job)
        // Record all repaired groups first, because activating the meta group opens topics.
        for case .intact(let group) in completions { repair.walRepair.didRepair(group) }
        for completion in completions { handle(completion) }
        broker.publisher.resumePostponed()
        if !storage.log.hasFlushJob, !storage.log.isOutOfSpace {
            storage.disk.jobSucceeded(.flush)
        }
        storage.disk.checkBacklog()
        storage.disk.checkQuota()
    }

    private func handle(_ completion: LogCompletion) {
        switch completion {
        case .log(let group, let through, let tag):
            replicas.consensus.step(group: group, .logDurable(through: through, term: tag))
        case .hardState(let group, let term, let votedFor):
            replicas.consensus.step(
                group: group,
                .hardStateDurable(HardState(term: term, votedFor: votedFor))
            )
        case .superblock: break
        case .intact(let group): replicas.lifecycle.activate(group: group)
        case .installed(let group, _): repair.snapshots.didInstall(group)
        case .removed(let group): replicas.lifecycle.didRemove(group)
        }
    }

    /// Reports a finished flush to segments.
    func flushCompleted(_ job: FlushJob) {
        for group in storage.log.complete(job) {
            if let slot = replicas.groups.slotOfGroup[group] {
                replicas.groups.requestSweep(of: slot)
            }
        }
        if !storage.log.isOutOfSpace { storage.disk.jobSucceeded(.flush) }
        repair.flushCompleted(job)
    }

    /// Pauses or resumes the senders on a peer's or a client's connection.
    func writable(_ connection: ConnectionID, _ isWritable: Bool) {
        if isWritable { consumers.connectionBecameWritable() }
        guard let peerIndex = transport.links.peerIndex(of: connection) else {
            return frontend.writable(connection, isWritable)
        }
        transport.peers.setWritable(isWritable, peerIndex)
        if isWritable {
            replicas.consensus.resumeReplication(to: peerIndex)
            broker.publisher.retryQueued()
        }
        frontend.router.resumeStalled()
    }
}
