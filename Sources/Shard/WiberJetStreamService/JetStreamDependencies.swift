import WiberBroker
import WiberCluster
import WiberCopies
import WiberDelivery
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTransport

/// The lower layers, from which each component takes the parts that it uses.
struct JetStreamDependencies {
    let shard: ShardContext
    let storage: Storage
    let transport: Transport
    let replicas: Replicas
    let cluster: Cluster
    let broker: Broker
    let consumers: ConsumerService
    let copies: CopyService
    let output: ClientOutput
    let lookups: StreamLookups
    let topics: TopicFinder
    let requester: Requester
    /// The steps of the requests that this layer sends itself.
    let steps: StepQueue
}
