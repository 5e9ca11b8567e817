package import WiberBase
import WiberLog
package import WiberPeerProtocol
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTopic

/// Measures the disk space of each local replica (docs/design/disk-space.md#measuring-disk-use).
///
/// It reads the sizes from the log store and the stores of files, and asks no writer. Whatever a
/// component appends to a topic's log therefore counts for that topic and for its account.
package final class DiskUsage: TopicComponent {
    /// The time for which a measurement is used, because its cost is linear in the segments.
    private static let validity = Instant.Span.milliseconds(20)
    /// The same for the size of the consumers, whose cost is linear in their number.
    private static let consumersValidity = Instant.Span.milliseconds(500)

    private let shard: ShardContext
    private let log: LogScheduler
    private let groups: GroupTable
    private let ids: IDStore
    private let subjects: SubjectStore

    /// Returns an upper estimate of a checkpoint of a topic's consumers, in bytes.
    package var measureConsumers: (GroupSlot) -> UInt64 = { _ in 0 }

    private var states = TypedArray<GroupSlot, State>()

    private struct State {
        var use = DiskUse()
        var expiry = Instant.zero
        var consumerBytes: UInt64 = 0
        /// The applied entry at which the consumers were measured, and the time of the next try.
        var consumersMeasured = (applied: LogIndex.zero, expiry: Instant.zero)
    }

    init(_ lower: ClusterDependencies) {
        shard = lower.shard
        log = lower.storage.log
        groups = lower.replicas.groups
        ids = lower.replicas.ids
        subjects = lower.replicas.subjects
    }

    /// The space that the local replica takes, which is zero if this node has none.
    package func local(_ slot: GroupSlot) -> DiskUse {
        if states[slot].expiry <= shard.now {
            let use = measure(slot)
            states[slot].use = use
            states[slot].expiry = shard.now + Self.validity
        }
        return states[slot].use
    }

    /// The size that the log of the local replica would have without its dead entries, in bytes.
    package func liveLogBytes(_ slot: GroupSlot) -> UInt64 {
        let use = local(slot)
        let logged = use.messages &+ use.ids &+ use.consumers
        return logged - min(logged, UInt64(ids.fileBytes(slot)))
    }

    private func measure(_ slot: GroupSlot) -> DiskUse {
        let id = groups[slot].id
        var rest = UInt64(log.groups.storedBytes(id))
        func take(_ estimate: UInt64) -> UInt64 {
            let part = min(estimate, rest)
            rest -= part
            return part
        }

        var use = DiskUse()
        use.messages = take(groups.withTopic(slot) { RelocationPass.messageBytes($0) })
        use.ids = take(groups.withTopic(slot) { RelocationPass.digestBytes($0) })
        use.consumers = take(consumerBytes(slot))
        if !groups.mayRelocate(slot) {
            // Its closed segments stay until their last message has left.
            let closed = UInt64(log.groups.closedBytes(id, from: .zero))
            use.messages += take(closed - min(closed, use.needed))
        }
        use.reclaimable = rest
        use.ids += UInt64(ids.fileBytes(slot))
        use.index = UInt64(subjects.fileBytes(slot) + log.groups.checkpointBytes(id))
        return use
    }

    private func consumerBytes(_ slot: GroupSlot) -> UInt64 {
        let (applied, expiry) = states[slot].consumersMeasured
        guard applied != groups[slot].applied || states[slot].consumerBytes == 0,
            expiry <= shard.now
        else { return states[slot].consumerBytes }
        let bytes = measureConsumers(slot)
        states[slot].consumerBytes = bytes
        states[slot].consumersMeasured = (groups[slot].applied, shard.now + Self.consumersValidity)
        return bytes
    }

    /// Forgets the measurement of a slot that now holds another group, or none.
    package func reset(_ slot: GroupSlot) { states.store(State(), at: slot) }
}
