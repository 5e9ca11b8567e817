package import WiberBase
import WiberCluster
import WiberConsumer
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTopic

/// The limit on the unread messages of each consumer of a topic, which MQTT sets for its sessions.
///
/// Without it, one absent client could fill its account, and so stop all publishers.
package struct BacklogLimit {
    /// The key in the topic's metadata, whose value is a number of bytes or ``automatic``.
    package static let metadataKey: ByteString = "_wiber.backlog_max"
    /// Stands for a tenth of the account's storage, or of the disk if the account has no limit.
    package static let automatic: ByteString = "auto"

    private static let sharesOfStorage: UInt64 = 10

    private var bytes: UInt64?
    /// The disk's size or quota, which falls only once the whole topic is within the new limit.
    private var diskSize: UInt64?
    private var nextRefresh = Instant.zero
    private var nextWarning = Instant.zero

    /// Returns the limit in bytes, or `nil` if there is none or the whole topic is within it.
    mutating func current(_ context: DeliveryContext, _ slot: GroupSlot) -> UInt64? {
        let (lower, groups) = (context.lower, context.lower.replicas.groups)
        if nextRefresh <= context.shard.now {
            nextRefresh = context.shard.now + .seconds(1)
            let text = groups[slot].configuration.stream.metadata[Self.metadataKey]
            if text == Self.automatic {
                // A reload that lowers the quota must not delete messages that were acknowledged.
                let size = lower.storage.disk.size
                if size == nil { diskSize = nil }
                let queued = groups.withTopic(slot) { $0.liveBytes }
                if let size, size > diskSize ?? 0 || queued <= size / Self.sharesOfStorage {
                    diskSize = size
                }
                let storage = lower.cluster.quotas.sizeLimit(slot) ?? diskSize
                bytes = storage.map { $0 / Self.sharesOfStorage }
            } else {
                bytes = text.flatMap { UInt64($0.text) }
            }
        }
        guard let bytes, groups.withTopic(slot, { $0.liveBytes }) > bytes else { return nil }
        return bytes
    }

    /// Counts the messages that a consumer has dropped, and logs that once a minute for each topic.
    mutating func didDrop(
        _ count: Int,
        of consumer: ConsumerConfiguration,
        _ context: DeliveryContext,
        _ slot: GroupSlot
    ) {
        context.counters.dropped += UInt64(count)
        guard nextWarning <= context.shard.now else { return }
        nextWarning = context.shard.now + .seconds(60)
        context.shard.trace(
            .warning,
            "queued messages dropped: a session has reached max_queued_bytes",
            [
                ("topic", context.lower.replicas.groups[slot].qualifiedName.description),
                ("consumer", consumer.name), ("client_id", consumer.description),
                ("limit", "\(bytes ?? 0)"),
            ]
        )
    }
}
