import WiberAppService
import WiberBroker
import WiberCluster
import WiberCopies
import WiberDelivery
import WiberFrontend
import WiberJetStreamService
import WiberLeafService
import WiberLog
import WiberMQTTService
import WiberMonitoring
import WiberRepair
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTextService
import WiberTransport

/// The lower layers, from which each component takes the parts that it uses.
struct NodeDependencies {
    let shard: ShardContext
    let storage: Storage
    let writer: LogWriter
    let transport: Transport
    let replicas: Replicas
    let repair: Repair
    let cluster: Cluster
    let broker: Broker
    let consumers: ConsumerService
    let copies: CopyService
    let jetStream: JetStreamService
    let frontend: Frontend
    let text: TextService
    let leaves: LeafService?
    let monitoring: Monitoring
    let mqtt: MQTTService?
    let app: AppService?

    /// A measurement of every budget, from the components that enforce them.
    var budgetUses: [BudgetUse] {
        let single = [consumers.budgetUse, cluster.placement.budgetUse]
        return replicas.groups.budgetUses + single + frontend.sessions.budgetUses
            + storage.disk.budgetUses
    }
}
