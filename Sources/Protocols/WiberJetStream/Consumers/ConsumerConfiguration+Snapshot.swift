public import WiberBase
public import WiberConsumer
import WiberJSON

/// A consumer's settings in a snapshot, which has the JSON of the API.
extension ConsumerConfiguration {
    /// The flags of the consumers that nats-server makes for its own mirrors and sources.
    private struct Role {
        var isDirect = false
        var isSourcing = false

        static let table = FieldTable(
            Role(),
            [Field("direct", \.isDirect, .flag), Field("sourcing", \.isSourcing, .flag)]
        )
    }

    /// The object that `config` holds.
    public var snapshotJSON: [UInt8] {
        var fields = ConsumerFields(self)
        fields.plain.metadata = OrderMetadata.metadata(of: self)
        return ConsumerFields.table.encode(fields)
    }

    /// Reads and checks the settings of the consumer `name`, which is restored into `topic`.
    ///
    /// - Returns: `nil` for a consumer that its client or its mirror creates again. With interest
    ///   retention no consumer is left out, because messages are kept for each.
    public static func restored(
        from json: [UInt8],
        name: ByteString,
        topic: TopicConfiguration
    ) throws(APIError) -> ConsumerConfiguration? {
        let role = try Role.table.decode(ConsumerRequests.bounded(json))
        let mayOmit = topic.stream.retentionPolicy != .interest
        if mayOmit, role.isDirect || role.isSourcing { return nil }
        var fields = try ConsumerFields.table.decode(json)
        guard !name.isEmpty else { throw .badRequest }
        fields.plain.name = name
        // The stream may be restored with fewer replicas.
        fields.replicas = min(fields.replicas, Int64(topic.replicas))
        fields.plain.metadata = ConsumerMetadata.resolved(fields.plain.metadata)
        let stored = fields.configuration
        fields.applyDefaults(limits: topic.stream.sparing(stored))
        let settings = try ConsumerRules.check(fields, topic: topic, existing: stored)
        return mayOmit && settings.isVolatile ? nil : settings
    }
}
