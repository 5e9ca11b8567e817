import WiberAdminClient

/// A consumer of the origin, and the position at which it continues.
struct ConsumerPlan {
    let name: String
    /// Whether the consumer is worth moving, which readers and those of mirrors are not.
    let isMoved: Bool
    /// The number of messages that are delivered and not acknowledged.
    let unacknowledged: UInt64
    /// The sequence of the first message that the consumer may still need.
    ///
    /// It is `nil` if the settings give the start.
    let start: UInt64?
    private var settings: RawSettings

    /// Reads the response to `CONSUMER.INFO`.
    init(_ info: EncodedObject, keepsReplicas: Bool) {
        let config = info.object("config")
        name = info.text("name") ?? ""
        settings = RawSettings(config)
        if !keepsReplicas { settings["num_replicas"] = nil }
        let policy = config?.text("ack_policy")
        let isInternal =
            config?.flag("direct") == true || config?.flag("sourcing") == true
            || policy == "flow_control" || name.hasPrefix("JS_COPY_")
        isMoved = !isInternal && (config?.text("durable_name") != nil || policy != "none")
        unacknowledged = info.number("num_ack_pending") ?? 0
        // The floor stays at zero until the first acknowledgement, wherever the consumer started.
        let position = info.object(unacknowledged > 0 ? "ack_floor" : "delivered")
        let done = min(position?.number("stream_seq") ?? 0, .max - 1)
        let isByTime = done == 0 && config?.text("opt_start_time") != nil
        start = isByTime ? nil : max(done + 1, config?.number("opt_start_seq") ?? 0)
    }

    /// The request that creates the consumer at its position, with unchanged settings.
    func request(in stream: String) -> RawSettings {
        var request = RawSettings()
        request.set("stream_name", stream)
        request["config"] = settings.bytes
        if let start { request.set("wiber_start_seq", start) }
        return request
    }
}
