import WiberBase
import WiberReplica
import WiberShardContext
import WiberTopic

/// Applies the headers that set a message's event time and its logical clocks (docs/time.md).
extension PublishAdmission {
    /// Advances the logical clocks past a publisher's values, and returns the message's event time.
    func applyTimeHeaders(
        _ options: PublishOptions,
        _ headers: UnsafeRawBufferPointer?,
        _ context: inout Context
    ) throws(PublishRefusal) -> Timestamp? {
        // This topic's own values are plausible even if they are in the future.
        var limit = shard.clock.clientLimit
        let topic = groups.withTopic(context.slot) {
            LogicalTime(hlc: $0.newestTime, lamport: $0.tail.nextLamport)
        }
        limit.merge(topic)
        let parsed = try TimeHeaders(options, in: headers, limit: limit)
        shard.clock.merge(parsed.after)
        context.now = clocks.messageTime(context.slot)
        return parsed.eventTime
    }
}
