public import WiberBase
import WiberJSON

/// Writes the reply to HISTORY, message by message.
public struct HistoryWriter: Sendable {
    private let topic: ByteString
    private let subject: ByteString
    private let from: Sequence
    private let limit: UInt64
    private var messages = JSONWriter()
    /// The number of messages added.
    public private(set) var count: UInt64 = 0

    /// Creates an empty reply.
    ///
    /// `subject` is used for messages that were stored without one, and defaults to the topic's
    /// name.
    public init(topic: ByteString, subject: ByteString? = nil, from: Sequence, limit: UInt64) {
        self.topic = topic
        self.subject = subject ?? topic
        self.from = from
        self.limit = limit
    }

    /// The size of the JSON of the messages added, in bytes.
    public var byteCount: Int { messages.bytes.count }

    /// Adds a message.
    public mutating func add(_ message: Message) {
        count += 1
        messages.object(message, subject: subject)
    }

    /// Appends the complete reply line.
    public func finish(into bytes: inout [UInt8]) {
        var json = JSONWriter()
        json.string(topic)
        bytes.appendLiteral("OK {\"topic\":")
        bytes += json.bytes
        bytes.appendLiteral(",\"from\":")
        bytes.appendDecimal(from.rawValue)
        bytes.appendLiteral(",\"limit\":")
        bytes.appendDecimal(limit)
        bytes.appendLiteral(",\"count\":")
        bytes.appendDecimal(count)
        bytes.appendLiteral(",\"messages\":[")
        bytes.reserveCapacity(bytes.count + messages.bytes.count + 4)
        bytes += messages.bytes
        bytes.appendLiteral("]}\r\n")
    }
}
