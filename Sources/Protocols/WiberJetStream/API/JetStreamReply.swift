public import WiberBase

/// A copy of a message with which the JetStream API has answered one of the node's own requests.
public struct JetStreamReply {
    /// The reply subject of the request, or the subject of a consumer's delivery.
    public let subject: [UInt8]
    /// The subject for the acknowledgement of a consumer's delivery.
    public let ackSubject: [UInt8]?
    /// The header block; empty if there is none.
    public let headers: [UInt8]
    /// The response, or the payload of a stored message.
    public let payload: [UInt8]
    /// The status; `nil` for a response or a stored message.
    public let status: Status?

    /// Copies a message.
    public init(_ message: NATSPublish) {
        subject = Array(message.subject)
        ackSubject = message.reply.map { Array($0) }
        headers = message.headers.map { Array($0) } ?? []
        payload = Array(message.payload)
        status = Status(message)
    }

    /// Wraps a response that has come without a message.
    package init(response: [UInt8]) {
        subject = []
        ackSubject = nil
        headers = []
        payload = response
        status = nil
    }

    /// The memory that the copy uses, in bytes.
    public var byteCount: Int { subject.count + headers.count + payload.count + 256 }

    /// Returns the value of a header, if it is present.
    package func value(of header: Header) -> [UInt8]? {
        headers.withUnsafeBytes { NATSHeaders.bytes(of: header, in: $0) }
    }

    /// Returns the value of a header, if it is a number.
    package func number(_ header: Header) -> UInt64? {
        value(of: header).flatMap { UInt64(String(decoding: $0, as: UTF8.self)) }
    }
}
