import WiberNATSProtocol

/// A message that a subscription or a request has received.
public struct Message: Sendable, Equatable {
    /// The subject that the message was published to.
    public let subject: String
    /// The subject for an answer, if the message is a request.
    public let replyTo: String?
    /// The body.
    public let payload: Payload
    /// The encoded headers, whose size in memory is the size that a buffer counts.
    package let headerBlock: [UInt8]

    /// Creates a message, for example to test the code that handles it.
    ///
    /// - Throws: ``WiberError/Code/invalidArgument`` if a header is invalid.
    public init(
        subject: String,
        payload: Payload = Payload(),
        headers: Headers = Headers(),
        replyTo: String? = nil
    ) throws {
        self.subject = subject
        self.replyTo = replyTo
        self.payload = payload
        headerBlock = headers.isEmpty ? [] : try headers.block()
    }

    init(subject: String, payload: Payload, headerBlock: [UInt8]) {
        self.subject = subject
        replyTo = nil
        self.payload = payload
        self.headerBlock = headerBlock
    }

    init(_ delivery: NATSDelivery) {
        subject = String(decoding: delivery.subject, as: UTF8.self)
        replyTo = delivery.reply.map { String(decoding: $0, as: UTF8.self) }
        payload = Payload([UInt8](delivery.payload))
        headerBlock = delivery.headers.map { [UInt8]($0) } ?? []
    }

    /// The headers, which are parsed on each access.
    public var headers: Headers { Headers(block: headerBlock) }

    /// The code of a status message from the server, such as 503; `nil` for other messages.
    public var status: Int? {
        guard headerBlock.count >= 12, headerBlock[8] == UInt8(ascii: " ") else { return nil }
        return Int(String(decoding: headerBlock[9..<12], as: UTF8.self))
    }

    /// The text after the status code, such as `Consumer Deleted`.
    var statusText: String {
        let text = headerBlock.dropFirst(12).prefix(200).drop { $0 == 32 }.prefix { $0 != 13 }
        return String(decoding: text, as: UTF8.self)
    }

    var size: Int {
        subject.utf8.count + (replyTo?.utf8.count ?? 0) + headerBlock.count + payload.bytes.count
    }
}
