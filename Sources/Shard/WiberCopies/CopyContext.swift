import WiberDelivery
import WiberShardContext

/// The parts of a node that the copiers of all topics share.
final class CopyContext {
    let lower: DeliveryDependencies
    let shard: ShardContext
    let output: ClientOutput
    /// The consumers' scheduler, so that copies and consumers share the budget of a turn.
    let scheduler: Scheduler
    let cache: ChunkCache
    let retries = RetryPacer()
    /// The number of messages that this node has copied.
    var copiedCount: UInt64 = 0

    init(_ delivery: DeliveryContext) {
        lower = delivery.lower
        shard = delivery.lower.shard
        output = delivery.output
        scheduler = delivery.scheduler
        cache = delivery.cache
    }
}
