import WiberBroker
import WiberCluster
import WiberJetStreamService
import WiberRepair
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTransport

/// The lower layers, from which each component takes the parts that it uses.
struct FrontendDependencies {
    let shard: ShardContext
    let storage: Storage
    let transport: Transport
    let replicas: Replicas
    let repair: Repair
    let cluster: Cluster
    let broker: Broker
    let jetStream: JetStreamService
}
