import WiberAppProtocol
import WiberBase
import WiberConsumer
import WiberFrontend
import WiberJSON
import WiberJetStream
import WiberJetStreamService
import WiberReplica
import WiberShardContext
import WiberSubject

/// The name of one delivery, with which a client finishes it on any node.
///
/// It is the delivery's ack subject without `$JS.ACK.`, and needs no escapes in a URL. It grants
/// nothing: the user must have the permission for that subject, in the same account.
struct Receipt {
    let subject: [UInt8]
    let topic: [UInt8]
    let delivery: Delivery

    /// Returns `nil` unless `subject` is the ack subject of a delivery.
    init?(subject: [UInt8]) {
        let parsed: ([UInt8], Delivery)? = subject.withUnsafeBytes { bytes in
            guard bytes.count <= NATSPublish.subjectMax, Subject.isLiteral(bytes),
                let parts = JetStreamSubject(bytes), parts.endpoint == .acknowledge,
                let delivery = AckSubject.parse(parts.rest)
            else { return nil }
            return (Array(parts.stream), delivery)
        }
        guard let parsed else { return nil }
        (self.subject, topic, delivery) = (subject, parsed.0, parsed.1)
    }

    init?(text: some Collection<UInt8>) {
        guard let rest = Escaping.tilde.unescaped(ArraySlice(text)) else { return nil }
        var subject: [UInt8] = []
        subject.reserveCapacity(AckSubject.start.count + rest.count)
        subject += AckSubject.start
        subject += rest
        self.init(subject: subject)
    }

    private init(subject: [UInt8], topic: [UInt8], delivery: Delivery) {
        (self.subject, self.topic, self.delivery) = (subject, topic, delivery)
    }

    var text: ByteString {
        let rest = subject.dropFirst(AckSubject.start.count)
        return ByteString(
            bytes: Escaping.tilde.encode(rest) { $0.isInPlainName || $0 == UInt8(ascii: ".") }
        )
    }

    /// Returns the receipt without the counts that differ when a pull is repeated.
    func withoutCounts() -> Receipt {
        var plain = delivery
        plain.consumerSequence = 0
        plain.pending = 0
        let name = ByteString(bytes: topic)
        var subject = AckSubject.prefix(stream: name, consumer: JobQueue.consumerName)
        AckSubject.append(plain, to: &subject)
        return Receipt(subject: subject, topic: topic, delivery: plain)
    }
}

/// Passes on a worker's answer to a delivery, and reports its outcome once that is committed.
final class ReceiptCall {
    private static let delayMax = Instant.Span.seconds(365 * 86_400)

    private let exchange: Exchange
    private let receipt: Receipt
    private let answer: JobAnswer

    init(_ call: Call, _ body: UnsafeRawBufferPointer, _ exchange: Exchange) throws(Problem) {
        guard let receipt = Receipt(text: call.arguments.first) else {
            throw .malformed("Invalid receipt. Use the one that came with the message.")
        }
        self.exchange = exchange
        self.receipt = receipt
        let delay = try call.duration(.delay, atMost: Self.delayMax)?.nanoseconds
        if call.route == .ack {
            answer = .done(result: try Self.result(of: call, body))
        } else if call.route == .extend {
            let progress = try Self.value(in: body, "progress", JobAnswer.progressBytesMax)
            answer = .extend(lease: try call.lease(), progress: progress)
            exchange.client.nameWorker(try call.worker())
        } else if call.route == .retry {
            answer = .failed(delay: delay, error: try Self.error(of: call, body))
        } else if call.route == .release {
            answer = .release(delay: delay ?? 0, error: try Self.error(of: call, body))
        } else {
            answer = .terminate(error: try Self.error(of: call, body))
        }
        exchange.context.shard.work.charge(bytes: 8 * min(body.count, JobOutput.lengthMax))
    }

    func start() throws(Problem) {
        guard !exchange.needsNoTopic(receipt.subject) else { return try send() }
        exchange.withTopic(receipt.topic) { [self] slot throws(Problem) in
            guard let slot else { throw .noTopic(receipt.topic) }
            if let problem = exchange.inertRefusal(ofConsumersIn: receipt.topic) { throw problem }
            if let queueFeature, !exchange.context.groups[slot].configuration.isJobQueue {
                throw .needsQueue(queueFeature, receipt.topic)
            }
            try send()
        }
    }

    /// The part of the answer that only a queue supports, if it has one.
    private var queueFeature: String? {
        switch answer {
        case .done(result: _?): "a result"
        case .release: "`release`"
        case .extend(lease: _?, _): "`lease`"
        case .extend(_, progress: _?): "a progress report"
        case .done, .extend, .failed, .terminate: nil
        }
    }

    private func send() throws(Problem) {
        var request: NodeRequest = exchange.request(receipt.subject, answer.payload)
        // A second copy would make the client believe that its receipt was stale.
        request.repetition = .never
        exchange.send(request) { [self] outcome throws(Problem) in
            guard case .reply(let reply) = outcome else {
                let text = "The topic's leader has not confirmed the request. Send it again."
                throw Problem(.unknown, text)
            }
            try respond(to: reply)
        }
    }

    private func respond(to reply: JetStreamReply) throws(Problem) {
        switch try outcome(in: reply) {
        case .applied: exchange.respond(Response(204))
        case .stale:
            let text =
                "The receipt no longer counts: its time has ended, or the message is finished or"
                + " delivered again. Stop working on it."
            throw Problem(410, "stale_receipt", text)
        case .canceled:
            let text = "The job is canceled, and gets no further attempt. Stop working on it."
            throw Problem(410, "job_canceled", text)
        }
    }

    private func outcome(in reply: JetStreamReply) throws(Problem) -> AnswerOutcome {
        switch reply.status?.kind {
        case nil: break
        case .staleDelivery: return .stale
        case .unavailable:
            throw Problem(404, "no_consumer", "The receipt's consumer does not exist.")
        case .forbidden: throw Problem(.forbidden, "\(reply.status?.text ?? "").")
        case _: throw Exchange.silence
        }
        // Behind an import, only the empty reply shows that the topic is not a queue.
        if reply.payload.isEmpty, let queueFeature {
            guard case .release = answer else { throw .needsQueue(queueFeature, receipt.topic) }
            let text = "The topic is not a job queue, so the release has counted as a retry."
            throw Problem(409, "conflict", text)
        }
        do {
            return try AnswerOutcome(payload: reply.payload)
        } catch {
            throw error.status == 400 ? .malformed(error.text) : Problem(.unknown, error.text)
        }
    }

    private static func result(
        of call: Call,
        _ body: UnsafeRawBufferPointer
    ) throws(Problem) -> JobOutput? {
        guard let kind = call[.result] else {
            return try value(in: body, "result", JobOutput.lengthMax).map(JobOutput.json)
        }
        if kind.elementsEqual("dropped".utf8), body.isEmpty { return .dropped }
        guard kind.elementsEqual("bytes".utf8) else {
            throw .malformed("Invalid `result`: use `bytes`, or `dropped` without a body.")
        }
        guard body.count <= JobOutput.lengthMax else {
            throw tooLong("result", JobOutput.lengthMax)
        }
        return .bytes(Array(body))
    }

    private static func tooLong(_ name: String, _ limit: Int) -> Problem {
        let text = "The \(name) exceeds \(limit) bytes. Store it elsewhere, and send a link."
        return Problem(.tooLong, text)
    }

    /// Returns the JSON value in a body; `nil` if the body is empty.
    private static func value(
        in body: UnsafeRawBufferPointer,
        _ name: String,
        _ limit: Int
    ) throws(Problem) -> [UInt8]? {
        guard !body.isEmpty else { return nil }
        guard body.count <= limit else { throw tooLong(name, limit) }
        var json = JSONReader(body)
        do {
            let value = try json.rawValue()
            try json.end()
            if UTF8Check.isValid(value) { return Array(value) }
        } catch {
            throw .malformed("The body must be the job's \(name) as one JSON value: \(error).")
        }
        throw .malformed("The body must be the job's \(name) as JSON in UTF-8.")
    }

    private static func error(
        of call: Call,
        _ body: UnsafeRawBufferPointer
    ) throws(Problem) -> String {
        guard let reason = call[.reason] else { return JobAnswer.shortened(error: Array(body)) }
        guard body.isEmpty else {
            throw .malformed("Give the error either as `reason` or as the body, not both.")
        }
        return JobAnswer.shortened(error: Array(reason))
    }
}

extension Call {
    /// Reads the parameter `lease`, in nanoseconds.
    func lease() throws(Problem) -> UInt64? {
        try duration(.lease, atMost: Instant.Span(nanoseconds: JobAnswer.leaseMax))?.nanoseconds
    }

    /// Reads the parameter `worker`, which is empty if it is missing.
    func worker() throws(Problem) -> String {
        try name(.worker, atMost: WorkerIdentity.lengthMax).text
    }

    /// Reads a name of up to `limit` bytes, which is empty if it is missing.
    func name(_ parameter: QueryParameter, atMost limit: Int) throws(Problem) -> ByteString {
        guard let name = self[parameter] else { return "" }
        guard (1...limit).contains(name.count), name.withUnsafeBytes(UTF8Check.isValid) else {
            throw .malformed("Invalid `\(parameter.rawValue)`: use 1 to \(limit) bytes of UTF-8.")
        }
        return ByteString(bytes: name)
    }
}

extension Problem {
    /// Refuses a feature that the consumers of an ordinary topic lack.
    static func needsQueue(_ feature: String, _ topic: [UInt8]) -> Problem {
        .malformed(
            "Only a job queue supports \(feature), and topic \(topic[...].shown) is not one."
                + " Do without it, or create a queue with `wiber queue add`."
        )
    }
}
