package import WiberBase
package import WiberBroker
import WiberClientProtocols
import WiberConsumer
import WiberDelivery
import WiberJetStream
import WiberReplica
import WiberShardContext
import WiberTopic

/// Receives the JetStream requests for the topics that this node leads.
///
/// Pulls, acknowledgements and flow control replies for a known consumer are performed at once,
/// and direct gets wait for a read index of their own.
/// Every other request first waits until a majority has confirmed the leadership, and until the
/// publishes before it are applied (docs/design/reads.md#linearizable-reads).
package final class LeaderRequests: RequestHandler, TopicComponent {
    private let shard: ShardContext
    private let groups: GroupTable
    private let readIndex: ReadIndex
    private let publisher: Publisher
    private let fences: FenceTable
    private let consumers: ConsumerService
    private let output: ClientOutput
    private let responder: Responder
    private let streamAPI: StreamAPI
    private let consumerAPI: ConsumerAPI
    private let scheduleAPI: ScheduleAPI

    /// The maximum size of all waiting requests, in bytes.
    private static let waitingBytesMax = 32 << 20
    private static let timeout = Instant.Span.seconds(5)

    private struct Waiting {
        let request: StoredRequest
        let horizon: Sequence
        /// The entry with the removals that earlier acknowledgements have caused.
        let fence: LogIndex
        let deadline: Instant
    }

    private final class Queue {
        let account: AccountName
        var requests = RingBuffer<Waiting>()
        /// The number of first requests that arrived before a successful confirmation began.
        var confirmedCount = 0
        /// The number of first requests that the confirmation in progress covers, if there is one.
        var confirmingCount: Int?
        /// Whether the queue is in `yielded`.
        var hasYielded = false

        init(_ account: AccountName) { self.account = account }
    }

    /// The requests that wait, by slot.
    private var queues: [GroupSlot: Queue] = [:]
    private var budget: SharedBudget
    private var pullParser = PullParser()
    /// The queues with ready requests for which a turn had no budget, next first.
    private let yielded = FairQueue<(slot: GroupSlot, queue: Queue)>()

    init(
        _ lower: JetStreamDependencies,
        _ responder: Responder,
        _ streamAPI: StreamAPI,
        _ consumerAPI: ConsumerAPI
    ) {
        shard = lower.shard
        groups = lower.replicas.groups
        readIndex = lower.replicas.readIndex
        publisher = lower.broker.publisher
        fences = lower.broker.fences
        consumers = lower.consumers
        output = lower.output
        budget = SharedBudget(limit: Self.waitingBytesMax, shard.tenancy)
        self.responder = responder
        self.streamAPI = streamAPI
        self.consumerAPI = consumerAPI
        scheduleAPI = ScheduleAPI(streamAPI.jobs.services, responder)
    }

    // MARK: - RequestHandler

    package func perform(_ request: LeaderRequest, _ slot: GroupSlot) {
        guard let subject = JetStreamSubject(request.subject), passesFence(request, slot) else {
            return
        }
        if subject.endpoint == .directGet {
            return consumers.directGets.perform(request.message, slot)
        }
        if subject.endpoint == .snapshotAck {
            _ = streamAPI.snapshots.acknowledge(subject, in: groups[slot].account)
            return
        }
        if subject.endpoint.isDataPath, let topic = consumers[slot] {
            if let consumer = topic[subject.consumer] { return perform(request, subject, consumer) }
            guard request.reply != nil else { return }
        }
        consumers.hurry(slot)
        let stored = StoredRequest(request)
        guard budget.admits(stored.byteCount, in: groups[slot].account) else {
            return responder.refuse(
                request.message,
                subject.endpoint,
                in: groups[slot].account,
                .tooManyRequests,
                or: .leadershipChange
            )
        }
        let queue = queues[slot] ?? Queue(groups[slot].account)
        budget.charge(stored.byteCount, to: queue.account)
        queues[slot] = queue
        let horizon = groups.withTopic(slot) { $0.admittedNextSequence }
        let fence = consumers[slot]?.logRemovals() ?? .zero
        queue.requests.append(
            Waiting(
                request: stored,
                horizon: horizon,
                fence: fence,
                deadline: shard.now + Self.timeout
            )
        )
        groups.markDirty(slot)
    }

    package func refuse(_ request: LeaderRequest, in account: AccountName, isTopicDeleted: Bool) {
        guard let endpoint = JetStreamSubject(request.subject)?.endpoint else { return }
        let message = request.message
        if isTopicDeleted {
            responder.refuse(message, endpoint, in: account, .streamNotFound, or: .noResponders)
        } else {
            responder.refuse(message, endpoint, in: account, .unavailable, or: .leadershipChange)
        }
    }

    /// Fails a read or a request about a job queue, and leaves the others to the client's timeout.
    package func didLose(_ request: LeaderRequest, in account: AccountName) {
        // The requester repeats a node's own request, or gives it up.
        guard let endpoint = JetStreamSubject(request.subject)?.endpoint,
            endpoint.row.isAboutJobs || endpoint.kind == .read && endpoint != .directGet,
            let reply = request.reply, !Requester.isDirectReply(reply)
        else { return }
        let error: APIError = endpoint.isAdministrative ? .outcomeUnknown : .unavailable
        responder.fail(endpoint, reply: Array(reply), in: account, error)
    }

    /// Acknowledgements of all kinds are repeated, because a lost one blocks its message.
    package func repetition(of request: LeaderRequest) -> LeaderRequest? {
        guard JetStreamSubject(request.subject)?.endpoint == .acknowledge else { return nil }
        guard request.payload.starts(with: "+NXT".utf8) else { return request }
        // The client gets a status for the pull request, and sends another.
        let nothing = UnsafeRawBufferPointer(start: nil, count: 0)
        return LeaderRequest(NATSPublish(subject: request.subject, payload: nothing))
    }

    package func willForwardRequests() { output.outlet?.flushInterest() }

    // MARK: - Waiting requests

    /// Performs the waiting requests of a topic that are ready, in order.
    package func endTurn(of slot: GroupSlot) {
        streamAPI.editor.endTurn(of: slot)
        streamAPI.exports.endTurn(of: slot)
        streamAPI.jobs.tasks.endTurn(of: slot)
        defer { streamAPI.jobs.tasks.resume(isOwed: false) }
        guard !queues.isEmpty, let queue = queues[slot] else { return }
        confirm(queue, slot)
        if !queue.hasYielded { shard.work.perform(.requests) { performReady(queue, slot) } }
    }

    var hasYielded: Bool { !yielded.isEmpty }

    /// Lets the topics take turns whose requests did not fit into the last turn.
    func resumeYielded() {
        guard hasYielded else { return }
        shard.work.perform(.requests) {
            while !shard.work.isExhausted, let (slot, queue) = yielded.popFirst() {
                queue.hasYielded = false
                guard queues[slot] === queue else { continue }
                performReady(queue, slot)
                groups.markDirty(slot)
            }
        }
    }

    private func performReady(_ queue: Queue, _ slot: GroupSlot) {
        while queue.confirmedCount > 0, let first = queue.requests.first, isReady(first, slot) {
            guard !shard.work.isExhausted else {
                queue.hasYielded = true
                return yielded.append((slot, queue), for: queue.account)
            }
            popFirst(queue, slot)
            shard.work.charge(steps: 32)
            shard.work.charge(formatted: first.request.payload.count)
            first.request.withRequest { performConfirmed($0, horizon: first.horizon, slot) }
        }
    }

    /// Does nothing, because the retirement of the slot's replica has emptied its queue.
    package func reset(_ slot: GroupSlot) {}

    /// Passes the waiting requests on to the next leader.
    ///
    /// None of them has taken effect. A queue's purge is refused instead: its sender may have
    /// repeated it meanwhile, and a late copy would remove jobs that were added after the response.
    package func stopLeading(_ slot: GroupSlot) {
        streamAPI.exports.stopLeading(slot)
        guard !queues.isEmpty, let queue = queues[slot] else { return }
        while let first = queue.requests.first {
            popFirst(queue, slot)
            first.request.withRequest { request in
                guard JetStreamSubject(request.subject)?.endpoint == .queuePurge else {
                    return publisher.enqueue(request: request, slot)
                }
                refuse(request, in: queue.account, isTopicDeleted: false)
            }
        }
    }

    /// Refuses the requests that have waited too long, and retries the others.
    func sweep() {
        for slot in queues.keys.sorted() {
            while let queue = queues[slot], let first = queue.requests.first,
                first.deadline <= shard.now
            {
                popFirst(queue, slot)
                first.request.withRequest {
                    refuse($0, in: groups[slot].account, isTopicDeleted: false)
                }
            }
            groups.markDirty(slot)
        }
    }

    private func confirm(_ queue: Queue, _ slot: GroupSlot) {
        guard queue.confirmingCount == nil, queue.confirmedCount < queue.requests.count else {
            return
        }
        queue.confirmingCount = queue.requests.count
        readIndex.request(slot) { [unowned self] result in
            if case .applied = result {
                queue.confirmedCount = queue.confirmingCount ?? 0
            }
            queue.confirmingCount = nil
            groups.markDirty(slot)
        }
    }

    private func isReady(_ waiting: Waiting, _ slot: GroupSlot) -> Bool {
        publisher.mayPerformRequests(slot) && consumers[slot]?.holdsCommands != true
            && (consumers[slot] != nil || groups[slot].configuration.isRestoring)
            && groups.withTopic(slot) { $0.appliedNextSequence } >= waiting.horizon
            && groups[slot].applied >= waiting.fence
    }

    private func popFirst(_ queue: Queue, _ slot: GroupSlot) {
        budget.charge(-(queue.requests.popFirst()?.request.byteCount ?? 0), to: queue.account)
        queue.confirmedCount = max(0, queue.confirmedCount - 1)
        queue.confirmingCount = queue.confirmingCount.map { max(0, $0 - 1) }
        if queue.requests.isEmpty { queues[slot] = nil }
    }

    // MARK: - Performing requests

    private func performConfirmed(_ sent: LeaderRequest, horizon: Sequence, _ slot: GroupSlot) {
        let message = sent.message
        guard let subject = JetStreamSubject(message.subject), passesFence(sent, slot) else {
            return
        }
        guard !subject.endpoint.isDataPath else {
            if let consumer = consumers[slot]?[subject.consumer] {
                return perform(sent, subject, consumer)
            }
            return responder.refuse(
                message,
                subject.endpoint,
                in: groups[slot].account,
                .consumerNotFound,
                or: .noResponders
            )
        }
        var request = APIRequest(subject, message, in: groups[slot].account)
        (request.horizon, request.isFenced) = (horizon, sent.fence != nil)
        if request.endpoint.isScheduleRequest {
            let grant = sent.deniedPatterns.map { PublishGrant(encoded: Array($0)) }
            return scheduleAPI.perform(request, with: grant, slot)
        }
        guard request.endpoint.isConsumerRequest else {
            if request.endpoint == .messageDelete || request.endpoint == .moveStart {
                request.rules = sent.deniedPatterns.map { Array($0) }
            }
            return streamAPI.perform(request, asLeaderOf: slot)
        }
        guard let topic = consumers[slot] else { return responder.fail(request, .streamRestoring) }
        if request.endpoint == .consumerStepDown, topic[request.consumer] != nil {
            return streamAPI.stepDown(request, slot)
        }
        // An update keeps the open messages of the old filters.
        if sent.deniedPatterns != nil,
            let new = ConsumerCreateRequest.uncheckedSettings(request.payload),
            let old = topic[request.consumer.isEmpty ? new.name : request.consumer],
            !admit(sent, subject, to: old)
        {
            return
        }
        // A reader with an older lease must not get the messages of new filters.
        // A lease asks for the state of its consumer only when its reader has left.
        if sent.fence != nil {
            topic[request.consumer]?.endResumingPulls(hasLeft: request.endpoint == .consumerInfo)
        }
        consumerAPI.perform(request, topic, slot)
    }

    /// Refuses a request whose sender may have lost its lease.
    private func passesFence(_ request: LeaderRequest, _ slot: GroupSlot) -> Bool {
        if Mutant.requestsNotFenced.isOn { return true }
        guard let fence = request.fence, let epoch = fences.refusal(of: fence, slot) else {
            return true
        }
        if let reply = request.reply {
            let status = JetStreamReply.Status.headers(fencedAt: epoch)
            output[groups[slot].account].send(headers: status, to: Array(reply))
        }
        return false
    }

    /// Refuses a request if the consumer's filters overlap its denied patterns.
    private func admit(
        _ request: LeaderRequest,
        _ subject: JetStreamSubject,
        to consumer: ConsumerRunner
    ) -> Bool {
        guard let patterns = request.deniedPatterns else { return true }
        let hidden = patterns.split(separator: UInt8(ascii: " ")).map { Array($0) }
        let topic = ByteString(bytes: subject.stream)
        do {
            try PatternComparisons(shard.work).check(
                consumer.definition.configuration.filters,
                against: hidden,
                in: topic
            )
        } catch {
            // A client would take any reply to an acknowledgement for a confirmation.
            if subject.endpoint != .acknowledge {
                responder.refuse(request.message, subject.endpoint, in: consumer.account, error)
            }
            return false
        }
        return true
    }

    private func perform(
        _ request: LeaderRequest,
        _ subject: JetStreamSubject,
        _ consumer: ConsumerRunner
    ) {
        guard admit(request, subject, to: consumer) else { return }
        let reply = request.reply.map { Array($0) }
        if case .undelivered = request.role {
            guard let jobs = try? UndeliveredJobs(encoded: request.payload) else { return }
            consumer.takeBack(jobs, reply: reply)
        } else if case .departure = request.role {
            if let worker = request.worker { consumer.noteDeparture(of: worker) }
        } else if subject.endpoint == .acknowledge {
            guard let delivery = AckSubject.parse(subject.rest) else { return }
            guard !consumer.isOfQueue else { return answer(request, to: delivery, consumer) }
            consumer.acknowledge(
                Acknowledgement(payload: request.payload),
                of: delivery,
                reply: reply
            )
        } else if subject.endpoint == .flowControl {
            guard let number = FlowControlSubject.parse(subject.rest) else { return }
            consumer.confirmFlow(number, storedThrough: Sourcing.lastStored(in: request.payload))
        } else if let reply {
            pull(request.payload, of: request, inbox: reply, consumer)
        }
    }

    private func pull(
        _ payload: UnsafeRawBufferPointer,
        of sent: LeaderRequest,
        inbox: [UInt8],
        _ consumer: ConsumerRunner
    ) {
        switch pullParser.parse(payload) {
        case .success(var request):
            if case .pull(let origin) = sent.role { request.origin = origin }
            request.worker = sent.worker.map(consumer.noteWorker) ?? 0
            consumer.pull(request, inbox: inbox)
        case .failure(let error): output[consumer.account].send(error.status, to: inbox)
        }
    }

    private func answer(_ request: LeaderRequest, to delivery: Delivery, _ queue: ConsumerRunner) {
        let reply = request.reply.map { Array($0) }
        guard !request.payload.starts(with: "+NXT".utf8) else {
            queue.answer(.done(result: nil), to: delivery, reply: nil)
            let rest = UnsafeRawBufferPointer(rebasing: request.payload.dropFirst(4))
            return reply.map { pull(rest, of: request, inbox: $0, queue) } ?? ()
        }
        // Only a node has a private reply subject, and it has checked the permission for each answer.
        if let reply, request.reply.map(NATSReserved.isPrivate) == true,
            let run = AnswerRun(payload: request.payload)
        {
            shard.work.charge(steps: 8 * run.entries.count)
            return queue.answer(run, from: request.worker.map(queue.noteWorker) ?? 0, reply: reply)
        }
        if request.payload.count > 64 { shard.work.charge(formatted: request.payload.count) }
        do {
            let answer = try JobAnswer(payload: request.payload)
            let worker = request.worker.map(queue.noteWorker) ?? 0
            queue.answer(answer, to: delivery, from: worker, reply: reply)
        } catch {
            if let reply { output[queue.account].send(payload: error.answerPayload, to: reply) }
        }
    }

    var queueLimits: [QueueLimit] {
        [QueueLimit("bytes of requests on the leader", budget.used, limit: Self.waitingBytesMax)]
    }
}

extension APIError {
    fileprivate static let streamRestoring = APIError(
        500,
        10_118,
        "stream is offline: its consumers start when its restore has finished"
    )
}
