package import WiberBase
import WiberCluster
import WiberConsumer
import WiberMeta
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

    /// The key for the automatic limit under which the queues have grown, in bytes.
    private static let grantedKey: ByteString = "_wiber.backlog_granted"
    private static let sharesOfStorage: UInt64 = 10

    private var bytes: UInt64?
    /// The automatic limit, which falls only once the whole topic is within the new one.
    private var granted: UInt64?
    private var nextRefresh = Instant.zero
    private var nextWarning = Instant.zero

    /// Returns the limit in bytes, or `nil` if there is none or the whole topic is within it.
    mutating func current(_ context: DeliveryContext, _ slot: GroupSlot) -> UInt64? {
        if nextRefresh <= context.shard.now { refresh(context, slot) }
        guard let bytes else { return nil }
        let queued = context.lower.replicas.groups.withTopic(slot) { $0.liveBytes }
        return queued > bytes ? bytes : nil
    }

    private mutating func refresh(_ context: DeliveryContext, _ slot: GroupSlot) {
        let (lower, groups) = (context.lower, context.lower.replicas.groups)
        let metadata = groups[slot].configuration.stream.metadata
        nextRefresh = context.shard.now + .seconds(1)
        guard metadata[Self.metadataKey] == Self.automatic else {
            bytes = metadata[Self.metadataKey].flatMap { UInt64($0.text) }
            return
        }
        guard let storage = lower.cluster.quotas.sizeLimit(slot) ?? lower.storage.disk.size else {
            bytes = nil
            return
        }
        // A lower quota, or a leader with a smaller disk, must not delete acknowledged messages.
        let recorded: UInt64 = metadata[Self.grantedKey].flatMap { UInt64($0.text) } ?? 0
        let share = storage / Self.sharesOfStorage
        let queued = groups.withTopic(slot) { $0.liveBytes }
        let limit = queued <= share ? share : max(share, granted ?? recorded)
        (bytes, granted) = (limit, limit)
        // The size of some file systems changes a little all the time.
        if limit > recorded || limit < recorded - recorded / 8 { record(limit, context, slot) }
    }

    /// Stores the automatic limit for later leaders; the next refresh notices a lost command.
    private func record(_ limit: UInt64, _ context: DeliveryContext, _ slot: GroupSlot) {
        let (cluster, id) = (context.lower.cluster, context.lower.replicas.groups[slot].id)
        guard let old = cluster.meta.state.topic(id)?.configuration, !old.isInert else { return }
        var new = old
        new.stream.metadata[Self.grantedKey] = "\(limit)"
        cluster.commands.send(MetaCommand.updateTopic(id, from: old, to: new).encoded, .meta)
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
