import WiberShard
import WiberStorage

/// The lower layers, from which each component takes the parts that it uses.
struct TransportDependencies {
    let shard: ShardContext
    let storage: Storage
}
