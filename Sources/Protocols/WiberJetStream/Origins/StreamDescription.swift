public import WiberBase

/// The facts in another server's response to `STREAM.INFO` that a reader of the stream needs.
public struct StreamDescription: Sendable {
    private struct Settings: Equatable {
        struct Mirror: Equatable {}

        var retention = "limits"
        var allowsDirectGet = false
        var consumersMax: Int64 = 0
        var mirror: Mirror?

        static let table = FieldTable(
            Settings(),
            [
                Field("retention", \.retention, .text),
                Field("allow_direct", \.allowsDirectGet, .flag),
                Field("max_consumers", \.consumersMax, .signed),
                Field("mirror", \.mirror, .optional(.object(FieldTable(Mirror(), [])))),
            ]
        )
    }

    private struct State: Equatable {
        var messages: UInt64 = 0
        var first: UInt64 = 0
        var last = UInt64.max
        var firstTime = ""
        var subjects: UInt64 = 0

        static let table = FieldTable(
            State(),
            [
                Field("messages", \.messages, .unsigned), Field("first_seq", \.first, .unsigned),
                Field("last_seq", \.last, .unsigned), Field("first_ts", \.firstTime, .text),
                Field("num_subjects", \.subjects, .unsigned),
            ]
        )
    }

    private struct Info {
        var created = ""
        var settings = Settings()
        var state = State()
        var leader: String?

        private static let cluster = FieldTable("", [Field("leader", \.self, .text)])
        static let table = FieldTable(
            Info(),
            [
                Field("created", \.created, .text),
                Field("config", \.settings, .object(Settings.table)),
                Field("state", \.state, .object(State.table)),
                Field("cluster", \.leader, .optional(.object(cluster))),
            ]
        )
    }

    /// The time at which the stream was created, which is never zero.
    public let created: Timestamp
    private let info: Info

    /// Reads a response.
    ///
    /// - Throws: The response's error, or ``APIError/unavailable`` if the stream has no leader.
    ///   nats-server then answers with outdated figures.
    public init(response: [UInt8]) throws(APIError) {
        info = try Info.table.decode(response: response)
        guard let time = Timestamp(clampingRFC3339: info.created),
            max(time.rawValue, info.state.last) < RemoteMessage.numberMax
        else { throw .malformedResponse }
        guard info.leader != "" else { throw .unavailable }
        created = max(time, Timestamp(1))
    }

    /// The number of messages.
    public var messages: UInt64 { info.state.messages }
    /// The sequence of the oldest message, or ``end`` if there is none.
    public var first: UInt64 { messages == 0 ? end : min(max(1, info.state.first), end) }
    /// The sequence of the next message.
    public var end: UInt64 { info.state.last + 1 }
    /// The number of subjects with messages; 0 if it is unknown.
    public var subjects: UInt64 { info.state.subjects }
    /// Whether the stream is a work queue or has interest retention.
    public var removesAcknowledged: Bool { info.settings.retention != "limits" }
    /// Whether the stream answers direct gets.
    public var allowsDirectGet: Bool { info.settings.allowsDirectGet }
    /// Whether the stream has a `max_consumers`.
    public var limitsConsumers: Bool { info.settings.consumersMax > 0 }
    /// Whether the stream is a mirror, which may still be catching up.
    public var isMirror: Bool { info.settings.mirror != nil }

    /// Whether the stream has messages of another one, as after a restore or a migration.
    public var hasImported: Bool {
        let oldest = Timestamp(clampingRFC3339: info.state.firstTime) ?? .zero
        return isMirror || messages > 0 && oldest > .zero && oldest < created
    }

    /// Whether the same stream had the same leader in both descriptions, and has lost no message.
    ///
    /// Only then are the gets between them reliable. A nats-server that is stopping answers that
    /// a message does not exist.
    public func continues(_ earlier: StreamDescription) -> Bool {
        created == earlier.created && info.leader == earlier.info.leader && end >= earlier.end
            && removesAcknowledged == earlier.removesAcknowledged
    }
}
