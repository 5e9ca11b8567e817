public import WiberBase
public import WiberConsumer
import WiberJSON

/// A valid request to create or update a consumer.
public struct ConsumerCreateRequest: Equatable, Sendable {
    /// The outcomes that the client accepts.
    public enum Action: Sendable {
        /// The consumer is updated if it exists, and otherwise created.
        case createOrUpdate
        /// The consumer must not exist with other settings.
        case create
        /// The consumer must exist.
        case update
    }

    /// The request as JSON has it.
    struct Envelope {
        var stream: ByteString = ""
        var fields = ConsumerFields()
        var action = Action.createOrUpdate
        var isDeliberate = false
        var isPedantic = false
        var start: UInt64 = 0
        var identity: ByteString = ""
        var condition: ByteString = ""

        static let table = FieldTable(
            Envelope(),
            [
                Field("stream_name", \.stream, .text, .always),
                Field("config", \.fields, .object(ConsumerFields.table), .always),
                Field(
                    "action",
                    \.action,
                    .choice(["": .createOrUpdate, "create": .create, "update": .update])
                ),
                Field("pedantic", \.isPedantic, .flag),
                Field(deliberateField, \.isDeliberate, .flag),
                Field("wiber_start_seq", \.start, .unsigned),
                Field(Sourcing.identityField, \.identity, .text),
                Field(EditCondition.field, \.condition, .text),
            ]
        )
    }

    /// The flag beside `config` that tells an operator's request from a worker's declaration.
    public static let deliberateField = "wiber_deliberate"

    /// The maximum length of a request about a consumer, in bytes.
    public static let payloadLengthMax = 768 << 10

    /// The settings with their defaults; the name is empty if the server must choose one.
    public var configuration: ConsumerConfiguration
    /// The outcomes that the client accepts.
    public var action: Action
    /// The sequence at which a new consumer starts whatever its settings say, as in a migration.
    public var start: Sequence?

    /// `nil` unless the request comes from a mirror or a source on nats-server.
    public var sourcing: Sourcing?

    /// Parses and checks a request.
    ///
    /// `stream`, `consumer` and `filter` come from the subject, and the last two may be empty.
    /// `existing` returns the settings of the consumer with a given name, whose omitted `wiber.` keys
    /// stay. `ackPendingMax` is the account's limit, which also lowers the default.
    public init(
        payload: [UInt8],
        endpoint: Endpoint,
        stream: ByteString,
        consumer: ByteString,
        filter: ByteString,
        topic: TopicConfiguration,
        ackPendingMax: Int? = nil,
        existing: (ByteString) -> ConsumerConfiguration? = { _ in nil }
    ) throws(APIError) {
        let envelope = try Envelope.table.decode(ConsumerRequests.bounded(payload))
        try Self.refuseUnknownOptions(in: payload)
        guard envelope.stream == stream else { throw .streamMismatch }
        var fields = envelope.fields
        try Self.checkName(consumer, of: fields, endpoint: endpoint)
        try Self.checkFilter(filter, of: fields.plain)
        if !consumer.isEmpty { fields.plain.name = consumer }
        // A direct request with a known name may still get a new consumer.
        let old = fields.isDirect ? nil : existing(fields.plain.name)
        // An edit starts from the consumer's settings, and so names the dead-letter topic.
        if topic.isJobQueue, let old, !envelope.isDeliberate,
            fields.plain.metadata[ConsumerConfiguration.deadLetterKey] == nil
        {
            let isUpdate = envelope.action == .update
            let sent = fields.configuration
            try QueueRules(topic).checkDeclaration(sent, of: old, isUpdate: isUpdate)
            configuration = old
            action = envelope.action
            return
        }
        fields.plain.metadata = ConsumerMetadata.resolved(
            fields.plain.metadata,
            keeping: old?.metadata ?? [:]
        )
        if fields.isDirect {
            sourcing = try Sourcing(&fields, identity: envelope.identity, on: topic.stream)
        } else if envelope.action != .create, fields.durableName.isEmpty, old?.isDurable == true {
            // Clients may omit the durable name from an update, which must not make the consumer expire.
            fields.durableName = fields.plain.name
        }
        let limits = topic.stream.sparing(old)
        if envelope.isPedantic, let refusal = fields.pedanticRefusal(limits: limits) {
            throw refusal
        }
        let (isDefault, most) = (fields.ackPendingMax == 0, Int64(ackPendingMax ?? 0))
        if isDefault, topic.isJobQueue, limits.consumerAckPendingMax == 0 {
            fields.ackPendingMax = QueueRules.runningMaxDefault
        }
        if fields.waitingMax <= 0, topic.isJobQueue, !fields.plain.isPush {
            fields.waitingMax = QueueRules.waitingMaxDefault
        }
        fields.applyDefaults(limits: limits)
        if fields.isDirect, fields.plain.ackPolicy == .none { fields.ackPendingMax = 0 }
        if most > 0, fields.ackPendingMax > most {
            guard isDefault else { throw .ackPendingLimit(UInt64(most)) }
            fields.ackPendingMax = most
        }
        if !envelope.isPedantic { fields.applyFlowControl() }
        configuration = try ConsumerRules.check(fields, topic: topic, existing: old)
        if !envelope.condition.isEmpty, let old, configuration != old,
            envelope.condition != EditCondition(allOf: old).digest,
            envelope.condition != EditCondition(old).digest
        {
            throw topic.isJobQueue ? .settingsChanged : .editConflict
        }
        action = envelope.action
        guard envelope.start <= ConsumerRules.sequenceMax else { throw .badRequest }
        start = envelope.start > 0 ? Sequence(envelope.start) : nil
    }

    /// Refuses a `wiber_` field of another version, whose sender would believe that it had an effect.
    private static func refuseUnknownOptions(in payload: [UInt8]) throws(APIError) {
        let unknown = JSONObject(payload)?.fields.first { field in
            field.name.utf8.starts(with: "wiber_".utf8)
                && !Envelope.table.rows.contains { $0.name == field.name }
        }
        guard let unknown else { return }
        let shown = String(decoding: unknown.name.utf8.prefix(64), as: UTF8.self)
        let text = "Unknown option '\(shown)'. Use a client of the same version as the server."
        throw APIError(400, 10_003, text)
    }

    /// The settings as the client sent them; `nil` if the payload cannot be decoded.
    public static func uncheckedSettings(_ payload: [UInt8]) -> ConsumerConfiguration? {
        guard
            var settings = try? Envelope.table.decode(ConsumerRequests.bounded(payload)).fields
                .plain
        else { return nil }
        settings.metadata = ConsumerMetadata.resolved(settings.metadata)
        return settings
    }

    /// Reads the `config` that a topic's leader has reported, which needs no check.
    public static func reportedSettings(_ config: [UInt8]) throws(APIError) -> ConsumerConfiguration
    {
        var settings = try ConsumerFields.table.decode(config).configuration
        settings.reorderWindow = try OrderMetadata.window(of: settings)
        return settings
    }

    /// Compares the name in the subject with the durable name.
    private static func checkName(
        _ consumer: ByteString,
        of fields: ConsumerFields,
        endpoint: Endpoint
    ) throws(APIError) {
        let name = consumer.isEmpty ? fields.plain.name : consumer
        guard !name.utf8.contains(where: #"/\"#.utf8.contains) else {
            throw APIError(400, 10_127, "Consumer name can not contain path separators")
        }
        let prefix = ConsumerConfiguration.copyPrefix
        guard !name.starts(with: prefix) else {
            let text =
                "consumer names that start with \(prefix) are reserved for mirrors and sources"
            throw APIError(400, 10_003, text)
        }
        if fields.durableName.isEmpty {
            guard endpoint == .consumerDurableCreate else { return }
            throw APIError(
                400,
                10_018,
                "consumer expected to be durable but a durable name was not set"
            )
        }
        guard !consumer.isEmpty else {
            throw APIError(
                400,
                10_020,
                "consumer expected to be ephemeral but a durable name was set in request"
            )
        }
        guard consumer == fields.durableName else {
            throw APIError(
                400,
                10_017,
                "consumer name in subject does not match durable name in request"
            )
        }
    }

    /// Compares the filter in the subject, on which permissions may depend, with the settings.
    private static func checkFilter(
        _ filter: ByteString,
        of settings: ConsumerConfiguration
    ) throws(APIError) {
        guard !filter.isEmpty else { return }
        guard settings.filterSubjects.isEmpty else {
            throw APIError(
                400,
                10_137,
                "consumer with multiple subject filters cannot use subject based API"
            )
        }
        guard filter == settings.filterSubject else {
            throw APIError(
                400,
                10_131,
                "Consumer create request did not match filtered subject from create subject"
            )
        }
    }
}
