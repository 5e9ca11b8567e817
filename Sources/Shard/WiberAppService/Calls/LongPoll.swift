import WiberAppProtocol
import WiberBase
import WiberConsumer
import WiberFrontend
import WiberJetStream
import WiberReplica
import WiberShardContext

/// A pull that waits for a consumer's messages, and continues with a new leader.
///
/// Each message becomes an `Item` in a step of its own.
final class LongPoll<Item> {
    typealias Completion = (Result<[Item], Problem>) -> Void

    /// A shorter request could expire before the leader has read its first message.
    private static var waitMin: Instant.Span { .milliseconds(100) }
    private static var batchBytesMax: UInt64 { 4 << 20 }
    /// The interval at which the leader shows that it still holds the request.
    private static var heartbeat: Instant.Span { .seconds(1) }

    /// The silence after which the request is sent again.
    var replyTime = Exchange.replyTime

    private let exchange: Exchange
    private let topic: [UInt8]
    private let polled: PolledTopic
    private let consumer: [UInt8]
    private let subject: [UInt8]
    private let releaser: JobReleaser
    private let convert: (JetStreamReply, Receipt) -> Item
    private let completion: Completion
    private var request: PullRequest
    private var end = Instant.zero
    /// Whether the leader need not wait, because a queue answers with its ready jobs.
    private var isImmediate = false
    private var items: [Item] = []
    private var byteCount = 0

    /// Prepares a pull, whose `request` needs no fields for its time and its bytes.
    init(
        _ request: PullRequest,
        from names: (topic: [UInt8], consumer: [UInt8]),
        _ exchange: Exchange,
        convert: @escaping (JetStreamReply, Receipt) -> Item,
        completion: @escaping Completion
    ) {
        self.exchange = exchange
        self.convert = convert
        self.completion = completion
        self.request = request
        self.request.bytesMax = request.batch > 1 ? Self.batchBytesMax : 0
        // With an expiry, such a request waits only for its first message.
        self.request.isNoWait = request.batch > 1
        topic = names.topic
        polled = PolledTopic(names.topic, exchange)
        consumer = names.consumer
        subject = Endpoint.pull.subject(bytes: [topic, consumer])
        releaser = JobReleaser(exchange, keepsJobs: !request.id.isEmpty)
    }

    /// Pulls until there are messages, or until `end`.
    func start(until end: Instant, isQueue: Bool) throws(Problem) {
        self.end = end
        isImmediate = isQueue && end <= now
        exchange.releaser = releaser
        exchange.permissionsChanged = { [self] in
            guard !exchange.mayPublish(subject) else { return }
            exchange.abandonPull()
            if releaser.hasCollected { items = [] }
            releaser.releaseCollected()
            finish(or: Problem(.forbidden, "This user may no longer pull from the consumer."))
        }
        try send()
    }

    private var now: Instant { exchange.context.shard.now }

    private func send() throws(Problem) {
        if isImmediate {
            // A queue answers such a request with its ready jobs, however slow their commit is.
            request.isNoWait = true
        } else {
            let expiry = max(Self.waitMin, now < end ? end.since(now) : Self.waitMin)
            request.expiry = expiry.nanoseconds
            request.heartbeat = min(Self.heartbeat.nanoseconds, request.expiry / 2)
        }
        awaitLeader()
        try exchange.pull(subject, request.json) { [self] in receive($0) }
    }

    private func awaitLeader() {
        exchange.setDeadline(in: replyTime) { [self] in
            exchange.abandonPull()
            sendAgain()
        }
    }

    /// Asks the next leader, unless the client has messages or its time is over.
    private func sendAgain() {
        guard items.isEmpty, now < end else { return finish(or: Exchange.silence) }
        exchange.later(after: .milliseconds(100)) { [self] in
            if polled.isReplaced(exchange) {
                finish(or: noConsumer)
            } else {
                exchange.attempt(send)
            }
        }
    }

    private func add(_ reply: JetStreamReply) {
        guard let receipt = reply.ackSubject.flatMap({ Receipt(subject: $0) }) else { return }
        exchange.client.didWriteMessage(bytes: reply.payload.count)
        exchange.context.shard.work.charge(formatted: reply.headers.count)
        items.append(convert(reply, receipt))
        releaser.collect(reply, receipt)
        byteCount +=
            reply.subject.count + receipt.subject.count + reply.headers.count + reply.payload.count
        let isFull = request.bytesMax > 0 && byteCount >= request.bytesMax
        if items.count >= request.batch || isFull { finish(or: nil) } else { awaitLeader() }
    }

    private func receive(_ reply: JetStreamReply) {
        guard let status = reply.status else { return add(reply) }
        let text = status.text
        switch status.kind {
        case .control: awaitLeader()
        case .notFound, .timeout: finish(or: nil)
        case .leadershipChange:
            // The node may only suspect that the leader is gone.
            exchange.abandonPull()
            sendAgain()
        case .messageTooLarge, .bytesTooMany:
            guard items.isEmpty, request.bytesMax > 0 else { return finish(or: nil) }
            request.batch = 1
            request.bytesMax = 0
            exchange.attempt(send)
        case .tooManyWaiting:
            let cause =
                "The consumer has max_waiting pulls, or consumer_memory is full. Try again later."
                + " For a queue, raise the limit with `wiber queue edit NAME --max-waiting N`."
            finish(or: Problem(.overloaded, cause))
        case .serverShutdown:
            exchange.abandonPull()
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

    /// Completes with the messages so far, or with `problem` if there are none.
    private func finish(or problem: Problem?) {
        if items.isEmpty, let problem { return completion(.failure(problem)) }
        releaser.didRespond()
        completion(.success(items))
    }
}
