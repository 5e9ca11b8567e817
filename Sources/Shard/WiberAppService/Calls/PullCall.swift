import WiberAppProtocol
import WiberBase
import WiberConsumer
import WiberFrontend
import WiberJSON
import WiberJetStream
import WiberReplica
import WiberShardContext

/// A long poll for a consumer's messages, which continues with a new leader.
final class PullCall {
    private static let standardWait = Instant.Span.seconds(10)
    /// A shorter request could expire before the leader has read its first message.
    private static let waitMin = Instant.Span.milliseconds(100)
    private static let waitMax = Instant.Span.seconds(120)
    private static let batchBytesMax: UInt64 = 4 << 20
    /// The interval at which the leader shows that it still holds the request.
    private static let heartbeat = Instant.Span.seconds(1)

    private let exchange: Exchange
    private let topic: [UInt8]
    private let consumer: [UInt8]
    private let subject: [UInt8]
    /// Whether the response is one message, and not a list in JSON.
    private let isSingle: Bool
    private let end: Instant
    /// Whether the client asks only for the messages that are ready.
    private let isImmediate: Bool
    private let releaser: JobReleaser
    /// Whether the topic is a queue of the client's own account.
    private var isQueue = false
    private var request = PullRequest()
    /// The messages so far in JSON, each of which was written in a step of its own.
    private var deliveries: [[UInt8]] = []
    private var byteCount = 0

    init(_ call: Call, _ exchange: Exchange) throws(Problem) {
        (self.exchange, topic, consumer) = (exchange, call.arguments[0], call.arguments[1])
        try Problem.check(name: topic, of: "topic")
        try Problem.check(name: consumer, of: "consumer")
        subject = Endpoint.pull.subject(bytes: [topic, consumer])
        isSingle = call.route == .next
        let wait = try call.duration(.wait, atMost: Self.waitMax) ?? Self.standardWait
        end = exchange.context.shard.now + wait
        isImmediate = wait.nanoseconds == 0
        request.batch = isSingle ? 1 : try call.number(.max, in: 1...1_000) ?? 10
        request.bytesMax = request.batch > 1 ? Self.batchBytesMax : 0
        // With an expiry, such a request waits only for its first message.
        request.isNoWait = request.batch > 1
        request.group = ByteString(bytes: (call[.group] ?? []).prefix(64))
        request.pin = try call.number(.pin, in: 0...UInt64(Int64.max))
        request.lease = try call.lease()
        request.id = try call.name(.id, atMost: PullRequest.idLengthMax)
        exchange.client.nameWorker(try call.worker())
        releaser = JobReleaser(exchange, keepsJobs: !request.id.isEmpty)
    }

    func start() throws(Problem) {
        exchange.releaser = releaser
        exchange.permissionsChanged = { [self] in
            guard !exchange.mayPublish(subject) else { return }
            exchange.abandonRequest()
            releaser.keepsJobs = false
            if releaser.hasCollected { deliveries = [] }
            releaser.releaseCollected()
            finish(or: Problem(.forbidden, "This user may no longer pull from the consumer."))
        }
        guard !exchange.mayPublish(subject) || !hasSingleReply else {
            let text =
                "A pull needs several replies. Give the consumer's export `response: stream`."
            throw Problem(409, "conflict", text)
        }
        guard !exchange.needsNoTopic(subject) else { return try send() }
        exchange.withTopic(topic) { [self] slot throws(Problem) in
            guard let slot else { throw .noTopic(topic) }
            isQueue = exchange.context.groups[slot].configuration.isJobQueue
            guard isQueue || request.lease == nil && request.id.isEmpty else {
                throw .needsQueue(request.lease == nil ? "a pull's `id`" : "`lease`", topic)
            }
            try send()
        }
    }

    /// Whether the request would go through an import that drops all replies but the first one.
    private var hasSingleReply: Bool {
        let (context, account) = (exchange.context, exchange.client.account)
        return context.groups.slot(named: topic, in: account) == nil
            && subject.withUnsafeBytes { context.frontend.routing.isSingleReply($0, in: account) }
    }

    private var now: Instant { exchange.context.shard.now }

    private func send() throws(Problem) {
        if isQueue, isImmediate {
            // A queue answers such a request with its ready jobs, however slow their commit is.
            request.isNoWait = true
        } else {
            let expiry = max(Self.waitMin, now < end ? end.since(now) : Self.waitMin)
            request.expiry = expiry.nanoseconds
            request.heartbeat = min(Self.heartbeat.nanoseconds, request.expiry / 2)
        }
        awaitLeader()
        try exchange.ask(subject, request.json) { [self] in receive($0) }
    }

    private func awaitLeader() {
        exchange.setDeadline(in: Exchange.replyTime) { [self] in
            exchange.abandonRequest()
            sendAgain()
        }
    }

    /// Asks the next leader, unless the client has messages or its time is over.
    private func sendAgain() {
        guard deliveries.isEmpty, now < end else { return finish(or: Exchange.silence) }
        exchange.later(after: .milliseconds(100)) { [self] in exchange.attempt(send) }
    }

    private func receive(_ reply: JetStreamReply) {
        guard let status = reply.status else {
            guard let receipt = reply.ackSubject.flatMap({ Receipt(subject: $0) }) else { return }
            exchange.client.didWriteMessage(bytes: reply.payload.count)
            exchange.context.shard.work.charge(formatted: reply.headers.count)
            if isSingle { return respond(with: reply, receipt) }
            add(reply, receipt)
            byteCount +=
                reply.subject.count + receipt.subject.count + reply.headers.count
                + reply.payload.count
            let isFull = request.bytesMax > 0 && byteCount >= request.bytesMax
            return deliveries.count >= request.batch || isFull ? finish(or: nil) : awaitLeader()
        }
        let text = status.text
        switch status.kind {
        case .control: awaitLeader()
        case .notFound, .timeout: finish(or: nil)
        case .leadershipChange:
            // The node may only suspect that the leader is gone.
            exchange.abandonRequest()
            sendAgain()
        case .messageTooLarge, .bytesTooMany:
            guard deliveries.isEmpty, request.bytesMax > 0 else { return finish(or: nil) }
            (request.batch, request.bytesMax) = (1, 0)
            exchange.attempt(send)
        case .tooManyWaiting:
            let cause =
                "The consumer has max_waiting pulls, or consumer_memory is full. Try again later."
                + " For a queue, raise the limit with `wiber queue edit NAME --max-waiting N`."
            finish(or: Problem(.overloaded, cause))
        case .serverShutdown:
            exchange.abandonRequest()
            finish(or: .unavailable("The node is shutting down. Use another node."))
        case .pullOverLimit:
            finish(or: .malformed("The consumer refuses the pull: \(text). Lower `wait` or `max`."))
        case .consumerDeleted, .unavailable: finish(or: noConsumer)
        case .badRequest: finish(or: .malformed("The consumer refuses the pull: \(text)."))
        case .forbidden: finish(or: Problem(.forbidden, "\(text)."))
        case .endOfBatch, .fenced, .staleDelivery, .other:
            finish(or: Problem(409, "conflict", "The consumer refuses the pull: \(text)."))
        }
    }

    private var noConsumer: Problem {
        let text = "Topic \(topic[...].shown) has no consumer \(consumer[...].shown). Create it."
        return exchange.inertRefusal(ofConsumersIn: topic) ?? Problem(404, "no_consumer", text)
    }

    /// Answers with the messages so far, or with `problem` if there are none.
    private func finish(or problem: Problem?) {
        if deliveries.isEmpty, let problem { return exchange.fail(problem) }
        if isSingle { return exchange.respond(Response(204)) }
        releaser.didRespond()
        exchange.respond(Response(200) { $0.array("messages", deliveries) { $0.rawValue($1) } })
    }

    private func respond(with message: JetStreamReply, _ receipt: Receipt) {
        var response = MessageFields.response(headers: message.headers, payload: message.payload)
        response.add(Header.httpReceipt, receipt.text.utf8)
        response.add(
            Header.httpSubject,
            Escaping.percent.encode(message.subject) { $0 > 0x20 && $0 < 0x7f }
        )
        response.add(Header.httpSequence, "\(receipt.delivery.sequence.rawValue)".utf8)
        response.add(Header.httpDeliveries, "\(receipt.delivery.count)".utf8)
        // The queue states the attempt only if it differs from the number of deliveries.
        if message.value(of: .jobID) != nil, message.value(of: .attempt) == nil {
            response.add(Header.attempt, "\(receipt.delivery.count)".utf8)
        }
        var time: [UInt8] = []
        receipt.delivery.time.appendRFC3339(to: &time)
        response.add(Header.httpTime, time)
        exchange.respond(response)
    }

    private func add(_ message: JetStreamReply, _ receipt: Receipt) {
        var json = JSONWriter()
        json.object { json in
            json.field("receipt", receipt.text)
            json.field("sequence", receipt.delivery.sequence.rawValue)
            json.field("time", receipt.delivery.time)
            json.field("deliveries", receipt.delivery.count)
            if let id = message.value(of: .jobID) {
                json.field("job_id", ByteString(bytes: id))
                json.field("attempt", message.number(.attempt) ?? receipt.delivery.count)
            }
            Self.write(message, into: &json)
        }
        deliveries.append(json.bytes)
        releaser.collect(message, receipt)
        exchange.heldBytes += json.bytes.count
        exchange.context.shard.work.charge(bytes: 4 * json.bytes.count + 2_048)
    }

    private static func write(_ message: JetStreamReply, into json: inout JSONWriter) {
        (message.subject + message.headers).withUnsafeBytes { parts in
            message.payload.withUnsafeBytes { payload in
                var body = MessageBody(payload: payload)
                body.subject = .init(rebasing: parts.prefix(message.subject.count))
                if !message.headers.isEmpty {
                    body.headers = .init(rebasing: parts.suffix(message.headers.count))
                }
                json.fields(of: body)
            }
        }
    }
}
