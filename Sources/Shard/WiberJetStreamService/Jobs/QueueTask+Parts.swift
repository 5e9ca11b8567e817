import WiberBase
import WiberBroker
import WiberCluster
import WiberConsumer
import WiberDelivery
import WiberJetStream
import WiberMeta
import WiberReplica
import WiberShardContext
import WiberTopic

/// The requests to the three topics of a queue.
extension QueueTask {
    /// Why the jobs of this topic cannot be changed, or `nil` if they can.
    var refusalOfChanges: APIError? {
        let topic = groups[slot].configuration
        if topic.isInert { return .badJobRequest(topic.inertText) }
        guard topic.keepFrom != nil || topic.stream.deniesDelete else { return nil }
        return .badJobRequest("Topic \(topic.name) denies deletes or has a retention hold.")
    }

    /// The sequence of the delay queue before which all due jobs are committed in this topic.
    var copiedEnd: UInt64 {
        let origin = DelayQueue.origin(for: name)
        guard let position = broker.consumerLog.consumers(slot)?.positions[origin.key],
            let other = knownSlot(of: .delayed)
        else { return 0 }
        let created = services.lower.cluster.meta.state.topic(groups[other].id)?.created
        // A restored position has no origin, and that of a standby names the primary's topic.
        let applies =
            position.origin == created || position.origin == .zero
            || groups[slot].configuration.isInert
        return applies ? position.next.rawValue : 0
    }

    /// Runs a step once this topic has the due jobs that a cancel or a purge has left.
    func awaitDueJobs(of reply: PartReply, then step: @escaping Step) {
        guard reply.lastDue > 0 else { return step() }
        awaitMove(to: .jobs, until: { [self] in copiedEnd > reply.lastDue }, then: step)
    }

    /// Runs a step once each copy from an interrupted redrive is applied, or can never be stored.
    ///
    /// This covers the letters that were gone when the dead-letter topic sent `reply`.
    func fenceRedrives(before reply: PartReply, then step: @escaping Step) {
        guard let dead = knownSlot(of: .dead) else { return step() }
        let token = Fence.Token(lease: reply.redriveTerm, attempt: reply.redriveAttempt)
        broker.fences.raise(groups[dead].id.rawValue, to: token, slot)
        let topic = PartReader(task: self)
        let end = groups.withTopic(slot) { $0.admittedNextSequence }
        wait(until: { topic.end >= end }, then: step)
    }

    /// Whether a job from `start` on has moved to the dead letters under this leader.
    func hasDeadLetters(from start: Sequence) -> Bool {
        workers?.newestDeadLetter ?? .zero >= start
    }

    /// Lets the leader of one of the queue's topics perform a request.
    func ask(
        _ target: JobQueue.Part,
        _ request: PartRequest,
        then next: @escaping (PartReply) -> Void
    ) {
        guard target != part else { return perform(request, then: next) }
        let subject = Endpoint.jobInfo.subject(
            bytes: key.isEmpty ? [name.utf8] : [name.utf8, key.utf8]
        )
        call(target, subject, PartRequest.table.encode(request), PartReply.table, then: next)
    }

    /// Sends any request to another topic of the queue; the response is blank if that does not exist.
    func call<Response>(
        _ target: JobQueue.Part,
        _ subject: [UInt8],
        _ payload: [UInt8],
        _ table: FieldTable<Response>,
        then next: @escaping (Response) -> Void
    ) {
        let again = { [self] in call(target, subject, payload, table, then: next) }
        guard let other = knownSlot(of: target) else {
            return services.lower.lookups.lookUp { [self] result in
                then { [self] in
                    guard case .current = result else { return abandon() }
                    if knownSlot(of: target) == nil { next(table.blank) } else { again() }
                }
            }
        }
        send(payload, on: subject, to: other) { [self] json in
            shard.work.charge(formatted: json.count)
            if let error = APIError(response: json) {
                return error == .tooManyRequests || error == .unavailable
                    ? later(again) : fail(error)
            }
            guard let response = try? table.decode(json) else { return abandon() }
            next(response)
        }
    }

    /// Performs a request in the topic that this node leads.
    func perform(_ request: PartRequest, then next: @escaping (PartReply) -> Void) {
        if [.cancel, .release, .purge].contains(request.action) {
            if let error = refusalOfChanges { return fail(error) }
            interruption = .outcomeUnknown
        }
        switch request.action {
        case .find, .cancel: PartSearch(request, self, completion: next).start()
        case .list: PartListing(request.query, self, completion: next).start()
        case .count: PartCount(request, self, completion: next).start()
        case .purge: PartPurge(request, self, completion: next).start()
        case .release: release(Sequence(request.from)) { next(PartReply()) }
        }
    }

    /// Makes a delayed job due, and repeats that in case the topic reloads its timers.
    private func release(_ sequence: Sequence, then next: @escaping Step) {
        let topic = PartReader(task: self)
        guard !topic.isRemoved(sequence) else { return next() }
        broker.timers.fireNow(sequence, slot)
        let time = shard.now + .milliseconds(500)
        let isOver = { [shard] in topic.isRemoved(sequence) || shard.now >= time }
        wait(until: isOver) { [self] in release(sequence, then: next) }
    }

    private func knownSlot(of target: JobQueue.Part) -> GroupSlot? {
        guard let other = groups.slot(named: target.topic(of: name).utf8, in: account),
            groups[other].configuration.intended.stream.queue?.part == target
        else { return nil }
        return other
    }
}
