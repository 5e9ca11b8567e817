public import WiberBase
import WiberSubject

/// The payload of `STREAM.REDRIVE`, which sends one page of a topic's dead letters back.
public struct RedriveRequest: Equatable, Sendable {
    /// The topic from which the letters came.
    public var topic: ByteString = ""
    /// The consumer that gave up on them.
    public var consumer: ByteString = ""
    /// The consumer's filters; a letter that matches none of them stays.
    public var filters: [ByteString] = []
    /// Selects the letters whose subject matches; empty for all.
    public var subject: ByteString = ""
    /// The first sequence of the dead-letter topic to look at.
    public var start: UInt64 = 0
    /// The sequence before which the redrive ends; 0 for the present end of the topic.
    public var end: UInt64 = 0
    /// The maximum number of letters; 0 for no limit.
    public var limit: UInt64 = 0

    private static let filtersMax = 1_024

    /// The request's fields.
    public static let table = FieldTable(
        Self(),
        [
            Field("stream_name", \.topic, .text), Field("consumer_name", \.consumer, .text),
            Field("filter_subjects", \.filters, .list(.text)), Field("subject", \.subject, .text),
            Field("seq", \.start, .unsigned), Field("before_seq", \.end, .unsigned),
            Field("limit", \.limit, .unsigned),
        ]
    )

    /// Creates an empty request.
    public init() {}

    /// Parses and checks a payload.
    public init(payload: [UInt8]) throws(APIError) {
        self = try Self.table.decode(ConsumerRequests.bounded(payload))
        guard [topic, consumer].allSatisfy({ TopicConfiguration.isValidName($0.utf8) }) else {
            throw APIError(400, 10_003, "a redrive needs a valid stream_name and consumer_name")
        }
        let patterns = subject.isEmpty ? filters : filters + [subject]
        guard filters.count <= Self.filtersMax, patterns.allSatisfy({ SubjectPattern($0).isValid })
        else { throw APIError(400, 10_003, "a redrive needs valid subjects, such as orders.*") }
    }

    /// Returns whether the request selects the letters with this subject.
    public func selects(_ subject: UnsafeRawBufferPointer) -> Bool {
        self.subject.isEmpty || Self.matches(self.subject, subject)
    }

    /// Returns whether the consumer would deliver a message with this subject.
    public func reachesConsumer(_ subject: UnsafeRawBufferPointer) -> Bool {
        filters.isEmpty || filters.contains { Self.matches($0, subject) }
    }

    private static func matches(_ pattern: ByteString, _ subject: UnsafeRawBufferPointer) -> Bool {
        pattern.utf8.withUnsafeBytes { Subject.matches($0, subject) }
    }
}

/// The response to `STREAM.REDRIVE`.
public struct RedriveResponse: Equatable, Sendable {
    /// The number of letters that are back in their topic, and gone from the dead-letter topic.
    public var redriven: UInt64 = 0
    /// The number of letters that stay, because the consumer's filters no longer match them.
    ///
    /// In a job queue, they stay because an unfinished job has their ID.
    public var skipped: UInt64 = 0
    /// The start of the next page; 0 if there is none.
    public var next: UInt64 = 0
    /// The sequence before which the redrive ends.
    public var end: UInt64 = 0
    /// Why a letter of this page was not sent back; empty if all were.
    public var problem = ""

    /// The response's fields.
    public static let table = FieldTable(
        Self(),
        [
            Field("redriven", \.redriven, .unsigned, .always),
            Field("skipped", \.skipped, .unsigned, .always), Field("next_seq", \.next, .unsigned),
            Field("before_seq", \.end, .unsigned), Field("problem", \.problem, .text),
        ]
    )

    /// Creates the response for a page without letters.
    public init() {}
}
