import WiberCluster
import WiberRepair
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTransport

/// The lower layers, from which each component takes the parts that it uses.
struct BrokerDependencies {
    let shard: ShardContext
    let storage: Storage
    let transport: Transport
    let replicas: Replicas
    let repair: Repair
    let cluster: Cluster

    var topics: TopicWriter { replicas.topicWriter }
}
