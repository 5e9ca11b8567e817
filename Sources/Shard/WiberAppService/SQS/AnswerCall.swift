import WiberAppProtocol
import WiberBase
import WiberConsumer
import WiberJetStream
import WiberJetStreamService
import WiberReplica
import WiberSQS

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
            outcomes[entry.index] = Result { () throws(Problem) in
                try check(try outcome(in: reply), of: entry.answer, mayBeRepeated: mayBeRepeated)
                return [:]
            }
            missingCount -= 1
            if missingCount == 0 { try respond() }
        }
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

    /// Refuses an answer that has had no effect, unless it is a delete in a standard queue.
    private func check(
        _ outcome: AnswerOutcome,
        of answer: JobAnswer,
        mayBeRepeated: Bool
    ) throws(Problem) {
        if isFIFO, case .done = answer, outcome == .stale {
            throw Self.refusal(
                "\(Self.expired) The message is not deleted. In a FIFO queue, delete a message"
                    + " before its visibility timeout ends, or extend that."
            )
        }
        guard case .extend(let lease, _) = answer, outcome != .applied else { return }
        // The first copy of the answer may have ended the lease, and thereby the receipt.
        if outcome == .stale, lease == 0, mayBeRepeated { return }
        // The leader of a FIFO queue does not tell an expired handle from a deleted message.
        let cause = isFIFO && outcome == .stale ? "\(Self.expired) \(Self.gone)" : Self.gone
        throw Self.refusal("\(cause) Stop working on it.")
    }

    private static func refusal(_ reason: String) -> Problem {
        .invalid("Value for parameter ReceiptHandle is invalid. Reason: \(reason)")
    }

    private func respond() throws(Problem) { call.respond(try batch.result(outcomes)) }
}
