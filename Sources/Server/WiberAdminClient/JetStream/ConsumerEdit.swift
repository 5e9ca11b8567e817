import WiberJetStream

/// Changes to a consumer's settings, with the names and the values of the JetStream API.
///
/// A missing setting keeps its value, and `null` restores the default. The same holds for each key
/// of `metadata`.
package struct ConsumerEdit: Sendable {
    /// The advice for a setting that cannot be changed.
    package static let remedy =
        "Create another consumer, or delete this one and create it again. To move its position,"
        + " reset it."

    private static let fixed = [
        "name", "durable_name", "deliver_policy", "opt_start_seq", "opt_start_time", "ack_policy",
        "replay_policy", "idle_heartbeat", "flow_control", "max_waiting", "mem_storage",
    ]

    private let changes: JSONFields

    /// Creates an edit; the server checks the values.
    package init(_ changes: JSONFields) { self.changes = changes }

    /// Returns the request that applies the changes to a consumer with the settings `old`.
    ///
    /// - Throws: ``ClientError/refused(_:)`` if a setting cannot be changed.
    package func request(
        _ action: String,
        topic: String,
        consumer: String,
        settings old: EncodedObject?
    ) throws -> ConsumerRequest {
        let settings = applied(to: old)
        if let name = Self.fixed.first(where: { settings[$0] != old?[$0] }) {
            throw ClientError.refused("A consumer's \(name) cannot be changed. \(Self.remedy)")
        }
        // The server would report a setting that the other kind of consumer cannot have.
        if action == "update",
            (settings["deliver_subject"] == nil) != (old?["deliver_subject"] == nil)
        {
            throw ClientError.refused(
                "The choice of pull or push cannot be changed. \(Self.remedy)"
            )
        }
        var request = JSONFields()
        request.set("stream_name", topic)
        request.set("action", action)
        request["config"] = settings.bytes
        return ConsumerRequest(
            .consumerCreate,
            topic: topic,
            consumer: consumer,
            payload: request.bytes
        )
    }

    private func applied(to old: EncodedObject?) -> JSONFields {
        var settings = JSONFields(old)
        // Each of these would override or contradict the other one.
        for pair in [["filter_subject", "filter_subjects"], ["ack_wait", "backoff"]]
        where pair.contains(where: { changes[$0] != nil && ($0 != "backoff" || old?[$0] != nil) }) {
            for name in pair { settings[name] = nil }
        }
        settings.merge(changes)
        if changes["priority_policy"] != nil,
            EncodedObject(settings.bytes)?.text("priority_policy") ?? "none" == "none"
        {
            (settings["priority_groups"], settings["priority_timeout"]) = (nil, nil)
        }
        if let keys = changes["metadata"].flatMap(EncodedObject.init) {
            var metadata = JSONFields(old?.object("metadata"))
            metadata.merge(JSONFields(keys))
            settings["metadata"] = metadata.bytes
        }
        return settings
    }
}

extension ConsumerClient {
    /// Changes some settings of a consumer, and keeps all others.
    package func edit(topic: String, consumer: String, _ edit: ConsumerEdit) async throws {
        let info = try await send(.info(topic: topic, consumer: consumer, explains: explains))
        try await send(
            edit.request(
                "update",
                topic: topic,
                consumer: consumer,
                settings: info.object("config")
            )
        )
    }
}
