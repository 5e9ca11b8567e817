public import WiberBase
public import WiberConsumer

/// The payload of `CONSUMER.UNACKED`, which lists one page of unacknowledged messages.
public struct UnackedQuery: Equatable, Sendable {
    /// The maximum number of messages on a page.
    public static let limitMax: UInt64 = 256

    /// The lowest sequence to list.
    public var from: UInt64 = 0
    /// The maximum number of messages, from 1 to ``limitMax``.
    public var limit: UInt64 = 100
    /// Whether to look up the subjects, which needs the permission to read the whole topic.
    public var wantsSubjects = false

    /// The fields of the payload.
    public static let table = FieldTable(
        UnackedQuery(),
        [
            Field("from", \.from, .unsigned), Field("limit", \.limit, .unsigned),
            Field("subjects", \.wantsSubjects, .flag),
        ]
    )

    /// Creates a query for the first page.
    public init() {}

    /// Parses a payload, which may be empty.
    public init(payload: [UInt8]) throws(APIError) {
        self = try Self.table.decodeOptional(ConsumerRequests.bounded(payload))
        guard (1...Self.limitMax).contains(limit) else {
            throw APIError(400, 10_003, "limit must be from 1 to \(Self.limitMax)")
        }
        from = min(from, ConsumerRules.sequenceMax)
    }
}

/// The response to `CONSUMER.UNACKED`.
public struct UnackedPage: Equatable, Sendable {
    /// The messages, in the order of their sequences.
    public var messages: [UnackedMessage] = []
    /// The number of all unacknowledged messages.
    public var total: UInt64 = 0
    /// The sequence at which the next page starts; 0 if this is the last one.
    public var next: UInt64 = 0

    /// The fields of the response.
    public static let table = FieldTable(
        UnackedPage(),
        [
            Field("messages", \.messages, .list(.object(UnackedMessage.table)), .always),
            Field("total", \.total, .unsigned, .always), Field("next", \.next, .unsigned),
        ]
    )

    /// Creates an empty page.
    public init() {}
}

/// A request to `CONSUMER.MSG.RETRY` or `CONSUMER.MSG.TERMINATE`.
///
/// The sequence is the subject's last token, so that the audit log has it.
public struct InterventionRequest: Equatable, Sendable {
    /// The code of the errors that ``error(for:)`` returns.
    public static let refusalCode: UInt64 = 10_037

    /// The message's sequence.
    public let sequence: Sequence
    /// The decision about the message.
    public let intervention: Intervention

    private static let table = FieldTable("", [Field<String>("reason", \.self, .text)])

    /// Parses the tokens after the consumer, and a payload that may be empty.
    public init(_ endpoint: Endpoint, rest: ByteString, payload: [UInt8]) throws(APIError) {
        guard let number = UInt64(rest.text), (1...ConsumerRules.sequenceMax).contains(number)
        else {
            throw APIError(400, 10_003, "the subject must end with the sequence of a message")
        }
        sequence = Sequence(number)
        let reason = try Self.table.decodeOptional(ConsumerRequests.bounded(payload))
        guard reason.utf8.count <= Acknowledgement.reasonLengthMax else {
            throw APIError(
                400,
                10_003,
                "a reason has at most \(Acknowledgement.reasonLengthMax) bytes"
            )
        }
        intervention =
            endpoint == .consumerRetry
            ? .retry : .terminate(reason: reason.isEmpty ? "terminated by an operator" : reason)
    }

    /// Returns the error for a refusal of this request, whose text consists of whole sentences.
    public func error(for refusal: Intervention.Refusal) -> APIError {
        let text =
            switch refusal {
            case .notPending:
                "does not wait for an acknowledgement. It is done or given up, or was never delivered."
                    + " List the unacknowledged messages again."
            case .dead:
                "waits for its copy in the dead-letter topic, and is not delivered again."
                    + " Redrive it once it is copied."
            case .lastDelivery:
                "has used all deliveries that max_deliver allows. Raise that limit, or terminate"
                    + " the message."
            }
        return APIError(400, Self.refusalCode, "Message \(sequence.rawValue) \(text)")
    }
}
