import WiberLog
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTransport

/// The lower layers, from which each component takes the parts that it uses.
struct RepairDependencies {
    let shard: ShardContext
    let storage: Storage
    let maintenance: SegmentMaintenance
    let transport: Transport
    let replicas: Replicas
}
