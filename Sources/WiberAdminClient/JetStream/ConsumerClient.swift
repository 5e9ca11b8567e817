import WiberBase
package import WiberConsumer
import WiberJetStream

/// A blocking client for the consumers of Wiber, or of any NATS server with JetStream.
///
/// Every operation throws ``ClientError``.
package final class ConsumerClient {
    /// A message that a consumer has delivered.
    package struct Delivered: Sendable {
        /// The message, as the topic stores it.
        package let message: StoredMessage
        /// The numbers of this delivery.
        package let delivery: Delivery
        fileprivate let ackSubject: String
    }

    /// An answer to a delivery, as its payload.
    package enum Answer: String, Sendable {
        case ack = "+ACK"
        case nak = "-NAK"
        case term = "+TERM"
    }

    private static let prefix = "$JS.API."
    private static let replyWait = Duration.seconds(Connection.replyWait)
    /// A long wait consists of several pulls, so that a lost one does not cost all of the time.
    private static let pullNanosecondsMax: UInt64 = 5_000_000_000
    /// Up to this many topics are all asked, because their counts can miss a very new consumer.
    private static let topicsAskedMax = 64

    private let server: NATSCommandClient
    /// Whether the server may be Wiber; nats-server refuses a request for explanations.
    private var explains = true

    /// Connects to the first of the servers that answers.
    package init(servers: String) throws {
        server = try NATSCommandClient(servers: servers, name: "wiber consumer")
    }

    // MARK: Managing

    /// Sends a request, and returns its successful response.
    @discardableResult
    package func send(_ request: ConsumerRequest) throws -> EncodedObject {
        try checked(try call(request.subject, request.payload), request)
    }

    /// Returns one consumer.
    package func info(topic: String, consumer: String) throws -> ConsumerReport {
        try ConsumerReport(
            try explained { .info(topic: topic, consumer: consumer, explains: $0) }.bytes
        )
    }

    /// Returns all consumers of a topic, in the order of their names.
    package func list(topic: String) throws -> [ConsumerReport] {
        try Self.pages(of: "consumers") { offset in
            try explained { .list(topic: topic, offset: offset, explains: $0) }
        }.map(ConsumerReport.init)
    }

    /// Returns the topics that may have consumers, in the order of their names.
    package func topicsWithConsumers() throws -> [(name: String, hasLeader: Bool)] {
        let streams = try Self.pages(of: "streams") { offset in
            let payload = Array(#"{"offset":\#(offset)}"#.utf8)
            let page = try call(Endpoint.streamList.row.prefix, payload)
            guard let error = APIError(response: page.bytes) else { return page }
            throw ClientError.unavailable(
                "Cannot list the topics: \(error.text). Check the nodes with"
                    + " `wiber cluster status`."
            )
        }
        return streams.compactMap(EncodedObject.init).compactMap { stream in
            // A single nats-server lists no cluster.
            let hasLeader = stream.object("cluster").map { $0.text("leader") != nil } ?? true
            let isCheap = hasLeader && streams.count <= Self.topicsAskedMax
            guard isCheap || stream.object("state")?.number("consumer_count") != 0 else {
                return nil
            }
            return stream.object("config")?.text("name").map { ($0, hasLeader) }
        }
    }

    // MARK: Consuming

    /// Waits up to `limit` for the next message of a pull consumer, also across a failover.
    package func next(of consumer: ConsumerReport, within limit: Duration) throws -> Delivered? {
        let settings = consumer.info.configuration
        let subject = ConsumerRequest(.pull, topic: consumer.topic, consumer: settings.name).subject
        let allowed = settings.pull.expiryMax == 0 ? .max : settings.pull.expiryMax
        let expiryMax = Duration.nanoseconds(min(allowed, Self.pullNanosecondsMax))
        let end = ContinuousClock.now + limit
        repeat {
            let expiry = min(max(end - .now, .milliseconds(1)), expiryMax)
            var pull = PullRequest()
            pull.group = settings.priority.groups.first ?? ""
            pull.expiry = UInt64(expiry / .nanoseconds(1))
            let reply = try server.firstReply(
                Self.prefix + subject,
                pull.json,
                isPull: true,
                within: expiry + .seconds(3)
            )
            guard let reply else { continue }
            guard let status = reply.status else { return try Self.delivered(reply) }
            if status == 408 || reply.statusText == "Leadership Change" { continue }
            throw ClientError.refused(
                status == 503 || reply.statusText == "Consumer Deleted"
                    ? "Consumer \(settings.name) of topic \(consumer.topic) no longer exists."
                    : "The server ended the pull request: \(reply.statusText) (status \(status))."
            )
        } while ContinuousClock.now < end
        return nil
    }

    /// Answers a delivery, and returns once the server has confirmed that the answer is durable.
    package func send(_ answer: Answer, for delivered: Delivered) throws {
        let payload = Array(answer.rawValue.utf8)
        let reply = try server.firstReply(delivered.ackSubject, payload, within: Self.replyWait)
        guard let reply, reply.status == nil else {
            throw ClientError.unavailable(
                "The server did not confirm the answer to message \(delivered.message.sequence)."
                    + " The message may be delivered again."
            )
        }
    }

    private static func delivered(_ message: NATSMessage) throws -> Delivered {
        guard let subject = message.reply, let delivery = Self.delivery(subject) else {
            throw ClientError.unexpected(message.reply ?? message.subject)
        }
        let stored = StoredMessage(message, delivery)
        return Delivered(message: stored, delivery: delivery, ackSubject: subject)
    }

    static func delivery(_ ackSubject: String) -> Delivery? {
        Array(ackSubject.utf8).withUnsafeBytes { bytes in
            JetStreamSubject(bytes).flatMap { AckSubject.parse($0.rest) }
        }
    }

    // MARK: Requests

    private static func pages(
        of field: String,
        _ page: (_ offset: Int) throws -> EncodedObject
    ) throws -> [[UInt8]] {
        var elements: [[UInt8]] = []
        while true {
            let reply = try page(elements.count)
            let found = reply.elements(field)
            elements += found
            if found.isEmpty || elements.count >= reply.number("total") ?? 0 { return elements }
        }
    }

    private func explained(_ request: (_ explains: Bool) -> ConsumerRequest) throws -> EncodedObject
    {
        let first = request(explains)
        let reply = try call(first.subject, first.payload)
        guard explains, APIError(response: reply.bytes)?.status == 400 else {
            return try checked(reply, first)
        }
        explains = false
        return try send(request(false))
    }

    private func checked(_ reply: EncodedObject, _ request: ConsumerRequest) throws -> EncodedObject
    {
        guard let error = APIError(response: reply.bytes) else { return reply }
        let text = request.describe(error) { topic in
            topic.map { "List its consumers with `wiber consumer ls \($0)`." }
                ?? "List the topics with `wiber topic ls`."
        }
        switch error.code {
        case APIError.streamNotFound.code: throw ClientError.refused("ERR NO_TOPIC \(text)")
        case APIError.consumerNotFound.code: throw ClientError.refused("ERR NO_CONSUMER \(text)")
        case APIError.unavailable.code: throw ClientError.unavailable(text)
        default: throw ClientError.refused(text)
        }
    }

    private func call(_ subject: String, _ payload: [UInt8]) throws -> EncodedObject {
        let reply = try server.firstReply(Self.prefix + subject, payload, within: Self.replyWait)
        guard let reply else {
            throw ClientError.timeout(address: server.address, seconds: Connection.replyWait)
        }
        guard reply.status != 503 else {
            throw ClientError.refused(
                "JetStream is turned off on the server at \(server.address). Set"
                    + " `jetstream.enabled` to true in its configuration."
            )
        }
        guard let object = EncodedObject(reply.payload) else {
            throw ClientError.unexpected(String(decoding: reply.payload, as: UTF8.self))
        }
        return object
    }
}
