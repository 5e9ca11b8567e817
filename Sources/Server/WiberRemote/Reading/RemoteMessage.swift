import Foundation
package import WiberBase
import WiberClient
import WiberJSON

/// A stored message of another cluster, exactly as `STREAM.MSG.GET` returns it.
package struct RemoteMessage: Equatable, Sendable {
    package private(set) var sequence: UInt64 = 0
    package private(set) var time = Timestamp.zero
    package private(set) var subject: [UInt8] = []
    /// The header block; empty if there is none.
    package private(set) var headers: [UInt8] = []
    package private(set) var payload: [UInt8] = []

    /// The highest sequence and timestamp that a topic can import.
    static let numberMax = UInt64.max / 8

    /// Reads a response, and returns `nil` if it says that there is no such message.
    ///
    /// - Throws: `WiberError` for any other error, and for a message that no topic could have.
    init?(response: [UInt8]) throws {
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
            let error = WiberError(response: response, to: "STREAM.MSG.GET")
            guard error.code == .messageNotFound else { throw error }
            return nil
        }
        // A space or a line break in a subject would inject operations into clients' connections.
        guard sequence < Self.numberMax, time.rawValue < Self.numberMax, !subject.isEmpty,
            !subject.contains(where: " \t\r\n".utf8.contains)
        else { throw WiberError(.protocolViolation, "Message \(sequence) is malformed.") }
        guard subject.count <= UInt16.max, headers.count <= NATSHeaders.lengthMax else {
            throw WiberError(
                .tooLarge,
                "The subject or headers of message \(sequence) exceed 64 KiB."
            )
        }
    }

    /// The memory that the message takes, in bytes.
    var size: Int { 64 + subject.count + headers.count + payload.count }

    /// The TTL in nanoseconds that the header `Nats-TTL` gives, if any.
    package var timeToLive: UInt64? {
        let header = headers.withUnsafeBytes {
            NATSHeaders.value(of: "Nats-TTL", in: $0).flatMap(NATSTimeToLive.init)
        }
        guard case .nanoseconds(let length) = header else { return nil }
        return length
    }

    /// Lends the message in the form that a publish with the same headers would be stored in.
    func withStoredForm(_ body: (WiberBase.Message) -> Void) {
        (subject + headers + payload).withUnsafeBytes { bytes in
            let headersEnd = subject.count + headers.count
            var stored = MessageBody(payload: .init(rebasing: bytes[headersEnd...]))
            stored.subject = .init(rebasing: bytes[..<subject.count])
            if !headers.isEmpty {
                let block = UnsafeRawBufferPointer(rebasing: bytes[subject.count..<headersEnd])
                stored.headers = block
                stored.id = NATSHeaders.value(of: "Nats-Msg-Id", in: block)
                stored.eventTime = NATSHeaders.value(of: "Wiber-Event-Time", in: block).flatMap {
                    Timestamp(eventTime: String(decoding: $0, as: UTF8.self))
                }
                stored.timeToLive = timeToLive
            }
            let (number, length) = (Sequence(sequence), stored.encodedLength)
            body(.init(sequence: number, time: time, lamport: 0, length: length, body: stored))
        }
    }

    private mutating func read(_ name: String, _ json: inout JSONReader) throws(JSONError) {
        switch name {
        case "seq": sequence = try json.unsigned() ?? 0
        case "subject": subject = try json.byteString()?.utf8 ?? []
        case "hdrs": headers = try Self.base64(&json)
        case "data": payload = try Self.base64(&json)
        case "time":
            guard let parsed = try json.text().flatMap(Timestamp.init(rfc3339:)) else {
                throw json.error("a time")
            }
            time = parsed
        case _: try json.skip()
        }
    }

    private static func base64(_ json: inout JSONReader) throws(JSONError) -> [UInt8] {
        guard let bytes = Data(base64Encoded: Data(try json.byteString()?.utf8 ?? [])) else {
            throw json.error("base64")
        }
        return Array(bytes)
    }
}
