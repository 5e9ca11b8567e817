import WiberLog
import WiberShardContext
import WiberStorage
import WiberTransport

/// The lower layers, from which each component takes the parts that it uses.
struct ReplicaDependencies {
    let shard: ShardContext
    let storage: Storage
    let writer: LogWriter
    let transport: Transport
}
