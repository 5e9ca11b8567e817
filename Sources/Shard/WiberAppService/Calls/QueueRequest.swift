import WiberAppProtocol
import WiberBase
import WiberJetStream
import WiberJetStreamService
import WiberReplica

/// A request about a queue, which needs the same permission as that of a NATS client.
struct QueueRequest {
    typealias Handler = ([UInt8]) throws(APIError) -> Void

    private let exchange: Exchange
    private let endpoint: Endpoint
    private let queue: [UInt8]
    private let subject: [UInt8]
    /// A sentence that every failure of the request ends with.
    var remark = ""
    /// The time for which the leader may hold the request, in nanoseconds.
    var wait: UInt64 = 0
    /// The code of the problem if the queue lacks the object of the request.
    var missingCode: String = "no_job"

    init(_ endpoint: Endpoint, _ call: Call, _ exchange: Exchange) throws(Problem) {
        self.exchange = exchange
        self.endpoint = endpoint
        queue = Array(call.arguments.first)
        try Problem.check(name: queue, of: "queue")
        var keys: [[UInt8]] = []
        if let text = call[.key] {
            guard let key = JobIdentity.key(named: text) else {
                throw .malformed("Invalid `key`: \(JobIdentity.keyRule)")
            }
            keys = [key]
        }
        let rest = endpoint.isConsumerRequest ? [JobQueue.consumerName.utf8] : keys
        subject = endpoint.subject(bytes: [queue] + rest)
    }

    /// Sends a payload, and calls `handler` with a successful response.
    ///
    /// Any other outcome ends the exchange.
    func send(_ payload: [UInt8], then handler: @escaping Handler) throws(Problem) {
        guard !exchange.needsNoTopic(subject) else { return ask(payload, handler) }
        exchange.withTopic(queue) { slot throws(Problem) in
            guard let slot else { throw .noTopic(queue) }
            if let problem = exchange.inertRefusal(ofConsumersIn: queue) { throw problem }
            guard exchange.context.groups.withSettings(slot, { $0.isJobQueue }) else {
                throw .malformed("Topic \(queue[...].shown) is not a job queue.")
            }
            ask(payload, handler)
        }
    }

    private func ask(_ payload: [UInt8], _ handler: @escaping Handler) {
        let patience = Instant.Span(nanoseconds: wait + Exchange.replyTime.nanoseconds)
        var request: NodeRequest = exchange.request(subject, payload, patience: patience)
        // The node that routes a wait repeats it.
        if wait > 0 { request.repetition = .never }
        exchange.hasSentChange = endpoint.isAdministrative
        exchange.send(request) { outcome throws(Problem) in
            if case .silence = outcome { throw interruption(Exchange.silence.detail + remark) }
            do throws(APIError) {
                try handler(try outcome.response.get())
            } catch  where error.code == APIError.messageNotFound.code {
                throw Problem(404, missingCode, error.text)
            } catch {
                throw problem(error.status, error.text)
            }
        }
    }

    private func problem(_ status: UInt64, _ text: String) -> Problem {
        switch status {
        case 400: .malformed(text + remark)
        case 403: Problem(.forbidden, text + remark)
        case 404:
            Problem(
                .noTopic,
                "Queue \(queue[...].shown) is missing or incomplete: \(text).\(remark)"
            )
        case 409: Problem(.badState, text + remark)
        case 429:
            Problem(
                .overloaded,
                "Too many requests are in progress. Try again in a moment.\(remark)"
            )
        case 507: Problem(.diskFull, text + remark)
        case _: interruption("The queue has not answered (\(status) \(text)). Try again.\(remark)")
        }
    }

    /// On this port, only the status 504 means that a change may still take effect.
    private func interruption(_ text: String) -> Problem {
        endpoint.isAdministrative ? Problem(.unknown, text) : .unavailable(text)
    }
}
