import WiberAppProtocol
import WiberBase
import WiberFrontend
import WiberJSON
import WiberJetStream
import WiberJetStreamService
import WiberReplica
import WiberSQS
import WiberShardContext

/// The requests of an SQS call, which go on after each temporary failure until the call ends.
extension SQSCall {
    typealias Outcome = Result<[UInt8], APIError>

    /// Sends a request about a queue, and repeats it after each temporary `failure` in a reply.
    ///
    /// Each repetition must also pass `check`.
    @discardableResult
    func send(
        _ subject: [UInt8],
        _ payload: [UInt8],
        about name: QueueName,
        check: Step? = nil,
        failure: @escaping (JetStreamReply) -> Problem?,
        then handler: @escaping (JetStreamReply) throws(Problem) -> Void
    ) -> RequestTicket? {
        var request: NodeRequest = exchange.request(subject, payload, patience: nil)
        request.isTemporary = { [self] reply in
            guard let problem = failure(reply), mayRepeat(after: problem) else { return false }
            trouble = problem
            return true
        }
        return exchange.send(request) { [self] () throws(Problem) in
            try check?()
            guard let queue = topic(of: name)?.configuration, queue.isInert else { return }
            throw .unavailable(queue.inertText)
        } then: { outcome throws(Problem) in
            switch outcome {
            case .reply(let reply): try handler(reply)
            case .refused: throw name.missing
            case .silence: throw Exchange.silence
            }
        }
    }

    /// Sends one request to the JetStream API, and calls `handler` with its response or its error.
    func ask(
        _ endpoint: Endpoint,
        _ payload: [UInt8] = [],
        about name: QueueName,
        then handler: @escaping (Outcome) throws(Problem) -> Void
    ) {
        send(name.subject(endpoint), payload, about: name) { reply in
            guard case .failure(let error) = NodeRequest.Outcome.reply(reply).response else {
                return nil
            }
            return Problem(error)
        } then: { [self] reply throws(Problem) in
            shard.work.charge(formatted: 2 * reply.payload.count)
            try handler(NodeRequest.Outcome.reply(reply).response)
        }
    }

    // MARK: The queue editor

    /// The user, whose connection sends the editor's writes.
    func caller(for name: QueueName) -> QueueCaller {
        let queue = TopicName(name.topic, in: exchange.client.account)
        var caller = QueueCaller(queue, with: exchange.client.permissions)
        caller.sender = exchange.pass
        return caller
    }

    /// Returns a completion for the editor, which runs `again` after a temporary failure.
    func resuming<Value>(
        again: @escaping Step,
        _ body: @escaping (Result<Value, APIError>) throws(Problem) -> Void
    ) -> (Result<Value, APIError>) -> Void {
        { [self] result in
            exchange.later { [self] in
                do throws(Problem) { try body(result) } catch { recover(from: error, with: again) }
            }
        }
    }

    /// Calls `body` with JetStream's `config` of a queue's consumer, which any of its users may know.
    func withConsumer(of name: QueueName, _ body: @escaping (JSONObject) throws(Problem) -> Void) {
        withQueue(name) { [self] queue in
            let again: Step = { [self] in withConsumer(of: name, body) }
            exchange.context.queues.settings(
                of: queue.configuration,
                then: resuming(again: again) { result throws(Problem) in
                    try body(try result.mapError(Problem.init).get().consumer)
                }
            )
        }
    }
}

extension Problem {
    /// Translates an error of the JetStream API for a client of SQS.
    init(_ error: APIError) {
        let passing = [APIError.outcomeUnknown, .streamOffline, .noPeers].map(\.code)
        if error.code == APIError.streamNotFound.code {
            self.init(.queueDoesNotExist, "The specified queue does not exist any more.")
        } else if error.status == 403 {
            self.init(.accessDenied, error.text)
        } else if error.status == 507 {
            self.init(.diskFull, error.text)
        } else if error.code == APIError.consumerNotFound.code || error.isConflict {
            self = .unavailable(error.text)
        } else if [408, 429, 503, 504].contains(error.status) || passing.contains(error.code) {
            self = .unavailable("The queue is not available: \(error.text).")
        } else {
            self = .invalid("The queue refuses the request: \(error.text)")
        }
    }
}
