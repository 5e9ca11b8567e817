import WiberShard

/// The lower layers, from which each component takes the parts that it uses.
struct StorageDependencies {
    let shard: ShardContext
}
