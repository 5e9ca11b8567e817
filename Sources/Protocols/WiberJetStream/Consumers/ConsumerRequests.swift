public import WiberBase
public import WiberConsumer
public import WiberJSON

/// The payload of `CONSUMER.INFO`, `CONSUMER.NAMES` and `CONSUMER.LIST`.
public struct ConsumerQuery: Equatable, Sendable {
    /// The number of consumers to skip, from 0 to `Int32.max`.
    public var offset: Int
    /// Whether the client asked for the consumers' conditions, with Wiber's `wiber_explain`.
    public var explains: Bool
    /// The most consumers that the client wants, from Wiber's `wiber_limit`; `nil` for a full page.
    public var limit: Int?
    /// The subject whose messages a listed consumer gets, from Wiber's `wiber_subject`; empty for any.
    public var subject: ByteString
    /// Whether the client asked for the ``EditCondition``, with Wiber's `wiber_current`.
    public var isForEdit: Bool
    /// The sequence of a reset whose refusal the client wants to know; 0 for none.
    ///
    /// This is no option of `CONSUMER.RESET`, because a node that ignored it would reset.
    public var resetSequence: UInt64
    /// Whether the check of that reset leaves out the permissions, because another user makes it.
    public var isResetByOther: Bool

    private typealias Fields = (
        offset: Int64, explains: Bool, limit: Int64, subject: ByteString, isForEdit: Bool,
        reset: UInt64, isByOther: Bool
    )

    private static let table = FieldTable<Fields>(
        (0, false, 0, "", false, 0, false),
        [
            Field("offset", \.offset, .signed), Field("wiber_explain", \.explains, .flag),
            Field("wiber_limit", \.limit, .signed), Field("wiber_subject", \.subject, .text),
            Field("wiber_current", \.isForEdit, .flag),
            Field("wiber_reset_seq", \.reset, .unsigned),
            Field("wiber_reset_by_other", \.isByOther, .flag),
        ]
    )

    /// Parses a payload, which may be empty.
    public init(payload: [UInt8]) throws(APIError) {
        let fields = try Self.table.decodeOptional(ConsumerRequests.bounded(payload))
        offset = max(0, Int(Int32(clamping: fields.offset)))
        explains = fields.explains
        limit = fields.limit > 0 ? Int(clamping: fields.limit) : nil
        subject = fields.subject
        isForEdit = fields.isForEdit
        resetSequence = fields.reset
        isResetByOther = fields.isByOther
    }
}

/// The payloads that consist of one optional value.
public enum ConsumerRequests {
    private static let pause = FieldTable(
        Timestamp(rawValue: 0),
        [Field("pause_until", \.self, .time)]
    )
    private static let reset = FieldTable(UInt64(0), [Field("seq", \.self, .unsigned)])
    private static let anyPolicy = FieldTable(false, [Field("wiber_any_policy", \.self, .flag)])
    private static let unpin = FieldTable<ByteString>("", [Field("group", \.self, .text)])

    /// Checks that `CONSUMER.UNPIN` names one of a consumer's priority groups.
    public static func checkUnpin(_ payload: [UInt8], groups: [ByteString]) throws(APIError) {
        let group = try unpin.decode(bounded(payload))
        guard !group.isEmpty else { throw .invalidJSON("consumer group not specified") }
        try PriorityRules.check(name: group)
        guard groups.contains(group) else {
            throw APIError(400, 10_160, "Provided priority group does not exist for this consumer")
        }
    }

    /// Returns the end of the pause that `CONSUMER.PAUSE` asks for, or `nil` to resume.
    public static func pauseTime(_ payload: [UInt8]) throws(APIError) -> Timestamp? {
        let time = try pause.decodeOptional(bounded(payload))
        return time.rawValue == 0 ? nil : time
    }

    /// Returns the sequence at which `CONSUMER.RESET` asks to continue, or 0 if it names none.
    public static func resetSequence(_ payload: [UInt8]) throws(APIError) -> UInt64 {
        let sequence = try reset.decodeOptional(bounded(payload))
        guard sequence <= ConsumerRules.sequenceMax else {
            throw .invalidReset("sequence is above \(ConsumerRules.sequenceMax)")
        }
        return sequence
    }

    /// Whether `CONSUMER.RESET` also applies to the deliver policies that nats-server excludes.
    public static func resetsAnyPolicy(_ payload: [UInt8]) throws(APIError) -> Bool {
        try anyPolicy.decodeOptional(bounded(payload))
    }

    /// Refuses a reset to a sequence before the start with which the consumer was created.
    ///
    /// The sequence 0 stands for the message after the ack floor, which is always allowed.
    public static func checkReset(
        of consumer: ConsumerDefinition,
        to sequence: UInt64,
        anyPolicy: Bool
    ) throws(APIError) {
        guard sequence > 0 else { return }
        let isBeforeStart = sequence < consumer.firstStart.rawValue
        switch consumer.configuration.deliverPolicy {
        case .all: break
        case .byStartSequence:
            guard sequence >= consumer.configuration.startSequence else {
                throw .invalidReset("below start seq")
            }
        case .byStartTime: if isBeforeStart { throw .invalidReset("below start time") }
        case .last, .new, .lastPerSubject:
            guard anyPolicy else { throw .invalidReset("not allowed") }
            if isBeforeStart { throw .invalidReset("below start seq") }
        }
    }

    /// Refuses a payload that is too long to be parsed on the leader's thread.
    static func bounded(_ payload: [UInt8]) throws(APIError) -> [UInt8] {
        let limit = ConsumerCreateRequest.payloadLengthMax
        guard payload.count <= limit else {
            throw APIError(400, 10_003, "request exceeds maximum size of \(limit >> 10)KB")
        }
        return payload
    }
}

/// The responses about a consumer that do not contain its whole state.
public enum ConsumerResponses {
    /// Writes the fields of the response to `CONSUMER.PAUSE`.
    public static func writePause(until: Timestamp?, now: Timestamp, into json: inout JSONWriter) {
        let until = until ?? Timestamp(rawValue: 0)
        json.field("paused", until > now)
        json.field("pause_until", until.apiText)
        if until > now { json.field("pause_remaining", until.rawValue - now.rawValue) }
    }
}
