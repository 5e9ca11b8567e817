import WiberAppProtocol
import WiberBase
import WiberJetStream
import WiberReplica
import WiberSQS
import WiberShardContext

/// Sends requests to the JetStream API until each has a reply that is not a temporary failure.
///
/// A repetition usually has the same reply subject, so a slow reply still counts.
final class RepeatedRequests {
    /// The events after which a request without a reply is sent again.
    enum Repetition {
        /// None, because this node answers the request itself.
        case never
        /// The election of another leader for the queue.
        ///
        /// Only the reply to the newest copy counts, so that no copy starts after the response.
        case afterElection(QueueName)
        /// An election, or a second of silence.
        case afterSilence(QueueName)
    }

    struct Request {
        let subject: [UInt8]
        let payload: [UInt8]
        /// Whether the request needs no permission, because its reply stays within the node.
        var isNodes = false
    }

    private static let tick = Instant.Span.milliseconds(125)
    private static let ticksOfSilence = 8

    private let call: SQSCall
    private let requests: [Request]
    private let repetition: Repetition
    private let receive: (_ index: Int, JetStreamReply) throws(Problem) -> Void
    private var unanswered: [Int]
    private var leader: NodeID?
    /// The number of ticks until the next repetition.
    private var ticksLeft = 0
    /// Whether a request was sent more than once, so that an earlier one may have had its effect.
    private(set) var hasRepeated = false

    /// `receive` gets one reply for each request, unless it throws a temporary failure.
    init(
        _ requests: [Request],
        _ repetition: Repetition,
        _ call: SQSCall,
        receive: @escaping (_ index: Int, JetStreamReply) throws(Problem) -> Void
    ) {
        self.call = call
        self.requests = requests
        self.repetition = repetition
        self.receive = receive
        unanswered = Array(requests.indices)
    }

    func start() throws(Problem) {
        call.exchange.listen(forRequests: requests.count) { [self] in take($1, for: $0) }
        try send()
    }

    private var queue: QueueName? {
        switch repetition {
        case .never: nil
        case .afterElection(let name), .afterSilence(let name): name
        }
    }

    private func send() throws(Problem) {
        leader = queue.flatMap(call.topic)?.leader
        ticksLeft = if case .afterSilence = repetition { Self.ticksOfSilence } else { .max }
        call.exchange.setTimer(in: Self.tick, check)
        for index in unanswered {
            let request = requests[index]
            try call.exchange.send(
                request.subject,
                request.payload,
                as: index,
                isNodes: request.isNodes
            )
        }
    }

    private func check() {
        ticksLeft -= 1
        let current = queue.flatMap(call.topic)?.leader
        guard ticksLeft <= 0 || current != nil && current != leader else {
            return call.exchange.setTimer(in: Self.tick, check)
        }
        hasRepeated = true
        guard let queue else { return call.exchange.attempt(send) }
        call.withQueue(queue) { [self] _ throws(Problem) in
            guard !unanswered.isEmpty else { return }
            if case .afterElection = repetition { try start() } else { try send() }
        }
    }

    private func take(_ reply: JetStreamReply, for index: Int) {
        guard let position = unanswered.firstIndex(of: index) else { return }
        unanswered.remove(at: position)
        if unanswered.isEmpty { call.exchange.cancelTimer() }
        do {
            try receive(index, reply)
        } catch {
            guard call.mayRepeat(after: error) else { return call.exchange.fail(error) }
            call.trouble = error
            ticksLeft = min(ticksLeft, 2)
            if unanswered.isEmpty { call.exchange.setTimer(in: Self.tick, check) }
            unanswered.insert(index, at: position)
        }
    }
}

extension SQSCall {
    typealias Outcome = Result<[UInt8], APIError>

    /// Sends one request, and calls `handler` with its response or with a lasting error.
    func ask(
        _ request: RepeatedRequests.Request,
        repeating repetition: RepeatedRequests.Repetition,
        then handler: @escaping (Outcome) throws(Problem) -> Void
    ) throws(Problem) {
        let requests = RepeatedRequests([request], repetition, self) {
            [self] _, reply throws(Problem) in
            if let status = reply.status { throw Problem(APIError(status.code, 0, status.text)) }
            shard.work.charge(formatted: reply.payload.count)
            let error = APIError(response: reply.payload)
            if let error, Problem(error).isTransient { throw Problem(error) }
            exchange.attempt { () throws(Problem) in
                try handler(error.map(Outcome.failure) ?? .success(reply.payload))
            }
        }
        try requests.start()
    }

    /// Sends a request of a queue's plan.
    func ask(
        _ step: QueuePlan.Request,
        for name: QueueName,
        then handler: @escaping (Outcome) throws(Problem) -> Void
    ) throws(Problem) {
        let request = RepeatedRequests.Request(subject: step.fullSubject, payload: step.payload)
        let isLeaders = step.endpoint.isConsumerRequest
        try ask(request, repeating: isLeaders ? .afterSilence(name) : .never, then: handler)
    }
}

extension QueuePlan.Request {
    var fullSubject: [UInt8] { Array(Endpoint.apiRoot.utf8) + subject.utf8 }
}

extension Problem {
    /// Translates an error of the JetStream API for a client of SQS.
    init(_ error: APIError) {
        let passing = [APIError.outcomeUnknown, .streamOffline, .noPeers].map(\.code)
        if error.code == APIError.streamNotFound.code {
            self.init(.queueDoesNotExist, "The queue has just been deleted.")
        } else if error.status == 403 {
            self.init(.accessDenied, error.text)
        } else if error.status == 507 {
            self.init(.diskFull, error.text)
        } else if [408, 429, 503, 504].contains(error.status) || passing.contains(error.code) {
            self = .unavailable("The queue is not available: \(error.text).")
        } else {
            self = .invalid("The queue refuses the request: \(error.text)")
        }
    }

    /// A queue whose creation has not come as far as its consumer.
    static func incomplete(_ name: QueueName) -> Problem {
        .unavailable(
            "Queue \(name) is not complete yet. If this lasts, repeat `wiber queue add`."
        )
    }
}
