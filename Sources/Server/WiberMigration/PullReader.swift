import WiberBase
import WiberClient
import WiberConsumer
import WiberJSON
import WiberJetStream

/// Reads a stream in batches through an ephemeral consumer, which is much cheaper than gets.
///
/// The origin deletes the consumer a few seconds after its last use.
struct PullReader {
    private static let batch = (count: 2_000, bytes: 4 << 20)
    private static let patience = Duration.seconds(3)

    private let jetStream: JetStream
    private let pullSubject: String
    private var deliveredCount: UInt64 = 0

    /// Creates a consumer that starts at a sequence.
    init(_ stream: String, from start: UInt64, on jetStream: JetStream) async throws {
        let name = "JS_READ_\(UInt64.random(in: 0 ... .max))"
        var (config, request) = (JSONObject(), JSONObject())
        for (field, text) in [
            ("name", name), ("deliver_policy", "by_start_sequence"), ("ack_policy", "none"),
        ] {
            config.set(field, text)
        }
        for (field, number) in [
            ("opt_start_seq", start), ("inactive_threshold", 5_000_000_000), ("num_replicas", 1),
        ] {
            config.set(field, number)
        }
        config["mem_storage"] = Array("true".utf8)
        request.set("stream_name", stream)
        request["config"] = config.bytes
        _ = try await jetStream.request(
            Endpoint.consumerCreate.path(stream, name),
            Payload(request.bytes)
        )
        self.jetStream = jetStream
        pullSubject = try jetStream.subject(for: Endpoint.pull.path(stream, name))
    }

    /// Returns the next messages; none if the consumer has no more, or has stopped working.
    mutating func read() async throws -> [RemoteMessage] {
        let client = jetStream.client
        let buffer = Subscription.Buffer(
            messages: 2 * Self.batch.count,
            bytes: 4 * Self.batch.bytes
        )
        let deliveries = try await client.subscribe(client.makeInbox(), buffer: buffer)
        defer { deliveries.unsubscribe() }
        let pull =
            #"{"batch":\#(Self.batch.count),"max_bytes":\#(Self.batch.bytes),"no_wait":true}"#
        try await client.publish(
            pullSubject,
            Payload(Array(pull.utf8)),
            replyTo: deliveries.subject
        )
        var messages: [RemoteMessage] = []
        while messages.count < Self.batch.count,
            let message = try? await deliveries.next(within: Self.patience),
            let delivery = Self.delivery(in: message.replyTo),
            delivery.consumerSequence == deliveredCount + 1
        {
            deliveredCount += 1
            messages.append(
                RemoteMessage(
                    subject: Array(message.subject.utf8),
                    headers: message.headerBlock,
                    payload: message.payload.bytes,
                    sequence: delivery.sequence.rawValue,
                    time: delivery.time
                )
            )
        }
        return messages
    }

    private static func delivery(in subject: String?) -> Delivery? {
        guard var reply = subject else { return nil }
        return reply.withUTF8 {
            JetStreamSubject(UnsafeRawBufferPointer($0)).flatMap { AckSubject.parse($0.rest) }
        }
    }
}
