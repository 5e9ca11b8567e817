import WiberBase
import WiberBroker
import WiberCluster
import WiberConsumer
import WiberDelivery
import WiberMeta
import WiberPeerProtocol
import WiberReplica
import WiberShardContext
import WiberTopic

/// Copies one origin in this cluster into a mirror or a topic with sources
/// (docs/design/copies.md#logged-positions).
///
/// The copier has at most one request or one reply in progress, so any failure just repeats a
/// request.
final class Copier: Routine, OriginCopier {
    private let context: CopyContext
    private let shard: ShardContext
    private let groups: GroupTable
    private let client: OriginClient
    private let slot: GroupSlot
    private let origin: TopicConfiguration.Origin
    let target: CopyTarget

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
    private lazy var retryID = context.retries.makeID()
    /// Whether the position comes from a snapshot, and so continues in any origin of this name.
    private var isUnbound: Bool
    /// The origin's group after the last confirmation of the metadata.
    private var confirmedGroup: GroupID?
    /// The creation time of an origin that does not continue this mirror.
    private var rejectedOrigin: Timestamp?
    private(set) var isMisplaced = false

    init(
        _ origin: TopicConfiguration.Origin,
        _ slot: GroupSlot,
        _ context: CopyContext,
        _ client: OriginClient
    ) {
        self.context = context
        self.client = client
        self.slot = slot
        self.origin = origin
        shard = context.shard
        groups = context.lower.replicas.groups
        target = CopyTarget(origin, isExternal: false, slot, context)
        let logged = context.lower.broker.consumerLog.appendedPositions(slot)[origin.key]
        isUnbound = logged?.origin == .zero
        super.init()
        owner = groups[slot].account
    }

    // MARK: Events

    override func run() {
        if case .storing(let reply, let offset) = phase { store(reply, from: offset) }
        if case .pausing(let until) = phase, until <= shard.now { request() }
    }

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

    /// The origin deletes the consumer of a removed copy by itself.
    func close(isRemoved: Bool) {
        enter(.confirming)
        context.scheduler.cancel(self)
        context.retries.remove(retryID)
    }

    func receive(_ reply: OriginReply) {
        guard case .requesting(let request, let created) = phase else { return }
        if let problem = reply.problem { return pause(problem) }
        // The import may have been withdrawn while the request waited for messages.
        if origin.isRemote,
            shard.localName(of: origin, in: owner).flatMap({ groups.slotOfName[$0] })
                .map({ groups[$0].id }) != request.origin
        {
            return pause(.notImported)
        }
        target.status.lastContact = shard.clock.estimate
        if request.from == .zero {
            begin(at: reply.next, of: request.origin, created: created)
        } else if reply.next < request.from {
            pause(.unavailable)
        } else if client.hold(reply, for: owner) {
            enter(.storing(reply, offset: 0))
        } else {
            enter(.pausing(until: shard.now + .milliseconds(100)))
        }
        sweep()
    }

    private func enter(_ next: Phase) {
        if case .requesting(let request, _) = phase { client.cancel(request.request) }
        if case .storing(let reply, _) = phase { client.release(reply, for: owner) }
        phase = next
    }

    private func pause(_ problem: OriginStatus.Problem) {
        let isBrief = problem == .missing || problem == .unavailable
        var pause = Instant.Span.milliseconds(isBrief ? 100 : 1_000)
        // An election ends soon, and must not wait behind the origins that do not exist.
        if problem != .unavailable {
            pause = context.retries.pause(retryID, atLeast: pause, for: origin, in: owner) {
                [unowned self] in
                if case .pausing = phase { phase = .pausing(until: .zero) }
                sweep()
            }
        }
        enter(.pausing(until: shard.now + pause))
        target.report(problem)
    }

    // MARK: Requesting

    private func request() {
        guard let name = shard.localName(of: origin, in: owner) else {
            isMisplaced = true
            return pause(.notImported)
        }
        let cluster = context.lower.cluster
        guard let originSlot = groups.slotOfName[name],
            let created = cluster.meta.state.topic(groups[originSlot].id)?.created
        else { return pause(cluster.topicSync.areTopicsKnown ? .missing : .unavailable) }
        let id = groups[originSlot].id
        guard id == confirmedGroup else { return confirm(id) }
        guard created != rejectedOrigin else { return pause(.recreated) }
        guard
            origin.mode != .passive
                || groups[originSlot].configuration.stream.retentionPolicy == .limits
        else { return pause(.consumerRefused) }
        guard followPromotion(of: originSlot, created: created) else { return pause(.unavailable) }
        var request = prepareRequest(to: id, created: created)
        let status = target.status
        request.committed = committed(from: created)
        request.mayWait = status.lastContact > .zero && status.lag == 0 && status.problem == nil
        guard case .pausing = phase else { fatalError("a request beside another one") }
        enter(.requesting(request, created: created))
        client.send(request, to: groups[originSlot].leader) { self.receive($0) }
    }

    /// Keeps the position in another account's topic, which is promoted at another time than this one.
    ///
    /// - Returns: `false` if the source must wait for that promotion.
    private func followPromotion(of originSlot: GroupSlot, created: Timestamp) -> Bool {
        let position = target.position
        guard created != position.origin, origin.isRemote, !target.isMirror else { return true }
        let topic = groups[originSlot].configuration
        guard topic.history?.high != position.origin.rawValue else { return false }
        if let fork = topic.fork, fork.history.high == position.origin.rawValue {
            target.position.origin = created
            target.position.next = min(position.next, max(fork.end, origin.firstSequence))
        }
        return true
    }

    /// Returns the request for the next messages, or for a start by time.
    private func prepareRequest(to id: GroupID, created: Timestamp) -> OriginRequest {
        var request = OriginRequest(
            request: shard.token(),
            origin: id,
            copy: groups[slot].id,
            key: target.status.key
        )
        if isUnbound { (target.position.origin, isUnbound) = (created, false) }
        if created != target.position.origin, !hasHistory || isPromotedQueue(created) {
            target.position = CopyPosition(origin: created, next: origin.firstSequence)
        }
        request.since = origin.startSequence == 0 ? origin.startTime : .zero
        if created == target.position.origin {
            request.from = target.position.next
        } else {
            request.since = max(request.since, target.position.lastTime.next)
        }
        if let consumer = origin.consumer {
            request.consumer = consumer.name
        } else {
            request.filters = target.rules.filters
        }
        return request
    }

    /// Whether an earlier topic of the origin's name has left anything that could be repeated.
    private var hasHistory: Bool {
        target.isMirror ? target.hasMirrored : target.position.lastTime > .zero
    }

    /// Returns whether the origin is a delay queue that has its time of creation from a failover.
    ///
    /// The failover has unbound a position in this queue. Any other one says nothing about its messages.
    private func isPromotedQueue(_ created: Timestamp) -> Bool {
        target.isDelayQueue && context.lower.cluster.meta.state.roles[owner]?.promotedAt == created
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
        let isContinued = created == target.position.origin || start >= target.position.next
        guard isContinued || !target.isMirror else {
            rejectedOrigin = created
            return pause(.recreated)
        }
        let isRestored =
            groups.slotOfGroup[id].flatMap { groups[$0].configuration.restoredFrom } != nil
        (target.position.origin, target.position.next) = (created, max(start, Sequence(1)))
        if !isContinued, !isRestored {
            target.position = CopyPosition(origin: created, next: Sequence(1))
        }
        enter(.pausing(until: .zero))
    }

    /// Returns the sequence of this origin before which all wanted messages are committed here.
    private func committed(from created: Timestamp) -> Sequence {
        let positions = context.lower.broker.consumerLog.consumers(slot)?.positions
        guard let logged = positions?[target.status.key], logged.origin == created else {
            return .zero
        }
        let end = target.isMirror ? groups.withTopic(slot) { $0.appliedNextSequence } : .zero
        return max(logged.next, end)
    }

    // MARK: Storing

    private func store(_ reply: OriginReply, from start: Int) {
        var offset = start
        switch target.store(reply, from: &offset) {
        case .done:
            enter(.pausing(until: .zero))
            target.report(nil)
            context.retries.didRecover(retryID)
        case .chunkFull:
            phase = .storing(reply, offset: offset)
            context.scheduler.requeue(self)
        case .later: phase = .storing(reply, offset: offset)
        case .refused(let problem): pause(problem)
        }
    }
}

extension TopicConfiguration.Origin {
    /// The sequence at which a new copy starts; zero if it starts by time.
    var firstSequence: Sequence {
        startSequence == 0 && startTime > .zero ? .zero : Sequence(max(1, startSequence))
    }
}
