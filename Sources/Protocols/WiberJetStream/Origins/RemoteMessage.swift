public import WiberBase
import WiberJSON

/// A stored message of another cluster, as a get returns it.
public struct RemoteMessage: Equatable, Sendable {
    /// The sequence in its stream.
    public private(set) var sequence: UInt64 = 0
    /// The time at which it was stored.
    public private(set) var time = Timestamp.zero
    /// The subject.
    public private(set) var subject: [UInt8] = []
    /// The header block; empty if there is none.
    public private(set) var headers: [UInt8] = []
    /// The application's data.
    public private(set) var payload: [UInt8] = []

    /// The highest sequence and timestamp that a topic can import.
    public static let numberMax = UInt64.max / 8

    /// The headers that a reply to a batch of direct gets has after the stored ones, in order.
    private static let batchHeaders = [
        Header.topic, .subject, .sequence, .time, .pendingCount, .previousSequence,
    ].map { Array("\r\n\($0): ".utf8) }

    /// Reads a response to `STREAM.MSG.GET`, and returns `nil` if there is no such message.
    ///
    /// - Throws: The response's error, or the errors of ``check(_:sequence:time:)``.
    public init?(response: [UInt8]) throws(APIError) {
        var isFound = false
        try? response.withUnsafeBytes { bytes in
            var json = JSONReader(bytes)
            try json.object { (name, json) throws(JSONError) in
                guard name == "message" else { return try json.skip() }
                try json.object { (name, json) throws(JSONError) in try read(name, &json) }
            }
            isFound = sequence > 0
        }
        guard isFound else {
            let error = APIError(response: response) ?? .malformedResponse
            guard error.code == 10_037 else { throw error }
            return nil
        }
        try check()
        dropStatus()
    }

    /// Reads a reply in a batch of direct gets, or returns `nil` if it is no valid reply of `stream`.
    ///
    /// `previous` is the sequence of the reply before it, or 0 for the first one.
    public init?(direct reply: NATSPublish, of stream: ByteString, after previous: UInt64) {
        guard var block = reply.headers?.dropLast(4) else { return nil }
        var values: [[UInt8]] = []
        for start in Self.batchHeaders.reversed() {
            guard let line = block.lastIndex(of: UInt8(ascii: "\r")),
                block[line...].starts(with: start)
            else { return nil }
            values.insert(Array(block[line...].dropFirst(start.count)), at: 0)
            block = block[..<line]
        }
        let texts = values.map { String(decoding: $0, as: UTF8.self) }
        guard values[0] == stream.utf8, UInt64(texts[5]) == previous,
            let number = UInt64(texts[2]), number > previous,
            let stored = Timestamp(rfc3339: texts[3])
        else { return nil }
        (sequence, time, subject, payload) = (number, stored, values[1], Array(reply.payload))
        if block.contains(UInt8(ascii: "\n")) { headers = Array(block) + "\r\n\r\n".utf8 }
        guard (try? check()) != nil else { return nil }
        dropStatus()
    }

    /// Creates a message that a consumer has delivered, or that a topic has stored.
    public init(
        subject: [UInt8],
        headers: [UInt8],
        payload: [UInt8],
        sequence: UInt64,
        time: Timestamp
    ) {
        (self.subject, self.headers, self.payload) = (subject, headers, payload)
        (self.sequence, self.time) = (sequence, time)
        dropStatus()
    }

    /// The memory that the message takes, in bytes.
    public var size: Int { 64 + subject.count + headers.count + payload.count }

    /// The TTL in nanoseconds that the header `Nats-TTL` gives, if any.
    public var timeToLive: UInt64? { headers.withUnsafeBytes(Self.timeToLive) }

    /// Lends the message in the form that a publish with the same headers would be stored in.
    public func withStoredForm(_ body: (Message) -> Void) {
        withParts { body(Self.storedForm(of: $0, sequence: Sequence(sequence), time: time)) }
    }

    /// Refuses a message that no topic could have, before it is held in memory.
    ///
    /// - Throws: ``APIError/malformedResponse`` or ``APIError/oversizedResponse``.
    public static func check(
        _ message: NATSPublish,
        sequence: UInt64,
        time: Timestamp
    ) throws(APIError) {
        guard sequence > 0, sequence < numberMax, time.rawValue < numberMax
        else { throw .malformedResponse }
        guard message.subject.count <= UInt16.max,
            message.headers?.count ?? 0 <= NATSHeaders.lengthMax
        else { throw .oversizedResponse }
        guard NATSPublish.isDeliverable(message.subject) else { throw .malformedResponse }
    }

    /// Returns a message that has passed ``check(_:sequence:time:)`` in the form of the log.
    public static func storedForm(
        of message: NATSPublish,
        sequence: Sequence,
        time: Timestamp
    ) -> Message {
        var body = MessageBody(payload: message.payload)
        body.subject = message.subject
        if let block = message.headers, !block.isEmpty {
            body.headers = block
            body.id = NATSHeaders.value(of: .id, in: block)
            body.eventTime = NATSHeaders.value(of: .eventTime, in: block).flatMap {
                Timestamp(eventTime: String(decoding: $0, as: UTF8.self))
            }
            body.timeToLive = timeToLive(in: block)
        }
        let length = body.encodedLength
        return Message(sequence: sequence, time: time, lamport: 0, length: length, body: body)
    }

    private static func timeToLive(in headers: UnsafeRawBufferPointer) -> UInt64? {
        NATSHeaders.value(of: .timeToLive, in: headers).flatMap(NATSTimeToLive.init)?.stored
    }

    /// Removes a status, as a topic does, so that a message equals its copy.
    private mutating func dropStatus() {
        guard headers.withUnsafeBytes(NATSHeaders.hasStatus) else { return }
        headers = headers.withUnsafeBytes(NATSHeaders.withoutStatus)
    }

    private func check() throws(APIError) {
        try withParts { message in
            Result { () throws(APIError) in try Self.check(message, sequence: sequence, time: time)
            }
        }.get()
    }

    private func withParts<Value>(_ body: (NATSPublish) -> Value) -> Value {
        subject.withUnsafeBytes { subject in
            headers.withUnsafeBytes { headers in
                payload.withUnsafeBytes {
                    body(NATSPublish(subject: subject, headers: headers, payload: $0))
                }
            }
        }
    }

    private mutating func read(_ name: String, _ json: inout JSONReader) throws(JSONError) {
        switch name {
        case "seq": sequence = try json.unsigned() ?? 0
        case "subject": subject = try json.byteString()?.utf8 ?? []
        case "hdrs": headers = try json.base64()
        case "data": payload = try json.base64()
        case "time":
            guard let parsed = try json.text().flatMap(Timestamp.init(rfc3339:)) else {
                throw json.error("a time")
            }
            time = parsed
        case _: try json.skip()
        }
    }
}
