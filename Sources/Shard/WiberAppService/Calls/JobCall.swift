import WiberAppProtocol
import WiberBase
import WiberJetStream

/// Finds, cancels or retries a job, with the request and the permission that a NATS client uses.
struct JobCall {
    private let exchange: Exchange
    private let endpoint: Endpoint
    private let queue: [UInt8]
    private let subject: [UInt8]
    private var request = JobRequest()

    init(_ endpoint: Endpoint, _ call: Call, _ exchange: Exchange) throws(Problem) {
        self.exchange = exchange
        self.endpoint = endpoint
        queue = call.arguments[0]
        try Problem.check(name: queue, of: "queue")
        let keys = call.values(of: .key)
        guard keys.allSatisfy({ JobIdentity.isValid(key: $0) }) else {
            throw .malformed(
                "Invalid `key`: use one token of a subject, without dots, blanks or wildcards."
            )
        }
        subject = endpoint.subject(bytes: [queue] + keys)
        let id = call.arguments[1]
        guard id.count <= JobIdentity.idLengthMax, id.withUnsafeBytes(UTF8Check.isValid) else {
            throw .malformed("Invalid job ID: use up to \(JobIdentity.idLengthMax) bytes of UTF-8.")
        }
        request.id = String(decoding: id, as: UTF8.self)
    }

    func start() throws(Problem) {
        guard !exchange.needsNoTopic(subject) else { return try send() }
        exchange.withTopic(queue) { slot throws(Problem) in
            guard slot != nil else { throw .noTopic(queue) }
            if let problem = exchange.inertRefusal(ofConsumersIn: queue) { throw problem }
            try send()
        }
    }

    private func send() throws(Problem) {
        exchange.setDeadline(in: Exchange.replyTime) {
            exchange.abandonRequest()
            exchange.fail(interruption(Exchange.silence.detail))
        }
        exchange.hasSentChange = endpoint != .jobInfo
        try exchange.ask(subject, JobRequest.table.encode(request), each: answer)
    }

    private func answer(_ reply: JetStreamReply) {
        if let status = reply.status { return exchange.fail(problem(status.code, status.text)) }
        do throws(APIError) {
            if let error = APIError(response: reply.payload) { throw error }
            let job = try JobStatus.table.decode(reply.payload)
            exchange.respond(Response(200) { JobStatus.table.write(job, into: &$0) })
        } catch {
            exchange.fail(problem(error.status, error.text))
        }
    }

    private func problem(_ status: UInt64, _ text: String) -> Problem {
        switch status {
        case 400: .malformed(text)
        case 403: Problem(.forbidden, text)
        case 404: Problem(.noTopic, "Queue \(queue[...].shown) is missing or incomplete: \(text).")
        case 409: Problem(.badState, text)
        case 429: Problem(.overloaded, "Too many requests are in progress. Try again in a moment.")
        case _: interruption("The queue has not answered (\(status) \(text)). Try again.")
        }
    }

    /// On this port, only the status 504 means that a change may still take effect.
    private func interruption(_ text: String) -> Problem {
        endpoint == .jobInfo ? .unavailable(text) : Problem(.unknown, text)
    }
}
