import WiberBase
package import WiberBroker
package import WiberCluster
package import WiberReplica
package import WiberShardContext
import WiberStorage
package import WiberTransport

/// The lower layers, from which each component takes the parts that it uses.
package struct DeliveryDependencies {
    package let shard: ShardContext
    let storage: Storage
    package let transport: Transport
    package let replicas: Replicas
    package let cluster: Cluster
    package let broker: Broker
}

/// The parts of a node that the consumers of all topics share.
package final class DeliveryContext {
    package let lower: DeliveryDependencies
    let shard: ShardContext
    package let output = ClientOutput()
    package let scheduler: Scheduler
    package let cache: ChunkCache
    let rangeIndexes: RangeIndexCache
    let backlogs: BacklogCache
    let pushTargets: PushTargets
    /// An estimate of the memory that all consumers use, in bytes.
    var memory: SharedBudget
    var jobNotes: JobNotes.Budgets
    var counters = Counters()

    struct Counters {
        var deliveries: UInt64 = 0
        var redeliveries: UInt64 = 0
        var acknowledgements: UInt64 = 0
        var exhausted: UInt64 = 0
        var dropped: UInt64 = 0
        var runs: UInt64 = 0
        var deadLetters: UInt64 = 0
        var deadLetterFailures: UInt64 = 0
        var deadLettersLost: UInt64 = 0
        var checkpoints: UInt64 = 0
        var reviews: UInt64 = 0
        var scannedBytes: UInt64 = 0
    }

    init(_ lower: DeliveryDependencies) {
        self.lower = lower
        shard = lower.shard
        memory = SharedBudget(
            limit: lower.shard.configuration.memory.consumers,
            lower.shard.tenancy
        )
        jobNotes = JobNotes.Budgets(lower.shard.tenancy)
        scheduler = Scheduler(lower.shard, lower.storage)
        cache = ChunkCache(lower, scheduler)
        rangeIndexes = RangeIndexCache(limit: lower.shard.configuration.memory.consumers / 2)
        backlogs = BacklogCache(limit: lower.shard.configuration.memory.consumers, scheduler)
        pushTargets = PushTargets(lower.shard, scheduler)
    }
}
