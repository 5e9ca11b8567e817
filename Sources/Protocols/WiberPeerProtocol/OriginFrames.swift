public import WiberBase

/// Asks a topic's leader for its next committed messages, on behalf of a mirror or a source.
public struct OriginRequest: Sendable, Equatable {
    /// The request's ID, which is unique among the sender's requests.
    public var request: UInt64
    /// The group of the topic to read.
    public var origin: GroupID
    /// The group of the topic that copies.
    public var copy: GroupID
    /// The key of the origin among the copy's settings.
    public var key: UInt64
    /// The first sequence to read; zero to ask only for the first sequence at ``since``.
    public var from = Sequence.zero
    /// The time before which messages are skipped.
    public var since = Timestamp.zero
    /// The sequence before which the copy has committed all messages that it wants.
    public var committed = Sequence.zero
    /// Whether the leader holds the request until it has messages.
    public var mayWait = false
    /// The patterns of which a message's subject must match one.
    public var filters: [ByteString] = []
    /// The name of the origin's consumer whose filters and position apply; empty for none.
    public var consumer: ByteString = ""

    /// The ``copy`` of a reader that is no topic, and for which the origin keeps no messages.
    public static let noCopy = GroupID(.max)
    /// The longest time for which the leader holds a request.
    public static let waitMax = Instant.Span.seconds(5)

    /// Creates a request for nothing.
    public init(request: UInt64, origin: GroupID, copy: GroupID, key: UInt64) {
        self.request = request
        self.origin = origin
        self.copy = copy
        self.key = key
    }

    func encode(into bytes: inout [UInt8]) {
        for number in [
            request, origin.rawValue, copy.rawValue, key, from.rawValue, since.rawValue,
            committed.rawValue,
        ] {
            bytes.appendInteger(number)
        }
        bytes.append(mayWait ? 1 : 0)
        bytes.appendInteger(UInt16(clamping: filters.count))
        for filter in filters { bytes.appendString(filter) }
        bytes.appendString(consumer)
    }

    static func decode(_ reader: inout ByteReader) throws(CodecError) -> OriginRequest {
        var request = OriginRequest(
            request: try reader.integer(),
            origin: try reader.identifier(),
            copy: try reader.identifier(),
            key: try reader.integer()
        )
        request.from = try OriginReply.sequence(&reader)
        request.since = try reader.identifier()
        request.committed = try OriginReply.sequence(&reader)
        request.mayWait = try reader.integer(UInt8.self) != 0
        let count = try reader.integer(UInt16.self)
        guard count <= TopicConfiguration.Copying.transformsMax else {
            throw .invalid(field: "filters", value: UInt64(count))
        }
        for _ in 0..<count { request.filters.append(try reader.byteString(limit: 4_096)) }
        request.consumer = try reader.byteString(limit: 255)
        return request
    }
}

/// The reply to an ``OriginRequest``.
public struct OriginReply: Sendable, Equatable {
    /// The ID of the request.
    public var request: UInt64
    /// The reason why nothing was read, if there is one.
    public var problem: OriginStatus.Problem?
    /// The first sequence that was not examined.
    public var next = Sequence.zero
    /// The time of the last message that was examined; zero if there was none.
    public var lastTime = Timestamp.zero
    /// The number of messages from ``next`` on, whether or not they match.
    public var remaining: UInt64 = 0
    /// The matching messages, each as its sequence, its time and a blob with its body.
    ///
    /// Every body has a subject.
    public var messages: [UInt8] = []

    /// Creates a reply without messages.
    public init(request: UInt64, problem: OriginStatus.Problem? = nil) {
        self.request = request
        self.problem = problem
    }

    /// Adds a message.
    public mutating func append(_ message: Message) {
        messages.appendInteger(message.sequence.rawValue)
        messages.appendInteger(message.time.rawValue)
        messages.appendInteger(UInt32(message.body.encodedLength))
        message.body.encode(into: &messages)
    }

    /// Reads the next of ``messages``, which has no Lamport value.
    ///
    /// - Throws: ``CodecError`` if the message is malformed.
    public static func message(_ reader: inout ByteReader) throws(CodecError) -> Message {
        let (sequence, time) = (try sequence(&reader), try reader.identifier(Timestamp.self))
        guard time.rawValue < UInt64.max / 4 else {
            throw .invalid(field: "time", value: time.rawValue)
        }
        let bytes = try reader.slice(Int(try reader.integer(UInt32.self)))
        let body = try MessageBody.decode(bytes)
        return Message(sequence: sequence, time: time, lamport: 0, length: bytes.count, body: body)
    }

    func encode(into bytes: inout [UInt8]) {
        bytes.appendInteger(request)
        bytes.append(problem?.rawValue ?? 0)
        for number in [next.rawValue, lastTime.rawValue, remaining] {
            bytes.appendInteger(number)
        }
        bytes.appendBlob(messages)
    }

    static func decode(_ reader: inout ByteReader) throws(CodecError) -> OriginReply {
        var reply = OriginReply(
            request: try reader.integer(),
            problem: try OriginStatus.problem(&reader)
        )
        reply.next = try sequence(&reader)
        reply.lastTime = try reader.identifier()
        reply.remaining = try reader.integer()
        reply.messages = try reader.blob()
        return reply
    }

    fileprivate static func sequence(_ reader: inout ByteReader) throws(CodecError) -> Sequence {
        let value = try reader.integer(UInt64.self)
        guard value < UInt64.max / 2 else { throw .invalid(field: "sequence", value: value) }
        return Sequence(value)
    }
}
