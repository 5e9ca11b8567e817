/// The encoded fields of one message, borrowed from its chunk.
///
///     byte  size  field
///     0     1     flags        1 subject, 2 event time, 4 message id, 8 headers, 16 time to live
///     1     2+n   subject      length u16, bytes; absent: the topic's name
///     …     8     event time   nanoseconds since 1970
///     …     2+n   message id   length u16, bytes
///     …     4+n   headers      length u32, bytes
///     …     8     time to live nanoseconds of log time
///     …           payload      the rest
public struct MessageBody {
    /// The subject, or `nil` if it is the topic's name.
    public var subject: UnsafeRawBufferPointer?
    /// The event time that the producer supplied.
    public var eventTime: Timestamp?
    /// The message ID for deduplication.
    public var id: UnsafeRawBufferPointer?
    /// The header block, as the producer sent it.
    public var headers: UnsafeRawBufferPointer?
    /// The TTL in nanoseconds of log time, counted from the message's timestamp; `nil` for none.
    public var timeToLive: UInt64?
    /// The application's data.
    public var payload: UnsafeRawBufferPointer

    /// The maximum number of bytes that the leader adds for the TTL and event time headers.
    public static let growthMax = 16
    static let eventTimeFlag: UInt8 = 2

    /// The start of the IDs that a node gives to its own copies of messages.
    public static let internalIDPrefix = "$wiber."

    /// The ID, if the message is a copy that a node has made, such as a dead letter.
    public var internalID: UnsafeRawBufferPointer? {
        guard let id, id.first == UInt8(ascii: "$") else { return nil }
        return id.starts(with: Self.internalIDPrefix.utf8) ? id : nil
    }

    /// Creates a body that has only a payload.
    public init(payload: UnsafeRawBufferPointer) { self.payload = payload }

    /// Decodes a body, which keeps borrowing `bytes`.
    ///
    /// - Throws: ``CodecError`` for unknown flags or a truncated field.
    public static func decode(
        _ bytes: UnsafeRawBufferPointer
    ) throws(CodecError) -> MessageBody {
        var reader = ByteReader(bytes)
        let flags = try reader.integer(UInt8.self)
        guard flags < 32 else { throw .invalid(field: "flags", value: UInt64(flags)) }
        var body = MessageBody(payload: bytes)
        if flags & 1 != 0 { body.subject = try reader.slice(Int(try reader.integer(UInt16.self))) }
        if flags & eventTimeFlag != 0 { body.eventTime = try reader.identifier() }
        if flags & 4 != 0 { body.id = try reader.slice(Int(try reader.integer(UInt16.self))) }
        if flags & 8 != 0 { body.headers = try reader.slice(Int(try reader.integer(UInt32.self))) }
        if flags & 16 != 0 { body.timeToLive = try reader.integer() }
        body.payload = try reader.slice(reader.remaining)
        return body
    }

    /// How many bytes ``encode(into:)`` appends.
    public var encodedLength: Int {
        1 + (subject.map { 2 + $0.count } ?? 0) + (eventTime == nil ? 0 : 8)
            + (id.map { 2 + $0.count } ?? 0) + (headers.map { 4 + $0.count } ?? 0)
            + (timeToLive == nil ? 0 : 8) + payload.count
    }

    /// Appends the body.
    ///
    /// - Precondition: subject and id are shorter than 64 KiB, which admission checks.
    public func encode(into bytes: inout [UInt8]) {
        let flags: UInt8 =
            (subject == nil ? 0 : 1) | (eventTime == nil ? 0 : Self.eventTimeFlag)
            | (id == nil ? 0 : 4) | (headers == nil ? 0 : 8) | (timeToLive == nil ? 0 : 16)
        bytes.append(flags)
        if let subject {
            bytes.appendInteger(UInt16(subject.count))
            bytes.append(contentsOf: subject)
        }
        if let eventTime { bytes.appendInteger(eventTime.rawValue) }
        if let id {
            bytes.appendInteger(UInt16(id.count))
            bytes.append(contentsOf: id)
        }
        if let headers {
            bytes.appendInteger(UInt32(headers.count))
            bytes.append(contentsOf: headers)
        }
        if let timeToLive { bytes.appendInteger(timeToLive) }
        bytes.append(contentsOf: payload)
    }
}

/// A stored message, borrowed from its chunk.
public struct Message {
    /// The message's sequence number in its topic.
    public var sequence: Sequence
    /// The log time at which the leader stored the message.
    public var time: Timestamp
    /// The message's Lamport time.
    public var lamport: UInt64
    /// The size of the encoded body in bytes, as counted in `liveBytes`.
    public var length: Int
    /// The fields that the producer sent.
    public var body: MessageBody

    /// Creates a message.
    public init(
        sequence: Sequence,
        time: Timestamp,
        lamport: UInt64,
        length: Int,
        body: MessageBody
    ) {
        self.sequence = sequence
        self.time = time
        self.lamport = lamport
        self.length = length
        self.body = body
    }
}
