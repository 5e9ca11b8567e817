import WiberAppProtocol
import WiberBase
import WiberConsumer
import WiberJetStream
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

    init?(text: [UInt8]) {
        guard let rest = Escaping.tilde.decode(text[...]) else { return nil }
        self.init(subject: AckSubject.start + rest)
    }

    var text: ByteString {
        let rest = subject.dropFirst(AckSubject.start.count)
        return ByteString(
            bytes: Escaping.tilde.encode(rest) { $0.isAlphanumeric || "._-".utf8.contains($0) }
        )
    }
}

/// Acknowledges, extends, retries or terminates a delivery, and waits until that is committed.
enum ReceiptCall {
    private static let delayMax = Instant.Span.seconds(365 * 86_400)

    static func start(_ call: Call, _ exchange: Exchange) throws(Problem) {
        guard let receipt = Receipt(text: call.arguments[0]) else {
            throw .malformed("Invalid receipt. Use the one that came with the message.")
        }
        let verdict = try verdict(of: call)
        func send() throws(Problem) {
            exchange.setDeadline(in: Exchange.replyTime) {
                let text = "The topic's leader has not confirmed the request. Send it again."
                exchange.fail(Problem(.unknown, text))
            }
            try exchange.ask(receipt.subject, verdict) { answer($0, exchange) }
        }
        guard !exchange.needsNoTopic(receipt.subject) else { return try send() }
        exchange.withTopic(receipt.topic) { slot throws(Problem) in
            guard slot != nil else { throw .noTopic(receipt.topic) }
            if let problem = exchange.inertRefusal(ofConsumersIn: receipt.topic) { throw problem }
            try send()
        }
    }

    /// The payload that states the verdict to a consumer.
    private static func verdict(of call: Call) throws(Problem) -> [UInt8] {
        if call.route == .retry {
            let delay = try call.duration(.delay, atMost: delayMax)?.nanoseconds ?? 0
            return Acknowledgement.nakPayload(delay: delay, reason: Array(call[.reason] ?? []))
        }
        guard call.route == .terminate else {
            return Array((call.route == .extend ? "+WPI" : "+ACK").utf8)
        }
        return Array("+TERM ".utf8) + (call[.reason] ?? []).prefix(Acknowledgement.reasonLengthMax)
    }

    private static func answer(_ reply: JetStreamReply, _ exchange: Exchange) {
        switch reply.status?.kind {
        case nil: exchange.respond(Response(204))
        case .staleDelivery:
            let text =
                "The receipt no longer counts: the message is finished, canceled or delivered"
                + " again. Stop working on it."
            exchange.fail(Problem(410, "stale_receipt", text))
        case .unavailable:
            exchange.fail(Problem(404, "no_consumer", "The receipt's consumer does not exist."))
        case .forbidden: exchange.fail(Problem(.forbidden, "\(reply.status?.text ?? "")."))
        case _: exchange.fail(Exchange.silence)
        }
    }
}
