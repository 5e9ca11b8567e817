public import WiberBase
import WiberConsumer
import WiberJSON

/// A copy's request for a push consumer on its origin in another cluster
/// (docs/design/copies.md#external-origins).
///
/// It has the subjects and the flags of nats-server's own mirrors, so it needs the same
/// permissions and imports.
public struct SourcingRequest: Sendable {
    /// The first message that a new consumer delivers.
    public enum Start: Equatable, Sendable {
        /// The first message from this sequence on.
        case sequence(Sequence)
        /// The first message at or after this time.
        case time(Timestamp)
    }

    /// The name of the origin.
    public let stream: ByteString
    /// The name of the consumer.
    public let name: String
    /// The subject on which the consumer delivers.
    public let deliverSubject: String
    /// The name of the copy, for the people who list the origin's consumers.
    public var copy = ""
    /// The patterns of the subjects to deliver; empty for all.
    public var filters: [ByteString] = []
    /// The first message, which a durable consumer that exists ignores.
    public var start = Start.sequence(Sequence(1))
    /// Whether a work queue or an interest stream makes the consumer a durable one.
    public var mayBeDurable = false
    /// The `max_ack_pending` of a durable consumer; 0 for the origin's default.
    public var ackPendingMax: UInt64 = 0
    /// The time after which the origin deletes an ephemeral consumer without a subscriber.
    public var inactiveThreshold = Instant.Span.seconds(10)
    /// The identity without which the origin must refuse the request; `nil` for any.
    public var identity: Timestamp?

    /// The interval of the heartbeats, which the ack policy `flow_control` prescribes.
    private static let heartbeat = Instant.Span.seconds(1)

    /// Creates a request for all messages.
    public init(stream: ByteString, name: String, deliverSubject: String) {
        self.stream = stream
        self.name = name
        self.deliverSubject = deliverSubject
    }

    /// The subject after the API's prefix.
    public var endpoint: String {
        Endpoint.consumerCreate.path(stream) + (filters.count == 1 ? ".\(name).\(filters[0])" : "")
    }

    /// The names and the values of the headers.
    public var headers: [(name: String, value: String)] {
        guard let identity else { return [] }
        return [
            (Header.requiredLevel.description, Sourcing.identityLevel),
            (Header.topicIdentity.description, OriginIdentity.header(for: identity)),
        ]
    }

    /// The JSON of the request.
    public var payload: [UInt8] {
        var json = JSONWriter()
        json.object { json in
            json.field("stream_name", stream)
            json.object("config", writeSettings)
        }
        return json.bytes
    }

    private func writeSettings(into json: inout JSONWriter) {
        json.field("name", name)
        json.field("deliver_subject", deliverSubject)
        switch start {
        case .sequence(let first) where first <= Sequence(1): json.field("deliver_policy", "all")
        case .sequence(let first):
            json.field("deliver_policy", "by_start_sequence")
            json.field("opt_start_seq", first.rawValue)
        case .time(let time):
            json.field("deliver_policy", "by_start_time")
            json.field("opt_start_time", time.rfc3339)
        }
        if filters.count == 1 { json.field("filter_subject", filters[0]) }
        if filters.count > 1 { json.array("filter_subjects", filters) { $0.string($1) } }
        json.field("ack_policy", "none")
        json.field("max_deliver", UInt64(1))
        if ackPendingMax > 0 { json.field("max_ack_pending", ackPendingMax) }
        json.field("flow_control", true)
        json.field("idle_heartbeat", Self.heartbeat.nanoseconds)
        json.field("inactive_threshold", inactiveThreshold.nanoseconds)
        json.field("direct", true)
        if mayBeDurable { json.field("sourcing", true) }
        json.object("metadata") { $0.field(ConsumerConfiguration.copyKey.text, copy) }
    }
}

/// The facts in the response to a ``SourcingRequest``.
public struct SourcingResponse: Sendable {
    private struct Settings: Equatable {
        var ackPolicy = ""
        var deliverSubject = ""

        static let table = FieldTable(
            Settings(),
            [
                Field("ack_policy", \.ackPolicy, .text),
                Field("deliver_subject", \.deliverSubject, .text),
            ]
        )
    }

    /// The name of the consumer, to which the origin may have added a suffix.
    public private(set) var name = ""
    /// The number of messages that the consumer has to deliver.
    public private(set) var pending: UInt64 = 0
    /// Whether an operator has paused the consumer.
    public private(set) var isPaused = false
    /// The origin's identity; `nil` if it is a nats-server before 2.15.
    public private(set) var identity: Timestamp?
    private var settings = Settings()
    private var skipped: UInt64 = 0

    private static let position = FieldTable(UInt64(0), [Field("stream_seq", \.self, .unsigned)])
    private static let table = FieldTable(
        SourcingResponse(),
        [
            Field("name", \.name, .text), Field("num_pending", \.pending, .unsigned),
            Field("paused", \.isPaused, .flag),
            Field("config", \.settings, .object(Settings.table)),
            Field("delivered", \.skipped, .object(position)),
        ]
    )

    private init() {}

    /// Reads a response.
    ///
    /// - Throws: The response's error, or ``APIError/malformedResponse``.
    public init(headers: [UInt8], _ payload: [UInt8]) throws(APIError) {
        self = try Self.table.decode(response: payload)
        guard !name.isEmpty, max(skipped, pending) < RemoteMessage.numberMax else {
            throw .malformedResponse
        }
        identity = headers.withUnsafeBytes { NATSHeaders.bytes(of: .topicIdentity, in: $0) }
            .flatMap(OriginIdentity.parse)
    }

    /// Whether the origin keeps each message until a reply to flow control acknowledges it.
    public var isDurable: Bool { settings.ackPolicy == "flow_control" }
    /// The subject on which the consumer delivers.
    public var deliverSubject: String { settings.deliverSubject }
    /// The first sequence that the consumer considers.
    public var start: Sequence { Sequence(skipped + 1) }
}
