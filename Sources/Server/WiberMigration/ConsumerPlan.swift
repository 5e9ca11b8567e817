import WiberAdminClient
import WiberBase
import WiberConsumer
import WiberJSON
import WiberJetStream

/// A consumer of the origin, as `CONSUMER.INFO` describes it.
package struct ConsumerPlan {
    package let name: String
    /// Whether the consumer is worth moving, which readers and those of mirrors are not.
    let isMoved: Bool
    /// The number of messages that are delivered and not acknowledged.
    package let unacknowledged: UInt64
    /// The number of messages that are not delivered yet.
    let pending: UInt64
    let delivered: ConsumerPosition
    let ackFloor: ConsumerPosition
    /// Whether a message before the delivered position may be unfinished.
    let hasGaps: Bool
    let created: Timestamp
    private var settings: JSONObject

    /// Reads the response to `CONSUMER.INFO`, from a server that may be Wiber.
    init(_ info: JSONObject, keepsReplicas: Bool, isWiber: Bool) {
        func position(_ field: String) -> ConsumerPosition {
            let (object, most) = (info.object(field), PortableProgress.numberMax)
            return ConsumerPosition(
                consumer: min(object?.number("consumer_seq") ?? 0, most),
                stream: Sequence(min(object?.number("stream_seq") ?? 0, most))
            )
        }
        let config = info.object("config")
        name = info.text("name") ?? ""
        settings = config ?? JSONObject()
        if !keepsReplicas { settings["num_replicas"] = nil }
        let policy = config?.text("ack_policy")
        let isInternal =
            config?.flag("direct") == true || config?.flag("sourcing") == true
            || policy == "flow_control" || name.hasPrefix(ConsumerConfiguration.copyPrefix)
        isMoved = !isInternal && (config?.text("durable_name") != nil || policy != "none")
        unacknowledged = info.number("num_ack_pending") ?? 0
        pending = min(info.number("num_pending") ?? 0, PortableProgress.numberMax)
        (delivered, ackFloor) = (position("delivered"), position("ack_floor"))
        // With keys, priorities or event-time order, Wiber delivers messages before older ones.
        hasGaps = unacknowledged > 0 || isWiber && pending > 0 && ackFloor.stream < delivered.stream
        created = info.text("created").flatMap(Timestamp.init(clampingRFC3339:)) ?? .zero
    }

    /// The limit on unacknowledged messages; 0 for none.
    var ackPendingMax: UInt64 { settings.number("max_ack_pending") ?? 0 }

    /// Whether no client has moved the consumer since an earlier description.
    func isUnchanged(since earlier: ConsumerPlan) -> Bool {
        (ackFloor.consumer, unacknowledged) == (earlier.ackFloor.consumer, earlier.unacknowledged)
            && delivered.consumer == earlier.delivered.consumer
    }

    /// Checks the settings for a topic; `nil` if the consumer's client creates it again.
    func configuration(in topic: TopicConfiguration) throws(APIError) -> ConsumerConfiguration? {
        try ConsumerConfiguration.restored(
            from: settings.bytes,
            name: ByteString(name),
            topic: topic
        )
    }
}
