import WiberAppProtocol
import WiberBase
import WiberConsumer
import WiberFrontend
import WiberJSON
import WiberJetStream
import WiberReplica
import WiberShardContext

/// Pulls a consumer's next message as the content of a response, or several as a list in JSON.
final class PullCall {
    private static let standardWait = Instant.Span.seconds(10)
    private static let waitMax = Instant.Span.seconds(120)

    private let exchange: Exchange
    private let topic: [UInt8]
    private let consumer: [UInt8]
    private let subject: [UInt8]
    private let isSingle: Bool
    private let wait: Instant.Span?
    private var request = PullRequest()

    init(_ call: Call, _ exchange: Exchange) throws(Problem) {
        self.exchange = exchange
        topic = Array(call.arguments.first)
        consumer = Array(call.arguments.second)
        try Problem.check(name: topic, of: "topic")
        try Problem.check(name: consumer, of: "consumer")
        subject = Endpoint.pull.subject(bytes: [topic, consumer])
        isSingle = call.route == .next
        wait = try call.duration(.wait, atMost: Self.waitMax)
        request.batch = isSingle ? 1 : try call.number(.max, in: 1...1_000) ?? 10
        if let group = call[.group] { request.group = ByteString(bytes: group.prefix(64)) }
        request.pin = try call.number(.pin, in: 0...UInt64(Int64.max))
        request.lease = try call.lease()
        request.id = try call.name(.id, atMost: PullRequest.idLengthMax)
        exchange.client.nameWorker(try call.worker())
    }

    func start() throws(Problem) {
        guard !exchange.mayPublish(subject) || !hasSingleReply else {
            let text =
                "A pull needs several replies. Give the consumer's export `response: stream`."
            throw Problem(409, "conflict", text)
        }
        guard !exchange.needsNoTopic(subject) else { return try pull(from: nil) }
        exchange.withTopic(topic) { [self] slot throws(Problem) in
            guard let slot else { throw .noTopic(topic) }
            let (isQueue, queue) = exchange.context.groups.withSettings(slot) { topic in
                (topic.isJobQueue, topic.stream.queue)
            }
            guard isQueue || request.lease == nil && request.id.isEmpty else {
                throw .needsQueue(request.lease == nil ? "a pull's `id`" : "`lease`", topic)
            }
            try pull(from: queue)
        }
    }

    /// Whether the request would go through an import that drops all replies but the first one.
    private var hasSingleReply: Bool {
        let (context, account) = (exchange.context, exchange.client.account)
        return exchange.slot(named: topic) == nil
            && subject.withUnsafeBytes { context.frontend.routing.isSingleReply($0, in: account) }
    }

    /// `queue` is `nil` unless the topic is a queue of the client's own account.
    private func pull(from queue: JobQueue?) throws(Problem) {
        let standard = queue?.pollWait.map { Instant.Span(nanoseconds: $0) } ?? Self.standardWait
        let end = exchange.context.shard.now + (wait ?? standard)
        func poll<Item>(
            _ convert: @escaping (JetStreamReply, Receipt) -> Item,
            _ respond: @escaping ([Item]) -> Response
        ) throws(Problem) {
            let poll = LongPoll(
                request,
                from: (topic, consumer),
                exchange,
                convert: convert,
                completion: { [exchange] result in
                    exchange.attempt { () throws(Problem) in
                        exchange.respond(respond(try result.get()))
                    }
                }
            )
            try poll.start(until: end, isQueue: queue != nil)
        }
        guard !isSingle else { return try poll(Self.response) { $0.first ?? Response(204) } }
        try poll(json) { list in Response(200) { $0.array("messages", list) { $0.rawValue($1) } } }
    }

    private static func response(with message: JetStreamReply, _ receipt: Receipt) -> Response {
        var response = MessageFields.response(headers: message.headers, payload: message.payload)
        response.add(Header.httpReceipt.name, bytes: receipt.text.utf8)
        response.add(subject: message.subject)
        response.add(Header.httpSequence.name, number: receipt.delivery.sequence.rawValue)
        response.add(Header.httpDeliveries.name, number: receipt.delivery.count)
        // The queue states the attempt only if it differs from the number of deliveries.
        let lacksAttempt: Bool = message.headers.withUnsafeBytes { block in
            NATSHeaders.value(of: .jobID, in: block) != nil
                && NATSHeaders.value(of: .attempt, in: block) == nil
        }
        if lacksAttempt { response.add(Header.attempt.name, number: receipt.delivery.count) }
        var time: [UInt8] = []
        receipt.delivery.time.appendRFC3339(to: &time)
        response.add(Header.httpTime.name, bytes: time)
        return response
    }

    private func json(of message: JetStreamReply, _ receipt: Receipt) -> [UInt8] {
        var json = JSONWriter()
        json.object { json in
            json.field("receipt", receipt.text)
            json.field("sequence", receipt.delivery.sequence.rawValue)
            json.field("time", receipt.delivery.time)
            json.field("deliveries", receipt.delivery.count)
            if let id = message.value(of: .jobID) {
                json.field("job_id", ByteString(bytes: id))
                json.field("attempt", message.number(.attempt) ?? receipt.delivery.count)
                Self.writeWorkflow(of: message, into: &json)
            }
            Self.write(message, into: &json)
        }
        exchange.heldBytes += json.bytes.count
        exchange.context.shard.work.charge(bytes: 4 * json.bytes.count + 2_048)
        return json.bytes
    }

    private static func writeWorkflow(of job: JetStreamReply, into json: inout JSONWriter) {
        guard let name = job.value(of: .workflow), let step = job.number(.step) else { return }
        json.field("workflow", ByteString(bytes: name))
        json.field("step", step)
        if let state = job.value(of: .lowerSteps) {
            json.field("lower_steps", ByteString(bytes: state))
        }
    }

    private static func write(_ message: JetStreamReply, into json: inout JSONWriter) {
        let headers: [UInt8] = message.headers.withUnsafeBytes { block in
            let hidden: [Header] = Header.internalToQueues
            guard hidden.contains(where: { NATSHeaders.value(of: $0, in: block) != nil }) else {
                return message.headers
            }
            return NATSHeaders.rewritten(
                block,
                dropping: { $0.isHeader(among: hidden) },
                adding: []
            )
        }
        (message.subject + headers).withUnsafeBytes { parts in
            message.payload.withUnsafeBytes { payload in
                var body = MessageBody(payload: payload)
                body.subject = .init(rebasing: parts.prefix(message.subject.count))
                if !headers.isEmpty { body.headers = .init(rebasing: parts.suffix(headers.count)) }
                json.fields(of: body)
            }
        }
    }
}
