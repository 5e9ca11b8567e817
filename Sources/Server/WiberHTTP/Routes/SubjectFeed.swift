import Hummingbird
import NIOCore
import WiberAdminClient
import WiberClient
import WiberJSON

/// Writes the messages of a core NATS subscription as lines of JSON, at a bounded rate.
///
/// Each batch ends with the number of dropped messages. An idle feed repeats that line every
/// second, which also reveals a closed connection.
struct SubjectFeed: Sendable {
    static let endOfAccess =
        "The subscription has ended, because your login or your access has changed."
    /// The bytes of a payload that are sent.
    private static let payloadMax = 64 << 10
    private static let buffer = Subscription.Buffer(messages: 1_000, bytes: 4 << 20, overflow: .log)
    private static let batchMax = (messages: 200, bytes: 512 << 10)
    private static let pause = Duration.milliseconds(100)

    let subject: String
    let duration: Duration
    /// Whether the user may still read.
    let isAllowed: @Sendable () -> Bool

    func run(_ client: WiberClient, to writer: inout any ResponseBodyWriter) async throws {
        let subscription = try await client.subscribe(subject, buffer: Self.buffer)
        let end = ContinuousClock.now + duration
        // The first batch is sent at once, and tells the client that the subscription exists.
        var wait = Duration.zero
        while true {
            var lines = ByteBuffer()
            for _ in 0..<Self.batchMax.messages where lines.readableBytes < Self.batchMax.bytes {
                guard let message = try await subscription.next(within: wait) else { break }
                Self.addLine(to: &lines) { Self.write(message, into: &$0) }
                wait = .zero
            }
            guard isAllowed() else { throw ClientError.refused(Self.endOfAccess) }
            Self.addLine(to: &lines) { $0.field("dropped", UInt64(subscription.droppedMessages)) }
            try await writer.write(lines)
            guard ContinuousClock.now < end else { return }
            try await Task.sleep(for: Self.pause)
            wait = .seconds(1)
        }
    }

    /// Writes the fields of a message, with the start of its payload.
    static func write(_ message: Message, into json: inout JSONWriter) {
        json.field("subject", message.subject)
        if let subject = message.replyTo { json.field("reply_to", subject) }
        if let status = message.status { json.field("status", UInt64(clamping: status)) }
        let headers = Dictionary(grouping: message.headers, by: \.name)
        if !headers.isEmpty {
            json.object("headers") { json in
                for (name, fields) in headers.sorted(by: { $0.key < $1.key }) {
                    json.key(name)
                    json.array(fields) { $0.string($1.value) }
                }
            }
        }
        let bytes = message.payload.bytes
        json.field("size", UInt64(bytes.count))
        // A cut inside a character would turn text into binary data.
        var end = min(bytes.count, payloadMax)
        while end < bytes.count, end > payloadMax - 3, bytes[end] & 0xC0 == 0x80 { end -= 1 }
        if let text = String(validating: bytes[..<end], as: UTF8.self) {
            json.field("data", text)
        } else {
            bytes[..<end].withUnsafeBytes { json.field("data_base64", base64: $0) }
        }
    }

    private static func addLine(to lines: inout ByteBuffer, _ fields: (inout JSONWriter) -> Void) {
        var json = JSONWriter()
        json.object(fields)
        lines.writeBytes(json.bytes + [UInt8(ascii: "\n")])
    }
}
