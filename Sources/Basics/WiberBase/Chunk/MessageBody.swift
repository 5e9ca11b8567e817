/// The encoded fields of one message, borrowed from its chunk.
///
///     byte  size  field
///     0     1     flags        1 subject, 2 event time, 4 message id, 8 headers, 16 time to live,
///                              32 internal id, 64 hops, 128 batch
///     1     2+n   subject      length u16, bytes; absent: the topic's name
///     …     8     event time   nanoseconds since 1970
///     …     2+n   message id   length u16, bytes
///     …     4+n   headers      length u32, bytes
///     …     8     time to live nanoseconds of log time; with its highest bit, a timer
///     …     2+n   internal id  length u16, bytes
///     …     1     hops
///     …           payload      the rest
///
/// No client protocol can set the internal ID or the hops (docs/design/security.md#client-text).
public struct MessageBody {
    /// The subject, or `nil` if it is the topic's name.
    public var subject: UnsafeRawBufferPointer?
    /// The event time that the producer supplied.
    public var eventTime: Timestamp?
    /// The producer's message ID for deduplication.
    public var id: UnsafeRawBufferPointer?
    /// The header block, as the producer sent it.
    public var headers: UnsafeRawBufferPointer?
    /// The TTL in nanoseconds of log time, counted from the message's timestamp; `nil` for none.
    public var timeToLive: UInt64?
    /// The ID of a copy that a node has made, such as a dead letter.
    public var internalID: UnsafeRawBufferPointer?
    /// The number of times that topics have republished the message.
    public var hops: UInt8 = 0
    /// Whether the payload is a list of bodies on their way to the leader, which is never stored.
    public var isBatch = false
    /// The application's data.
    public var payload: UnsafeRawBufferPointer

    /// The maximum number of bytes that the leader adds for the TTL and event time headers.
    public static let growthMax = 16
    static let eventTimeFlag: UInt8 = 2

    /// Whether the message has an ID of either kind.
    public var hasID: Bool { id != nil || internalID != nil }

    /// Whether the body stands for a deleted message, and has only the digest of its ID.
    ///
    /// Such a *remnant* carries the deduplication window into a backup or a standby
    /// (docs/design/standby.md#following-a-primary). The digest is its ``internalID``, and it has
    /// the highest number of ``hops``.
    public var isRemnant: Bool { hops == .max && internalID?.count == 16 }

    /// The cluster time at which the leader examines a delayed message or a schedule.
    ///
    /// A timer takes the place of the TTL, where it looks like one of more than 292 years.
    public var timer: Timestamp? {
        get { timeToLive.flatMap(Self.timer(in:)) }
        set { timeToLive = newValue.map { min($0.rawValue, Self.timerBit - 1) | Self.timerBit } }
    }

    /// The longest TTL in nanoseconds, which means `never` and also exempts from `max_age`.
    public static let timeToLiveMax = timerBit - 1
    private static let timerBit: UInt64 = 1 << 63

    /// Returns the timer that a value of ``timeToLive`` stands for, if any.
    public static func timer(in timeToLive: UInt64) -> Timestamp? {
        timeToLive >= timerBit ? Timestamp(timeToLive - timerBit) : nil
    }

    /// Gives the schedule of another server a timer, so that a leader finds it.
    public mutating func adoptSchedule() {
        guard let headers, NATSHeaders.value(of: .schedule, in: headers) != nil else {
            return
        }
        timer = .zero
    }

    /// Creates a body that has only a payload.
    public init(payload: UnsafeRawBufferPointer) { self.payload = payload }

    /// Decodes a body, which keeps borrowing `bytes`.
    ///
    /// - Throws: ``CodecError`` for a truncated field.
    public static func decode(
        _ bytes: UnsafeRawBufferPointer
    ) throws(CodecError) -> MessageBody {
        var reader = ByteReader(bytes)
        let flags = try reader.integer(UInt8.self)
        var body = MessageBody(payload: bytes)
        body.isBatch = flags & 128 != 0
        if flags & 1 != 0 { body.subject = try reader.slice(Int(try reader.integer(UInt16.self))) }
        if flags & eventTimeFlag != 0 { body.eventTime = try reader.identifier() }
        if flags & 4 != 0 { body.id = try reader.slice(Int(try reader.integer(UInt16.self))) }
        if flags & 8 != 0 { body.headers = try reader.slice(Int(try reader.integer(UInt32.self))) }
        if flags & 16 != 0 { body.timeToLive = try reader.integer() }
        if flags & 32 != 0 {
            body.internalID = try reader.slice(Int(try reader.integer(UInt16.self)))
        }
        if flags & 64 != 0 { body.hops = try reader.integer() }
        body.payload = try reader.slice(reader.remaining)
        return body
    }

    /// Decodes the body of a stored message, and replaces an invalid subject with underscores.
    ///
    /// Archives and backups of commit c7260db3 can have any bytes as a subject. The replacement has
    /// the same length, so the sizes that the log and a backup have recorded stay true.
    @inline(__always)
    public static func decode(stored bytes: UnsafeRawBufferPointer) -> MessageBody? {
        guard var body = try? decode(bytes) else { return nil }
        if let subject = body.subject, !NATSPublish.isDeliverable(subject) {
            body.subject = placeholder(length: subject.count)
        }
        return body
    }

    /// Returns a subject of up to 65,535 underscores, which stays valid forever.
    public static func placeholder(length: Int) -> UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(rebasing: underscores.prefix(length))
    }

    // SAFETY: The bytes are never changed or freed.
    nonisolated(unsafe) private static let underscores: UnsafeRawBufferPointer = {
        let bytes = UnsafeMutableRawBufferPointer.allocate(byteCount: Int(UInt16.max), alignment: 1)
        bytes.initializeMemory(as: UInt8.self, repeating: UInt8(ascii: "_"))
        return UnsafeRawBufferPointer(bytes)
    }()

    /// How many bytes ``encode(into:)`` appends.
    public var encodedLength: Int {
        1 + (subject.map { 2 + $0.count } ?? 0) + (eventTime == nil ? 0 : 8)
            + (id.map { 2 + $0.count } ?? 0) + (headers.map { 4 + $0.count } ?? 0)
            + (timeToLive == nil ? 0 : 8) + payload.count + ownFieldsLength
    }

    private var ownFieldsLength: Int { (internalID.map { 2 + $0.count } ?? 0) + (hops > 0 ? 1 : 0) }

    /// Appends the body.
    ///
    /// - Precondition: the subject and the IDs are shorter than 64 KiB, which admission checks.
    public func encode(into bytes: inout [UInt8]) {
        let flags: UInt8 =
            (subject == nil ? 0 : 1) | (eventTime == nil ? 0 : Self.eventTimeFlag)
            | (id == nil ? 0 : 4) | (headers == nil ? 0 : 8) | (timeToLive == nil ? 0 : 16)
        let ownFlags: UInt8 =
            (internalID == nil ? 0 : 32) | (hops > 0 ? 64 : 0) | (isBatch ? 128 : 0)
        bytes.append(flags | ownFlags)
        if let subject {
            bytes.appendInteger(UInt16(subject.count))
            bytes.appendBytes(subject)
        }
        if let eventTime { bytes.appendInteger(eventTime.rawValue) }
        if let id {
            bytes.appendInteger(UInt16(id.count))
            bytes.appendBytes(id)
        }
        if let headers {
            bytes.appendInteger(UInt32(headers.count))
            bytes.appendBytes(headers)
        }
        if let timeToLive { bytes.appendInteger(timeToLive) }
        if let internalID {
            bytes.appendInteger(UInt16(internalID.count))
            bytes.appendBytes(internalID)
        }
        if hops > 0 { bytes.append(hops) }
        bytes.appendBytes(payload)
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
