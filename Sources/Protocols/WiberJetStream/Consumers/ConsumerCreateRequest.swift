public import WiberBase
public import WiberConsumer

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
        var isPedantic = false
        var start: UInt64 = 0
        var identity: ByteString = ""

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
                Field("wiber_start_seq", \.start, .unsigned),
                Field(Sourcing.identityField, \.identity, .text),
            ]
        )
    }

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
    /// `isDurable` tells whether a durable consumer with a given name exists. `ackPendingMax` is the
    /// account's limit, which also lowers the default.
    public init(
        payload: [UInt8],
        endpoint: Endpoint,
        stream: ByteString,
        consumer: ByteString,
        filter: ByteString,
        topic: TopicConfiguration,
        ackPendingMax: Int? = nil,
        isDurable: (ByteString) -> Bool = { _ in false }
    ) throws(APIError) {
        let envelope = try Envelope.table.decode(ConsumerRequests.bounded(payload))
        guard envelope.stream == stream else { throw .streamMismatch }
        var fields = envelope.fields
        try Self.checkName(consumer, of: fields, endpoint: endpoint)
        try Self.checkFilter(filter, of: fields.plain)
        if !consumer.isEmpty { fields.plain.name = consumer }
        if fields.isDirect {
            sourcing = try Sourcing(&fields, identity: envelope.identity, on: topic.stream)
        } else if envelope.action != .create, fields.durableName.isEmpty,
            isDurable(fields.plain.name)
        {
            // Clients may omit the durable name from an update, which must not make the consumer expire.
            fields.durableName = fields.plain.name
        }
        if envelope.isPedantic, let refusal = fields.pedanticRefusal(limits: topic.stream) {
            throw refusal
        }
        let (isDefault, most) = (fields.ackPendingMax == 0, Int64(ackPendingMax ?? 0))
        fields.applyDefaults(limits: topic.stream)
        if fields.isDirect, fields.plain.ackPolicy == .none { fields.ackPendingMax = 0 }
        if most > 0, fields.ackPendingMax > most {
            guard isDefault else { throw .ackPendingLimit(UInt64(most)) }
            fields.ackPendingMax = most
        }
        if !envelope.isPedantic { fields.applyFlowControl() }
        configuration = try ConsumerRules.check(fields, topic: topic)
        action = envelope.action
        guard envelope.start <= ConsumerRules.sequenceMax else { throw .badRequest }
        start = envelope.start > 0 ? Sequence(envelope.start) : nil
    }

    /// The settings as the client sent them; `nil` if the payload cannot be decoded.
    public static func uncheckedSettings(_ payload: [UInt8]) -> ConsumerConfiguration? {
        try? Envelope.table.decode(ConsumerRequests.bounded(payload)).fields.plain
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
