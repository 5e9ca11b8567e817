import WiberAppProtocol
import WiberBase
import WiberConsumer
import WiberFrontend
import WiberJSON
import WiberJetStream
import WiberJetStreamService
import WiberReplica
import WiberSQS
import WiberShardContext

/// Performs `DeleteMessage`, `ChangeMessageVisibility` and their batches, as a worker's answers.
final class AnswerCall {
    private struct Entry {
        let index: Int
        let receipt: Receipt
        let answer: JobAnswer
    }

    /// Sentences of SQS, for which workers search an error to tell it from a fatal one.
    private static let expired = "The receipt handle has expired."
    private static let gone =
        "Message does not exist or is not available for visibility timeout change."
    /// The longest wait for the leader to tell whether the message of an old handle exists.
    private static let lookupTime = Instant.Span.seconds(2)

    private let call: SQSCall
    private let name: QueueName
    private let batch: Batch
    private var outcomes: [Batch.Outcome]
    private var entries: [Entry] = []
    private var missingCount = 0
    private var isFIFO = false
    private var tickets: [RequestTicket?] = []

    init(_ call: SQSCall) throws(Problem) {
        self.call = call
        name = try call.request.queue()
        batch = try Batch(call.request)
        outcomes = batch.entries.map { _ in .failure(Exchange.silence) }
        for (index, parameters) in batch.entries.enumerated() {
            do throws(Problem) {
                let answer = try answer(in: parameters)
                let receipt = try receipt(in: parameters)
                try call.require(receipt.subject)
                entries.append(Entry(index: index, receipt: receipt, answer: answer))
            } catch {
                outcomes[index] = .failure(error)
            }
        }
    }

    func start() throws(Problem) {
        guard !entries.isEmpty || call.mayUse(name) else { return try respond() }
        call.withQueue(name) { [self] queue throws(Problem) in
            guard !entries.isEmpty else { return try respond() }
            isFIFO = queue.configuration.stream.queue?.isFIFO == true
            missingCount = entries.count
            call.setDeadline(respond)
            tickets = entries.indices.map(send)
            if Mutant.sqsDeleteConfirmedEarly.isOn {
                call.respond(try batch.result(outcomes.map { _ in .success([:]) }))
            }
        }
    }

    private func answer(in parameters: Record) throws(Problem) -> JobAnswer {
        guard ![.deleteMessage, .deleteMessageBatch].contains(call.request.operation) else {
            return .done(result: nil)
        }
        guard
            let seconds = try parameters.number(
                "VisibilityTimeout",
                in: QueueAttribute.visibilityRange
            )
        else { throw Problem(.missingParameter, "The entry must have a VisibilityTimeout.") }
        return .extend(lease: Instant.Span.seconds(seconds).nanoseconds, progress: nil)
    }

    private func receipt(in parameters: Record) throws(Problem) -> Receipt {
        let text = parameters.bytes("ReceiptHandle") ?? []
        guard !text.isEmpty else {
            throw Problem(.missingParameter, "The request must have a ReceiptHandle.")
        }
        let start = AckSubject.prefix(stream: name.topic, consumer: JobQueue.consumerName)
        guard text.count <= 1_024, let receipt = Receipt(text: text),
            receipt.subject.starts(with: start)
        else {
            let text = "The ReceiptHandle is not one of queue \(name). Use that of the message."
            throw Problem(.receiptHandleIsInvalid, text)
        }
        return receipt
    }

    private func send(_ position: Int) -> RequestTicket? {
        let entry: Entry = entries[position]
        return call.send(entry.receipt.subject, entry.answer.payload, about: name) { [self] reply in
            do throws(Problem) { _ = try outcome(in: reply) } catch {
                outcomes[entry.index] = .failure(error)
                return error
            }
            return nil
        } then: { [self] reply throws(Problem) in
            let mayBeRepeated: Bool = tickets[position]?.mayBeRepeated == true
            do throws(Problem) {
                let outcome = try self.outcome(in: reply)
                guard let refusal = refusal(of: entry.answer, outcome, mayBeRepeated: mayBeRepeated)
                else { return finish(entry, .success([:])) }
                guard !isFIFO, outcome == .stale else { throw refusal }
                acceptOldHandle(of: entry, orElse: refusal)
            } catch {
                finish(entry, .failure(error))
            }
        }
    }

    /// Confirms a change that has had no effect, unless its message has left the standard queue.
    ///
    /// SQS accepts every handle of such a message, and Celery's worker ends after a refusal.
    private func acceptOldHandle(of entry: Entry, orElse refusal: Problem) {
        // A success is harmless, so it also stands if the leader does not answer.
        outcomes[entry.index] = .success([:])
        let exchange = call.exchange
        var query = JSONWriter()
        query.object { $0.field("seq", entry.receipt.delivery.sequence.rawValue) }
        exchange.context.requester.ask(
            .messageGet,
            query.bytes,
            about: TopicName(name.topic, in: exchange.client.account),
            in: exchange.context.lane,
            patience: Self.lookupTime
        ) { [self] outcome in
            guard !exchange.isOver else { return }
            let isGone: Bool
            do throws(APIError) {
                let response = try outcome.response.get()
                call.shard.work.charge(bytes: 8 * response.count)
                isGone = try RemoteMessage(response: response)?.time != entry.receipt.delivery.time
            } catch {
                isGone = error.code == APIError.messageNotFound.code
            }
            finish(entry, isGone ? .failure(refusal) : .success([:]))
        }
    }

    private func finish(_ entry: Entry, _ outcome: Batch.Outcome) {
        outcomes[entry.index] = outcome
        missingCount -= 1
        if missingCount == 0 { call.exchange.attempt(respond) }
    }

    private func outcome(in reply: JetStreamReply) throws(Problem) -> AnswerOutcome {
        switch reply.status?.kind {
        case nil: break
        case .staleDelivery: return .stale
        case .forbidden: throw Problem(.accessDenied, "\(reply.status?.text ?? "").")
        case _: throw Exchange.silence
        }
        do { return try AnswerOutcome(payload: reply.payload) } catch { throw Problem(error) }
    }

    /// Returns the error for an answer that has had no effect, except a delete in a standard queue.
    private func refusal(
        of answer: JobAnswer,
        _ outcome: AnswerOutcome,
        mayBeRepeated: Bool
    ) -> Problem? {
        if isFIFO, case .done = answer, outcome == .stale {
            return Self.invalidHandle(
                "\(Self.expired) The message is not deleted. In a FIFO queue, delete a message"
                    + " before its visibility timeout ends, or extend that."
            )
        }
        guard case .extend(let lease, _) = answer, outcome != .applied else { return nil }
        // The first copy of the answer may have ended the lease, and thereby the receipt.
        if outcome == .stale, lease == 0, mayBeRepeated { return nil }
        // The leader of a FIFO queue does not tell an expired handle from a deleted message.
        let cause = isFIFO && outcome == .stale ? "\(Self.expired) \(Self.gone)" : Self.gone
        return Self.invalidHandle("\(cause) Stop working on it.")
    }

    private static func invalidHandle(_ reason: String) -> Problem {
        .invalid("Value for parameter ReceiptHandle is invalid. Reason: \(reason)")
    }

    private func respond() throws(Problem) { call.respond(try batch.result(outcomes)) }
}
