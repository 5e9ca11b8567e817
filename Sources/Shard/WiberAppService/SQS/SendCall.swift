import WiberAppProtocol
import WiberAuth
import WiberBase
import WiberCluster
import WiberFrontend
import WiberMeta
import WiberReplica
import WiberSQS
import WiberShardContext

/// Performs `SendMessage` and its batch, as one run of publishes
/// (docs/design/sqs.md#sending-in-order).
///
/// In a FIFO queue, a message is published in the same run as the previous one of its group, or
/// after that is confirmed. A failure or a repetition can then not change their order.
final class SendCall {
    /// Some groups of a batch, each with the bit of its first message.
    private struct Groups: OptionSet {
        let rawValue: UInt16
    }

    private struct Entry {
        enum State {
            /// The message is new, or has waited only for an earlier one of its group.
            case waiting
            /// The message is published, maybe behind an earlier one of its group.
            case inFlight(hasPredecessor: Bool)
            /// The message has failed, but may be stored with another attempt.
            case repeatable
            /// The message is stored, or is invalid and certainly not stored.
            case finished
            /// The message has failed for good, and holds back the rest of its group.
            case failed
        }

        let index: Int
        let message: NewMessage
        let subject: [UInt8]
        /// The deduplication ID, which is the same in each repetition.
        var id: [UInt8] = []
        /// The message's group; in a standard queue, each message has its own.
        var group: Groups = []
        var state: State = .waiting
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
    /// The valid messages, in order.
    private var entries: [Entry] = []
    private var inFlightCount = 0
    /// Whether the queue was a FIFO queue at the first attempt; `nil` before that.
    private var isFIFO: Bool?

    init(_ call: SQSCall) throws(Problem) {
        self.call = call
        name = try call.request.queue()
        batch = try Batch(call.request)
        outcomes = Array(repeating: .failure(Exchange.silence), count: batch.entries.count)
        let size = NewMessage.size(of: batch.entries)
        guard batch.isSingle || size <= NewMessage.bytesMax else {
            let text = "The messages of a batch exceed \(NewMessage.bytesMax) bytes. Send fewer."
            throw Problem(.batchRequestTooLong, text)
        }
        call.shard.work.charge(bytes: 16 * size + 2_048 * batch.entries.count)
        let trace: [UInt8] = call.exchange.head["x-amzn-trace-id"].map { Array($0) } ?? []
        let hashes: Hashes = call.shard.hashes
        entries.reserveCapacity(batch.entries.count)
        for (index, parameters) in batch.entries.enumerated() {
            do throws(Problem) {
                let message = try NewMessage(parameters, requestTrace: trace, hashes)
                let subject: [UInt8] = try subject(forKey: message.key)
                entries.append(Entry(index: index, message: message, subject: subject))
            } catch {
                outcomes[index] = .failure(error)
            }
        }
    }

    func start() throws(Problem) {
        guard !entries.isEmpty || !batch.isSingle && call.mayUse(name) else { return try respond() }
        // Another node may have confirmed a higher limit that this one has yet to learn.
        let known: Int? = call.topic(of: name)?.configuration.sqsMessageSizeMax
        let seemsTooLarge: Bool = entries.contains {
            $0.message.size > known ?? .max && $0.message.size <= NewMessage.bytesMax
        }
        call.withQueue(name, isCurrent: seemsTooLarge, store)
    }

    private func subject(forKey key: [UInt8]) throws(Problem) -> [UInt8] {
        if let last = entries.last, last.message.key == key { return last.subject }
        let subject: [UInt8] = name.subject(forKey: key)
        try call.require(subject)
        return subject
    }

    /// Returns an ID that only a repetition of the same request has too.
    private func repetitionID(of entry: Entry, invocation: ArraySlice<UInt8>?) -> [UInt8] {
        guard let invocation else { return call.randomUUID() }
        var bytes: [UInt8] = []
        bytes.reserveCapacity(256)
        bytes += call.userName?.utf8 ?? []
        bytes.append(0)
        bytes.append(UInt8(entry.index))
        bytes += invocation
        bytes.append(0)
        entry.message.appendFingerprint(to: &bytes)
        if Mutant.sqsBatchSharesID.isOn { bytes = Array(invocation) }
        if Mutant.sqsRetryGetsNewID.isOn { bytes.appendInteger(call.end.nanoseconds) }
        return MessageID.uuid(bytes.withUnsafeBytes(call.shard.digester))
    }

    // MARK: An attempt

    private func store(in queue: Group) throws(Problem) {
        let keyToken = queue.configuration.stream.queue?.keyToken ?? 0
        guard keyToken == 0 || keyToken == 2, capturesAll(queue) else {
            let text =
                "SQS can send only to a queue with the subjects \(name.topic).> and with the key"
                + " subject:2 or none. Publish to queue \(name) with NATS or with /v1/publish."
            throw Problem(.unsupportedOperation, text)
        }
        if isFIFO == nil { try prepare(for: queue) }
        // A leader of release 0.4 cannot tie a message to its predecessor.
        var positions: ArraySlice<Int> =
            unsent(onlyFirsts: call.exchange.context.meta.level < .release05)[...]
        var jobs: JobBuffer = JobBuffer(for: positions.lazy.map { self.entries[$0].message })
        let sender: ByteString? = call.userName
        for position in positions {
            let entry: Entry = entries[position]
            jobs.append(entry.subject, payload: entry.message.payload) { block in
                entry.message.appendHeaders(
                    to: &block,
                    id: entry.id,
                    sender: sender,
                    hasKey: keyToken > 0,
                    isFIFO: isFIFO == true
                )
            }
        }
        // The last step must not begin before all publishes are under way.
        inFlightCount = 1
        jobs.withPublishes { publishes in
            var rest: ArraySlice<NATSPublish> = publishes[...]
            while !rest.isEmpty { publishRun(from: &rest, at: &positions, in: queue.id) }
        }
        call.setDeadline(respond)
        didFinishPublish()
    }

    private func capturesAll(_ queue: Group) -> Bool {
        let pattern: [UInt8] = name.subject(forKey: [UInt8(ascii: ">")])
        if queue.configuration.subjects.contains(where: { $0.utf8 == pattern }) { return true }
        let state = call.exchange.context.meta.state
        return entries.allSatisfy {
            state.group(capturing: ByteString(bytes: $0.subject), in: queue.account) == queue.id
        }
    }

    /// Refuses the messages that are invalid for a queue, and gives the others their IDs.
    private func prepare(for queue: Group) throws(Problem) {
        let settings = queue.configuration.stream.queue ?? JobQueue()
        try SendOptions.check(batch, for: settings)
        let sizeMax = min(queue.configuration.sqsMessageSizeMax, call.exchange.client.payloadMax)
        let (level, hashes) = (call.exchange.context.meta.level, call.shard.hashes)
        let invocation: ArraySlice<UInt8>? = call.invocationID
        isFIFO = settings.isFIFO
        if Mutant.sqsGroupSentBackward.isOn, settings.isFIFO { entries.reverse() }
        for position in entries.indices {
            let entry: Entry = entries[position]
            let first: Int? =
                settings.isFIFO ? entries.firstIndex { $0.subject == entry.subject } : nil
            entries[position].group = Groups(rawValue: 1 << (first ?? position))
            do throws(Problem) {
                guard entry.message.size <= sizeMax else { throw .messageTooLarge(limit: sizeMax) }
                try entry.message.check(at: level)
                var id: [UInt8]? = try entry.message.deduplicationID(in: settings, hashes)
                if Mutant.sqsDedupIDIgnored.isOn { id = nil }
                entries[position].id = id ?? repetitionID(of: entry, invocation: invocation)
            } catch {
                outcomes[entry.index] = .failure(error)
                entries[position].state = .finished
            }
        }
    }

    /// Returns the positions of the messages for another attempt, or of each group's first one.
    private func unsent(onlyFirsts: Bool) -> [Int] {
        var (positions, closed): ([Int], Groups) = ([], [])
        for position in entries.indices where !closed.contains(entries[position].group) {
            switch entries[position].state {
            case .finished: break
            case .failed, .inFlight: closed.formUnion(entries[position].group)
            case .waiting, .repeatable:
                if positions.isEmpty { positions.reserveCapacity(entries.count) }
                positions.append(position)
                if onlyFirsts { closed.formUnion(entries[position].group) }
            }
        }
        return positions
    }

    /// Publishes the first messages as a run, and removes them and the rest of their groups.
    private func publishRun(
        from publishes: inout ArraySlice<NATSPublish>,
        at positions: inout ArraySlice<Int>,
        in queue: GroupID
    ) {
        let result = Result { () throws(Problem) in try publish(publishes, in: queue) }
        let count: Int = (try? result.get().count) ?? 1
        var groups: Groups = []
        for (offset, position) in positions.prefix(count).enumerated() {
            let group: Groups = entries[position].group
            entries[position].state = .inFlight(hasPredecessor: groups.contains(group))
            outcomes[entries[position].index] = .failure(Self.unknown)
            groups.formUnion(group)
            inFlightCount += 1
            do throws(Problem) {
                let numbers: Range<UInt64> = try result.get().numbers
                let own: Range<UInt64> = count == 1 ? numbers : numbers.dropFirst(offset).prefix(1)
                try call.exchange.awaitStore(own) { [self] in didStore(at: position, $0) }
            } catch {
                didStore(at: position, .failure(error))
            }
        }
        var rest: (publishes: ArraySlice<NATSPublish>, positions: ArraySlice<Int>) = ([], [])
        for (publish, position) in zip(publishes.dropFirst(count), positions.dropFirst(count))
        where !groups.contains(entries[position].group) {
            rest.publishes.append(publish)
            rest.positions.append(position)
        }
        (publishes, positions) = rest
    }

    private func publish(
        _ publishes: ArraySlice<NATSPublish>,
        in queue: GroupID
    ) throws(Problem) -> (count: Int, numbers: Range<UInt64>) {
        let client: RoutedClient = call.exchange.client
        let result = Result { () throws(Refusal) in
            try client.store(firstOf: publishes, onlyIn: queue, keepingOrder: isFIFO == true)
        }
        guard let run = try result.mapError(Problem.init).get() else {
            throw .unavailable("This node does not route the subject of queue \(name) yet.")
        }
        return run
    }

    // MARK: Outcomes

    private func didStore(at position: Int, _ result: Exchange.StoreResult) {
        switch result {
        case .success(let stored):
            let message: NewMessage = entries[position].message
            let id: [UInt8] = stored.jobID?.text ?? entries[position].id
            let created: Timestamp? = isFIFO == true ? stored.jobID?.created : nil
            outcomes[entries[position].index] = .success(message.result(id: id, created: created))
            entries[position].state = .finished
        case .failure(let problem): didFail(at: position, with: problem)
        }
        didFinishPublish()
    }

    private func didFail(at position: Int, with cause: Problem) {
        var problem: Problem = cause
        if case .inFlight(hasPredecessor: true) = entries[position].state, cause.status == 412 {
            (entries[position].state, problem) = (.waiting, Self.blocked)
        } else if Fault(cause) == .queueDoesNotExist {
            // The next attempt finds out whether the queue is gone, or has only been replaced.
            problem = .unavailable(cause.detail)
        }
        if problem.status == 504 { entries[position].mayBeStored = true }
        let entry: Entry = entries[position]
        // The refusal of a repetition says nothing about the attempts before it.
        if entry.mayBeStored, Fault(problem) == .serviceUnavailable { problem = Self.unknown }
        outcomes[entry.index] = .failure(problem)
        if case .waiting = entry.state { return }
        let isInvalid: Bool = Fault(problem) == .invalidParameterValue && !entry.mayBeStored
        entries[position].state =
            call.mayRepeat(after: problem) ? .repeatable : isInvalid ? .finished : .failed
    }

    private func didFinishPublish() {
        inFlightCount -= 1
        guard inFlightCount == 0 else { return }
        let firsts: [Int] = unsent(onlyFirsts: true)
        let hasWaiting: Bool = firsts.contains {
            if case .waiting = entries[$0].state { true } else { false }
        }
        if hasWaiting, call.shard.now < call.end {
            return call.exchange.later { [self] in call.exchange.attempt(start) }
        }
        guard let first = firsts.first, case .failure(let problem) = outcomes[entries[first].index],
            call.mayRepeat(after: problem)
        else { return call.exchange.attempt(respond) }
        call.recover(from: problem, with: start)
    }

    private func respond() throws(Problem) {
        var open: Groups = []
        for entry in entries {
            if case .finished = entry.state { continue }
            if case .waiting = entry.state, !entry.mayBeStored {
                let isBlocked: Bool = open.contains(entry.group)
                outcomes[entry.index] = .failure(isBlocked ? Self.blocked : Exchange.silence)
            }
            open.formUnion(entry.group)
        }
        call.respond(try batch.result(outcomes))
    }
}

extension TopicConfiguration {
    /// The attribute `MaximumMessageSize`.
    var sqsMessageSizeMax: Int {
        let limit = Int(clamping: stream.messageSizeMax)
        return limit == 0 ? NewMessage.bytesMax : min(limit, NewMessage.bytesMax)
    }
}
