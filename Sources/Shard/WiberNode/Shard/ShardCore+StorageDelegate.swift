import WiberBroker
import WiberCluster
package import WiberLog
import WiberRepair
import WiberReplica
package import WiberStorage
import WiberTransport

extension ShardCore: StorageDelegate {
    package func diskBecameFull() {
        transport.detector.requestRound()  // Peers must not hand leadership to this node.
        // Admitted messages must not wait for the log thread, because followers can commit them.
        for slot in replicas.groups.indices {
            broker.commits.finishChunk(slot)
            replicas.groups.markDirty(slot)
        }
        cluster.leadership.handOverNow()
    }

    package func blockedDiskJobSucceeded() { cluster.meta.decideSoon() }

    package func diskRecovered() {
        transport.detector.requestRound()
        replicas.groups.markAllDirty()
    }

    package func holdForRepair(_ read: PendingRead, failedWith error: LogError) -> Bool {
        repair.segmentRepair.hold(read, error)
    }
}
