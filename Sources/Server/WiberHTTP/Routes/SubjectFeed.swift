import Hummingbird
import NIOCore
import WiberClient
import WiberManagementAPI
import WiberOperations

/// Writes the messages of a core NATS subscription as lines of JSON, at a bounded rate.
///
/// Each batch ends with the number of dropped messages. An idle feed repeats that line every
/// second, which also reveals a closed connection.
struct SubjectFeed: Sendable {
    /// The bytes of a payload that are sent.
    private static let payloadMax = 64 << 10
    private static let buffer = Subscription.Buffer(messages: 1_000, bytes: 4 << 20, overflow: .log)
    private static let batchMax = (messages: 200, bytes: 512 << 10)
    private static let pause = Duration.milliseconds(100)

    private struct BatchEnd: Document { let dropped: Int }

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
                lines.writeBytes(Self.line(Self.report(message)))
                wait = .zero
            }
            guard isAllowed() else { throw SubjectRoutes.endOfAccess }
            lines.writeBytes(Self.line(BatchEnd(dropped: subscription.droppedMessages)))
            try await writer.write(lines)
            guard ContinuousClock.now < end else { return }
            try await Task.sleep(for: Self.pause)
            wait = .seconds(1)
        }
    }

    /// Describes a message, with the start of its payload.
    static func report(_ message: Message) -> LiveMessage {
        let bytes = message.payload.bytes
        var report = LiveMessage()
        report.subject = message.subject
        report.replyTo = message.replyTo
        report.status = message.status
        report.headers = message.headers.grouped
        report.size = bytes.count
        // A cut inside a character would turn text into binary data.
        var end = min(bytes.count, payloadMax)
        while end < bytes.count, end > payloadMax - 3, bytes[end] & 0xC0 == 0x80 { end -= 1 }
        (report.data, report.dataBase64) = Array(bytes[..<end]).textOrBase64
        return report
    }

    static func line(_ document: some Document) -> [UInt8] { document.json + [UInt8(ascii: "\n")] }
}
