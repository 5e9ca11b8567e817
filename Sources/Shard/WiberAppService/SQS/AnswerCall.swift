import WiberAppProtocol
import WiberBase
import WiberCluster
import WiberConsumer
import WiberFrontend
import WiberJSON
import WiberJetStream
import WiberJetStreamService
import WiberReplica
import WiberSQS
import WiberShardContext

/// Performs `DeleteMessage`, `ChangeMessageVisibility` and their batches, as a worker's answers
/// (docs/design/sqs.md#runs-of-answers).
final class AnswerCall {
    private struct Entry {
        let index: Int
        let receipt: Receipt
        /// The new lease in nanoseconds; `nil` for a delete.
        let lease: UInt64?

        var part: AnswerRun.Entry { AnswerRun.Entry(receipt.delivery, lease: lease) }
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
        outcomes = Array(repeating: .failure(Exchange.silence), count: batch.entries.count)
        let start: [UInt8] = AckSubject.prefix(stream: name.topic, consumer: JobQueue.consumerName)
        entries.reserveCapacity(batch.entries.count)
        for (index, parameters) in batch.entries.enumerated() {
            do throws(Problem) {
                let lease: UInt64? = try lease(in: parameters)
                let receipt: Receipt = try receipt(in: parameters, startingWith: start)
                try call.require(receipt.subject)
                entries.append(Entry(index: index, receipt: receipt, lease: lease))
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
            let length: Int = entries.count > 1 && mayFormRun ? entries.count : 1
            for start in stride(from: 0, to: entries.count, by: length) {
                tickets.append(send(entries[start..<(start + length)], number: tickets.count))
            }
            if Mutant.sqsDeleteConfirmedEarly.isOn {
                call.respond(try batch.result(outcomes.map { _ in .success([:]) }))
            }
        }
    }

    /// Whether the leader knows runs, and gets the answers for all subjects.
    private var mayFormRun: Bool {
        let client: RoutedClient = call.exchange.client
        return call.exchange.context.meta.level >= .release05
            && !entries.contains { $0.receipt.subject.withUnsafeBytes(client.isRedirected) }
    }

    private func lease(in parameters: Record) throws(Problem) -> UInt64? {
        let operation: Operation = call.request.operation
        guard operation != .deleteMessage, operation != .deleteMessageBatch else { return nil }
        guard
            let seconds = try parameters.number(
                "VisibilityTimeout",
                in: QueueAttribute.visibilityRange
            )
        else { throw Problem(.missingParameter, "The entry must have a VisibilityTimeout.") }
        return Instant.Span.seconds(seconds).nanoseconds
    }

    private func receipt(
        in parameters: Record,
        startingWith start: [UInt8]
    ) throws(Problem) -> Receipt {
        let text = parameters.bytes("ReceiptHandle") ?? []
        guard !text.isEmpty else {
            throw Problem(.missingParameter, "The request must have a ReceiptHandle.")
        }
        guard text.count <= 1_024, let receipt = Receipt(text: text),
            receipt.subject.starts(with: start)
        else {
            let text = "The ReceiptHandle is not one of queue \(name). Use that of the message."
            throw Problem(.receiptHandleIsInvalid, text)
        }
        return receipt
    }

    /// Sends some answers as one request, whose ticket will have the position `number`.
    private func send(_ run: ArraySlice<Entry>, number: Int) -> RequestTicket? {
        let first: Entry = run[run.startIndex]
        let payload: [UInt8] =
            run.count == 1 ? first.part.answer.payload : AnswerRun(run.map(\.part)).payload
        // The gate sees only the first subject, and counts only one message.
        for _ in 1..<run.count { call.exchange.client.didReceive(bytes: 0) }
        return call.send(first.receipt.subject, payload, about: name) { [self] () throws(Problem) in
            for entry in run.dropFirst() { try call.require(entry.receipt.subject) }
        } failure: { [self] reply in
            do throws(Problem) { _ = try outcomes(in: reply, count: run.count) } catch {
                for entry in run { outcomes[entry.index] = .failure(error) }
                return error
            }
            return nil
        } then: { [self] reply throws(Problem) in
            let mayBeRepeated: Bool = tickets[number]?.mayBeRepeated == true
            do throws(Problem) {
                for (entry, outcome) in zip(run, try outcomes(in: reply, count: run.count)) {
                    settle(entry, outcome, mayBeRepeated: mayBeRepeated)
                }
            } catch {
                for entry in run { finish(entry, .failure(error)) }
            }
        }
    }

    private func settle(_ entry: Entry, _ outcome: AnswerOutcome, mayBeRepeated: Bool) {
        guard let refusal = refusal(ofLease: entry.lease, outcome, mayBeRepeated: mayBeRepeated)
        else { return finish(entry, .success([:])) }
        guard !isFIFO, outcome == .stale else { return finish(entry, .failure(refusal)) }
        acceptOldHandle(of: entry, orElse: refusal)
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

    private func outcomes(in reply: JetStreamReply, count: Int) throws(Problem) -> [AnswerOutcome] {
        switch reply.status?.kind {
        case nil: break
        case .staleDelivery: return Array(repeating: .stale, count: count)
        case .forbidden: throw Problem(.accessDenied, "\(reply.status?.text ?? "").")
        case _: throw Exchange.silence
        }
        guard count == 1 else {
            if let all = AnswerRun.outcomes(in: reply.payload, count: count) { return all }
            throw APIError(response: reply.payload).map(Problem.init) ?? Exchange.silence
        }
        do { return [try AnswerOutcome(payload: reply.payload)] } catch { throw Problem(error) }
    }

    /// Returns the error for an answer that has had no effect, except a delete in a standard queue.
    private func refusal(
        ofLease lease: UInt64?,
        _ outcome: AnswerOutcome,
        mayBeRepeated: Bool
    ) -> Problem? {
        if case .applied = outcome { return nil }
        if isFIFO, lease == nil, outcome == .stale {
            return Self.invalidHandle(
                "\(Self.expired) The message is not deleted. In a FIFO queue, delete a message"
                    + " before its visibility timeout ends, or extend that."
            )
        }
        guard let lease else { return nil }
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
