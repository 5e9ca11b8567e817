import WiberBase
import WiberBroker
import WiberCluster
import WiberConsumer
import WiberMeta
import WiberPeerProtocol
import WiberReplica
import WiberShardContext
import WiberTopic

/// Copies one origin into a mirror or a topic with sources, as that topic's leader (decision 40).
///
/// The copier has at most one request or one reply in progress. Its position moves only past
/// messages that are in the log or the open chunk, so any failure just repeats a request.
final class Copier: Job {
    private let context: DeliveryContext
    private let shard: ShardContext
    private let groups: GroupTable
    private let writer: CopyWriter
    private let client: OriginClient
    private let slot: GroupSlot
    private let rules: OriginRules
    private let isDelayQueue: Bool
    let isMirror: Bool
    let origin: TopicConfiguration.Origin

    /// The number of skipped sequences after which a position is logged without any message.
    private static let unloggedMax: UInt64 = 1 << 16

    private enum Phase {
        /// The next request is due at this time.
        case pausing(until: Instant)
        /// The node is confirming that its metadata is current.
        case confirming
        case requesting(OriginRequest, created: Timestamp)
        /// The messages from `offset` on wait for the log.
        case storing(OriginReply, offset: Int)
    }

    private var phase = Phase.pausing(until: .zero)
    /// The position after the messages so far; its sequence is zero until the start is known.
    private var position: CopyPosition
    /// Whether the position comes from a snapshot, and so continues in any origin of this name.
    private var isUnbound: Bool
    /// The origin's group after the last confirmation of the metadata.
    private var confirmedGroup: GroupID?
    /// The creation time of an origin that does not continue this mirror.
    private var rejectedOrigin: Timestamp?
    /// `nil` if the origin is in this cluster.
    private var remote: RemoteOrigin?
    private(set) var status: OriginStatus

    init(
        _ origin: TopicConfiguration.Origin,
        _ slot: GroupSlot,
        _ context: DeliveryContext,
        _ client: OriginClient
    ) {
        self.context = context
        self.client = client
        self.slot = slot
        self.origin = origin
        shard = context.shard
        groups = context.lower.replicas.groups
        writer = context.lower.broker.copies
        isMirror = groups[slot].configuration.isMirror
        isDelayQueue = origin == groups[slot].configuration.delayOrigin
        rules = OriginRules(origin, isSource: !isMirror && !isDelayQueue)
        status = OriginStatus(key: origin.key)
        position =
            context.lower.broker.consumerLog.appendedPositions(slot)[origin.key] ?? CopyPosition()
        isUnbound = position.origin == .zero && position.next > .zero
        let end = groups.withTopic(slot) { ($0.admittedNextSequence, $0.newestTime) }
        if isMirror, end.0 > Sequence(1) {
            (position.next, position.lastTime) = (
                max(position.next, end.0), max(position.lastTime, end.1)
            )
        }

        if position.next > .zero { status.sequence = position.next.previous }
        super.init()
        owner = groups[slot].account
    }

    // MARK: Events

    override func run() {
        if case .storing(let reply, let offset) = phase { store(reply, from: offset) }
        if case .pausing(let until) = phase, until <= shard.now { request() }
    }

    /// Wakes the copier if it may have work.
    func sweep() {
        switch phase {
        case .pausing(let until): if until <= shard.now { context.scheduler.wake(self) }
        case .storing: context.scheduler.wake(self)
        case .confirming, .requesting: break
        }
    }

    /// Continues storing, or tells an origin that waits for acknowledgements about the commit.
    func didCommit() {
        if case .requesting(let request, let created) = phase, request.mayWait,
            committed(from: created) > request.committed,
            let originSlot = groups.slotOfGroup[request.origin],
            groups[originSlot].configuration.stream.retentionPolicy != .limits
                || origin.consumer != nil
        {
            enter(.pausing(until: .zero))
        }
        sweep()
    }

    func close() {
        enter(.confirming)
        context.scheduler.cancel(self)
    }

    func receive(_ reply: OriginReply) {
        guard case .requesting(let request, let created) = phase else { return }
        if let problem = reply.problem { return pause(problem) }
        // The import may have been withdrawn while the request waited for messages.
        if origin.isRemote, remote == nil,
            nameInCluster.flatMap({ groups.slotOfName[$0] }).map({ groups[$0].id })
                != request.origin
        {
            return pause(.notImported)
        }
        status.lastContact = shard.clock.estimate
        if request.from == .zero {
            begin(at: reply.next, of: request.origin, created: created)
        } else if reply.next < request.from {
            pause(.unavailable)
        } else if client.hold(reply) {
            enter(.storing(reply, offset: 0))
        } else {
            enter(.pausing(until: shard.now + .milliseconds(100)))
        }
        sweep()
    }

    func receive(_ answer: RemoteReply) {
        remote?.learn(from: answer, at: shard.now)
        guard let change = answer.change else { return receive(answer.reply) }
        if change == .rewound { position.origin = .zero }  // The next request searches by time.
        guard remote?.created != rejectedOrigin else { return pause(.recreated) }
        enter(.pausing(until: shard.now + .milliseconds(10)))
    }

    private func enter(_ next: Phase) {
        if case .requesting(let request, _) = phase { client.cancel(request.request) }
        if case .storing(let reply, _) = phase { client.release(reply) }
        phase = next
    }

    private func pause(_ problem: OriginStatus.Problem) {
        let isBrief = problem == .missing && remote == nil || problem == .unavailable
        enter(.pausing(until: shard.now + .milliseconds(isBrief ? 100 : 1_000)))
        report(problem)
    }

    private func report(_ problem: OriginStatus.Problem?) {
        guard problem != status.problem else { return }
        status.problem = problem
        groups.markActive(slot)  // The next report of the topic has the news.
        guard let problem, problem != .unavailable else { return }
        let metadata: [(String, any UTF8Text)] = [
            ("topic", groups[slot].qualifiedName), ("origin", origin.fullName),
            ("reason", problem.text),
        ]
        shard.trace(.warning, "copying has stopped", metadata)
    }

    // MARK: Requesting

    private func request() {
        guard let name = nameInCluster else {
            guard !origin.remote.isEmpty else { return pause(.notImported) }
            let known = remote ?? RemoteOrigin(created: position.origin)
            remote = known
            return request(from: known)
        }
        remote = nil
        let cluster = context.lower.cluster
        guard let originSlot = groups.slotOfName[name],
            let created = cluster.meta.state.topic(groups[originSlot].id)?.created
        else { return pause(cluster.topicSync.areTopicsKnown ? .missing : .unavailable) }
        let id = groups[originSlot].id
        guard id == confirmedGroup else { return confirm(id) }
        guard created != rejectedOrigin else { return pause(.recreated) }
        var request = prepareRequest(to: id, created: created)
        request.committed = committed(from: created)
        request.mayWait = status.lastContact > .zero && status.lag == 0 && status.problem == nil
        enter(.requesting(request, created: created))
        client.send(request, to: groups[originSlot].leader, for: self)
    }

    /// The origin in this cluster; `nil` if it is external, and the account does not import it.
    private var nameInCluster: TopicName? {
        let account = groups[slot].account
        guard origin.isRemote else { return TopicName(origin.name, in: account) }
        return shard.accounts.topic(for: origin, importedBy: account, shard.work)
    }

    private func request(from remote: RemoteOrigin) {
        let id = groups[slot].id
        guard id == confirmedGroup else { return confirm(id) }
        let request = prepareRequest(to: id, created: remote.created)
        var read = RemoteRead(
            remote: origin.remote.text,
            stream: origin.name.text,
            request: request
        )
        // A rejected stream is only watched, in case that another one replaces it.
        if remote.created != rejectedOrigin { read.created = remote.created }
        read.account = groups[slot].account
        (read.lastTime, read.pace) = (position.lastTime, remote.pace)
        enter(.requesting(request, created: remote.created))
        client.remotes.send(read, for: self)
    }

    /// Returns the request for the next messages, or for a start by time.
    private func prepareRequest(to id: GroupID, created: Timestamp) -> OriginRequest {
        var request = OriginRequest(
            request: shard.token(),
            origin: id,
            copy: groups[slot].id,
            key: status.key
        )
        if isUnbound { (position.origin, isUnbound) = (created, false) }
        if created != position.origin, !hasHistory {
            let isByTime = origin.startSequence == 0 && origin.startTime > .zero
            let start = isByTime ? .zero : Sequence(max(1, origin.startSequence))
            position = CopyPosition(origin: created, next: start)
        }
        request.since = origin.startSequence == 0 ? origin.startTime : .zero
        if created == position.origin {
            request.from = position.next
        } else {
            request.since = max(request.since, position.lastTime.next)
        }
        if let consumer = origin.consumer {
            request.consumer = consumer.name
        } else {
            request.filters = rules.filters
        }
        return request
    }

    /// Whether an earlier topic of the origin's name has left anything that could be repeated.
    private var hasHistory: Bool {
        guard isMirror else { return position.lastTime > .zero }
        return groups.withTopic(slot) { $0.admittedNextSequence } > Sequence(1)
    }

    /// Confirms the metadata, because a stale origin or setting could cause duplicates.
    private func confirm(_ id: GroupID) {
        enter(.confirming)
        context.lower.cluster.lookups.lookUp { [self] result in
            guard !isCancelled else { return }
            guard case .current = result else { return pause(.unavailable) }
            confirmedGroup = id
            enter(.pausing(until: .zero))
            sweep()
        }
    }

    /// Continues at `start`, which the origin has found by time.
    ///
    /// A restored or recovered origin continues the sequences of the one that it replaces. Any
    /// other origin is new: a source copies all of it, and a mirror cannot.
    private func begin(at start: Sequence, of id: GroupID, created: Timestamp) {
        let isContinued = created == position.origin || start >= position.next
        guard isContinued || !isMirror else {
            rejectedOrigin = created
            return pause(.recreated)
        }
        // A remote does not say whether it was restored, so only its later messages are copied.
        let isRestored =
            remote != nil
            || groups.slotOfGroup[id].flatMap { groups[$0].configuration.restoredFrom } != nil
        position.origin = created
        position.next = max(start, Sequence(1))
        if !isContinued, !isRestored { position = CopyPosition(origin: created, next: Sequence(1)) }
        enter(.pausing(until: .zero))
    }

    /// Returns the sequence of this origin before which all wanted messages are committed here.
    private func committed(from created: Timestamp) -> Sequence {
        guard let logged = context.lower.broker.consumerLog.consumers(slot)?.positions[status.key],
            logged.origin == created
        else { return .zero }
        let end = isMirror ? groups.withTopic(slot) { $0.appliedNextSequence } : .zero
        return max(logged.next, end)
    }

    // MARK: Storing

    private func store(_ reply: OriginReply, from start: Int) {
        var (offset, rest) = (start, UInt64(0))
        var outcome = writer.obstacle(slot) ?? .done
        reply.messages.withUnsafeBytes { bytes in
            var reader = ByteReader(bytes, at: start)
            if case .done = outcome { outcome = storeChunk(&reader, of: reply) }
            offset = bytes.count - reader.remaining
            while (try? OriginReply.message(&reader)) != nil { rest += 1 }
        }
        context.scheduler.charge(bytes: offset - start + 16 * Int(rest))
        (status.lag, status.sequence) = (reply.remaining &+ rest, position.next.previous)
        switch outcome {
        case .done:
            let poll = reply.remaining == 0 ? remote?.nextPoll(at: shard.now) : nil
            enter(.pausing(until: poll ?? .zero))
            report(nil)
        case .chunkFull:
            phase = .storing(reply, offset: offset)
            context.scheduler.requeue(self)
        case .later: phase = .storing(reply, offset: offset)
        case .refused(let problem): pause(problem)
        }
    }

    /// Stores messages until the open chunk is full, and logs the position if that is needed.
    private func storeChunk(_ reader: inout ByteReader, of reply: OriginReply) -> CopyWriter.Outcome
    {
        let logged = context.lower.broker.consumerLog.appendedPositions(slot)[status.key]
        if isMirror, logged?.origin != position.origin {
            // A mirror's position follows from its messages, but the origin's identity does not.
            writer.log(position, for: status.key, slot)
            return .chunkFull
        }
        var (outcome, count) = (CopyWriter.Outcome.done, UInt64(0))
        while reader.remaining > 0, case .done = outcome {
            var after = reader
            guard let message = try? OriginReply.message(&after), message.sequence >= position.next,
                message.sequence < reply.next
            else {
                outcome = .refused(.unavailable)
                break
            }
            guard count == 0 || context.scheduler.hasBudget else {
                outcome = .chunkFull
                break
            }
            context.scheduler.charge(bytes: rules.cost(of: message))
            outcome = store(message)
            guard case .done = outcome else { break }
            (reader, count) = (after, count + 1)
            (position.next, position.lastTime) = (message.sequence.next, message.time)
        }
        // A promoted standby must not reuse the sequences of messages that the origin has deleted.
        if case .done = outcome, isMirror, remote != nil {
            outcome = writer.skip(to: reply.next, slot)
            groups.markDirty(slot)
        }
        if case .done = outcome {
            (position.next, position.lastTime) = (
                reply.next, max(position.lastTime, reply.lastTime)
            )
        }
        client.copyCount += count
        if isLogDue(after: logged, hasCopied: count > 0) {
            writer.log(position, for: status.key, slot)
        }
        if case .chunkFull = outcome { context.lower.broker.commits.finishChunk(slot) }
        if count > 0 { groups.markDirty(slot) }
        return outcome
    }

    private func isLogDue(after logged: CopyPosition?, hasCopied: Bool) -> Bool {
        if Mutant.positionNotLogged.isOn, logged != nil { return false }
        if !isMirror, hasCopied || logged?.origin != position.origin { return true }
        let end = isMirror ? groups.withTopic(slot) { $0.admittedNextSequence } : .zero
        let known = max(logged?.next ?? .zero, end)
        return position.next.rawValue >= known.rawValue + Self.unloggedMax
            && writer.obstacle(slot) == nil
    }

    private func store(_ message: Message) -> CopyWriter.Outcome {
        // A stored timestamp advances the clock of the whole cluster.
        if isMirror, remote != nil, message.time > shard.clock.clientLimit.hlc {
            return .refused(.future)
        }
        let size = message.body.payload.count + (message.body.headers?.count ?? 0)
        return rules.withCopy(of: message, origin: position.origin) { copy in
            guard !isDelayQueue else { return writer.release(copy.body, slot) }
            return isMirror
                ? writer.mirror(copy, size: size, slot) : writer.append(copy.body, size: size, slot)
        }
    }
}
