package import WiberBroker
package import WiberCluster
package import WiberJetStreamService
package import WiberRepair
package import WiberReplica
package import WiberShardContext
package import WiberStorage
package import WiberTransport

/// The lower layers, from which each component takes the parts that it uses.
package struct FrontendDependencies {
    package let shard: ShardContext
    package let storage: Storage
    package let transport: Transport
    package let replicas: Replicas
    package let repair: Repair
    package let cluster: Cluster
    package let broker: Broker
    package let jetStream: JetStreamService

    package init(
        _ shard: ShardContext,
        _ storage: Storage,
        _ transport: Transport,
        _ replicas: Replicas,
        _ repair: Repair,
        _ cluster: Cluster,
        _ broker: Broker,
        _ jetStream: JetStreamService
    ) {
        (self.shard, self.storage, self.transport) = (shard, storage, transport)
        (self.replicas, self.repair, self.cluster) = (replicas, repair, cluster)
        (self.broker, self.jetStream) = (broker, jetStream)
    }
}
