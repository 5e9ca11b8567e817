import WiberAppProtocol
import WiberAuth
import WiberBase
import WiberCluster
import WiberFrontend
import WiberMeta
import WiberReplica
import WiberSQS
import WiberShardContext

/// Performs `SendMessage` and its batch, as publishes that share a commit.
///
/// In a FIFO queue, a message is published only after the previous one of its group is confirmed.
/// A failure or a repetition can then not change their order.
final class SendCall {
    private struct Entry {
        let index: Int
        let message: NewMessage
        let subject: [UInt8]
        /// The deduplication ID, which is the same in each repetition.
        var id: [UInt8]
        var mayBeStored = false
    }

    private static let unknown = Problem.unavailable(
        "The queue's leader has not confirmed the message, which may or may not be stored."
    )

    private static let blocked = Problem.unavailable(
        "The message is not stored, because an earlier one of its group has failed. Send both again."
    )

    private let call: SQSCall
    private let name: QueueName
    private let batch: Batch
    private var outcomes: [Batch.Outcome]
    /// The messages that are not stored yet, but may be with another attempt.
    private var unsent: [Entry] = []
    /// The messages that wait for an earlier one of their group, in order.
    private var held: [Entry] = []
    private var inFlightCount = 0
    /// Whether the present attempt has let a held message go, so that the next one needs no pause.
    private var hasReleased = false
    /// The queue's settings at the first attempt.
    private var settings: JobQueue?

    init(_ call: SQSCall) throws(Problem) {
        self.call = call
        name = try call.request.queue()
        batch = try Batch(call.request)
        outcomes = batch.entries.map { _ in .failure(Exchange.silence) }
        let size = NewMessage.size(of: batch.entries)
        guard batch.isSingle || size <= NewMessage.bytesMax else {
            let text = "The messages of a batch exceed \(NewMessage.bytesMax) bytes. Send fewer."
            throw Problem(.batchRequestTooLong, text)
        }
        call.shard.work.charge(bytes: 16 * size + 2_048 * batch.entries.count)
        let trace = Array(call.exchange.head["x-amzn-trace-id"] ?? [])
        for (index, parameters) in batch.entries.enumerated() {
            do throws(Problem) {
                let message = try NewMessage(parameters, requestTrace: trace, call.shard.hashes)
                let subject = name.topic.utf8 + ".".utf8 + message.key
                try call.require(subject)
                let id = MessageID.uuid(digest(of: message, at: index))
                unsent.append(Entry(index: index, message: message, subject: subject, id: id))
            } catch {
                outcomes[index] = .failure(error)
            }
        }
    }

    func start() throws(Problem) {
        guard !unsent.isEmpty || !batch.isSingle && call.mayUse(name) else { return try respond() }
        call.withQueue(name, store)
    }

    private var isFIFO: Bool { settings?.isFIFO == true }

    /// Returns a value that only a repetition of the same request has too.
    private func digest(of message: NewMessage, at index: Int) -> Digest128 {
        guard let invocation = call.invocationID else {
            return Digest128(high: call.shard.random.next(), low: call.shard.random.next())
        }
        var bytes = (call.userName?.utf8 ?? []) + [0, UInt8(index)]
        bytes += invocation
        bytes += [0] + message.fingerprint
        if Mutant.sqsBatchSharesID.isOn { bytes = Array(invocation) }
        if Mutant.sqsRetryGetsNewID.isOn { bytes.appendInteger(call.end.nanoseconds) }
        return bytes.withUnsafeBytes(call.shard.digester)
    }

    private func store(in queue: Group) throws(Problem) {
        let keyToken = queue.configuration.stream.queue?.keyToken ?? 0
        let state = call.exchange.context.meta.state
        guard keyToken == 0 || keyToken == 2,
            unsent.allSatisfy({
                state.group(capturing: ByteString(bytes: $0.subject), in: queue.account) == queue.id
            })
        else {
            let text =
                "SQS can send only to a queue with the subjects \(name.topic).> and with the key"
                + " subject:2 or none. Publish to queue \(name) with NATS or with /v1/publish."
            throw Problem(.unsupportedOperation, text)
        }
        if settings == nil { try prepare(for: queue) }
        let entries = unsent
        unsent = []
        // The last step must not begin before all publishes are under way.
        inFlightCount = entries.count + 1
        for entry in entries {
            outcomes[entry.index] = .failure(Self.unknown)
            do throws(Problem) {
                try store(entry, in: queue.id, hasKey: keyToken > 0)
            } catch {
                didStore(entry, .failure(error))
            }
        }
        call.setDeadline(respond)
        didFinishPublish()
    }

    /// Drops the messages that are invalid for a queue, and holds those that must wait.
    private func prepare(for queue: Group) throws(Problem) {
        let settings = queue.configuration.stream.queue ?? JobQueue()
        try SendOptions.check(batch, for: settings)
        let sizeMax = min(queue.configuration.sqsMessageSizeMax, call.exchange.client.payloadMax)
        self.settings = settings
        var entries = exchange(&unsent, with: [])
        if Mutant.sqsGroupSentBackward.isOn, settings.isFIFO { entries.reverse() }
        for var entry in entries {
            do throws(Problem) {
                guard entry.message.size <= sizeMax else { throw .messageTooLarge(limit: sizeMax) }
                try entry.message.check(at: call.exchange.context.meta.level)
                let id = try entry.message.deduplicationID(in: settings, call.shard.hashes)
                if let id { entry.id = id }
                if Mutant.sqsDedupIDIgnored.isOn {
                    entry.id = MessageID.uuid(digest(of: entry.message, at: entry.index))
                }
            } catch {
                outcomes[entry.index] = .failure(error)
                continue
            }
            if isFIFO, unsent.contains(where: { $0.subject == entry.subject }) {
                outcomes[entry.index] = .failure(Self.blocked)
                held.append(entry)
            } else {
                unsent.append(entry)
            }
        }
    }

    private func store(_ entry: Entry, in queue: GroupID, hasKey: Bool) throws(Problem) {
        let headers =
            entry.message.headers(
                id: entry.id,
                sender: call.userName,
                hasKey: hasKey,
                isFIFO: isFIFO
            )
        let outcome = entry.message.payload.withUnsafeBytes { payload in
            Result { () throws(Problem) in
                try call.exchange.store(
                    entry.subject,
                    headers: headers,
                    checked: payload,
                    onlyIn: queue
                ) {
                    [self] in didStore(entry, $0)
                }
            }
        }
        guard try outcome.get() else {
            throw .unavailable("This node does not route the subject of queue \(name) yet.")
        }
    }

    private func didStore(_ entry: Entry, _ result: Exchange.StoreResult) {
        switch result {
        case .success(let stored):
            var record = entry.message.checksums
            record.add("MessageId", .bytes(stored.jobID ?? entry.id))
            if isFIFO {
                let number = stored.jobID.flatMap(MessageID.sequenceNumber)
                record.add("SequenceNumber", number.map(Datum.bytes))
            }
            outcomes[entry.index] = .success(record)
            release(after: entry)
        case .failure(var problem):
            // The next attempt finds out whether the queue is gone, or has only been replaced.
            if Fault(problem) == .queueDoesNotExist { problem = .unavailable(problem.detail) }
            var entry = entry
            if problem.status == 504 { entry.mayBeStored = true }
            // The refusal of a repetition says nothing about the attempts before it.
            if entry.mayBeStored, Fault(problem) == .serviceUnavailable { problem = Self.unknown }
            outcomes[entry.index] = .failure(problem)
            if call.mayRepeat(after: problem) { unsent.append(entry) }
            if Fault(problem) == .invalidParameterValue, !entry.mayBeStored {
                release(after: entry)
            }
        }
        didFinishPublish()
    }

    /// Lets the next message of a group go with the next attempt.
    private func release(after entry: Entry) {
        guard let index = held.firstIndex(where: { $0.subject == entry.subject }) else { return }
        let next = held.remove(at: index)
        outcomes[next.index] = .failure(Exchange.silence)
        unsent.append(next)
        hasReleased = true
    }

    private func didFinishPublish() {
        inFlightCount -= 1
        guard inFlightCount == 0 else { return }
        unsent.sort { $0.index < $1.index }
        if exchange(&hasReleased, with: false), call.shard.now < call.end {
            return call.exchange.later { [self] in call.exchange.attempt(start) }
        }
        guard let first = unsent.first, case .failure(let problem) = outcomes[first.index],
            call.mayRepeat(after: problem)
        else { return call.exchange.attempt(respond) }
        call.recover(from: problem, with: start)
    }

    private func respond() throws(Problem) { call.respond(try batch.result(outcomes)) }
}

extension TopicConfiguration {
    /// The attribute `MaximumMessageSize`.
    var sqsMessageSizeMax: Int {
        let limit = Int(clamping: stream.messageSizeMax)
        return limit == 0 ? NewMessage.bytesMax : min(limit, NewMessage.bytesMax)
    }
}
