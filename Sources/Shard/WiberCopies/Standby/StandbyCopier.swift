import WiberBackup
import WiberBase
import WiberBroker
import WiberCluster
import WiberDelivery
import WiberJetStream
import WiberPeerProtocol
import WiberReplica
import WiberShardContext
import WiberTopic

/// Copies the messages of a primary's topic into its standby, as parts of a backup
/// (docs/design/standby.md#following-a-primary).
///
/// Unlike a delivery, a part has each message as it is stored, and the IDs of deleted ones.
final class StandbyCopier: Routine, OriginCopier {
    private struct Part {
        var messages: Validated<ArraySlice<ImportedMessage>>
        /// The sequence at which the next part starts.
        var end = Sequence.zero
        /// An upper bound on the number of the origin's messages after this part.
        var remaining: UInt64 = 0
        let lease: StandbyMemory.Lease
    }

    private enum Phase {
        case pausing(until: Instant)
        /// The node is confirming its metadata, or the primary has yet to answer.
        case waiting
        case storing(Part)
        /// The origin is idle, and the supervisor will say when it changes
        /// (docs/design/copies.md#link-health).
        case asleep
    }

    private let context: CopyContext
    private let shard: ShardContext
    private let groups: GroupTable
    private let links: OriginLinks
    let target: CopyTarget
    let isMisplaced = false

    private lazy var client = PrimaryClient(target, shard, links) { [unowned self] in
        context.scheduler.wake(self)
    }
    private lazy var local = LocalClient(owner, context, links) { [unowned self] in
        context.scheduler.wake(self)
    }
    private lazy var order = CopyOrder(target.slot, context)
    private var phase = Phase.pausing(until: .zero)
    /// Whether the topic is known not to be promoted.
    private var isConfirmed = false
    /// Whether the last part has reached the end, so that the next one is probably small.
    private var isCaughtUp = false
    /// Whether the origin has changed since the last request was sent.
    private var hasNews = false
    /// Whether the last read of the saved topic has failed, so that the primary is asked next.
    private var skipsSeed = false
    private var continuity = LogContinuity()
    /// The ends of the uncommitted parts that have caught up with an origin that has schedules.
    private var caughtUpEnds: [Sequence] = []

    init(
        _ origin: TopicConfiguration.Origin,
        _ slot: GroupSlot,
        _ context: CopyContext,
        _ links: OriginLinks
    ) {
        (self.context, self.links) = (context, links)
        (shard, groups) = (context.shard, context.lower.replicas.groups)
        target = CopyTarget(origin, isExternal: true, slot, context)
        super.init()
        owner = target.account
        if hasMoves { target.status.sequence = .zero }
    }

    override func run() {
        client.run()
        local.run()
        if case .storing(let part) = phase { store(part) }
        if case .pausing(let until) = phase, until <= shard.now { request() }
        if !isAsleep { context.scheduler.wake(self, by: shard.now + .seconds(1)) }
    }

    func sweep() {
        reportCaughtUp()
        switch phase {
        case .pausing(let until): if until <= shard.now { context.scheduler.wake(self) }
        case .storing: context.scheduler.wake(self)
        case .waiting: break
        case .asleep: if !maySleep { originChanged() }
        }
    }

    func didCommit() { sweep() }

    var isAsleep: Bool { if case .asleep = phase { true } else { false } }

    func originChanged() {
        hasNews = true
        guard isAsleep else { return }
        phase = .pausing(until: .zero)
        context.scheduler.wake(self)
    }

    func close(isRemoved: Bool) {
        client.close()
        local.close()
        phase = .waiting
        context.scheduler.cancel(self)
    }

    private var next: Sequence { groups.withTopic(target.slot) { $0.importNext } }

    private var hasMoves: Bool { groups.withSettings(target.slot) { JobReader($0) != nil } }

    /// Reports the last committed position at which the standby had every job
    /// (docs/design/jobs.md#one-log).
    ///
    /// A move puts a job or a schedule at the end of the log, so a part that ends earlier can lack it.
    private func reportCaughtUp() {
        while let end = caughtUpEnds.first,
            end <= groups.withTopic(target.slot, { $0.appliedNextSequence })
        {
            caughtUpEnds.removeFirst()
            if target.status.sequence != end.previous { groups.markActive(target.slot) }
            target.status.sequence = end.previous
        }
    }

    /// Whether the account has a supervisor, which can wake this copier from any node.
    private var maySleep: Bool {
        groups.slotOfName[TopicName(TopicConfiguration.supervisorName, in: owner)] != nil
    }

    private func request() {
        guard isConfirmed else {
            phase = .waiting
            return context.lower.cluster.lookups.lookUp { [self] result in
                guard !isCancelled else { return }
                if case .current = result { isConfirmed = true }
                phase = .pausing(until: isConfirmed ? .zero : shard.now + .milliseconds(100))
                sweep()
            }
        }
        if isCaughtUp, !hasNews, maySleep {
            phase = .asleep
            return
        }
        guard isCaughtUp || client.takeTurn() else { return }
        hasNews = false
        var query = ExportRequest()
        query.from = continuity.start(before: next).rawValue
        query.waits = isCaughtUp
        phase = .waiting
        if !skipsSeed, let seed { return read(seed.name, before: seed.end) }
        skipsSeed = false
        query.size = UInt64(client.link.partSize)
        client.ask(
            Endpoint.streamExport.path(target.origin.name),
            ExportRequest.table.encode(query)
        ) {
            [unowned self, sent = shard.now, wasHeld = query.waits] response in
            do throws(PrimaryFailure) {
                let payload = try response.get()
                phase = .storing(try part(in: payload))
                if !wasHeld {
                    client.link.didReceivePart(
                        ofSize: payload.bytes.count,
                        isLast: isCaughtUp,
                        requestedAt: sent,
                        at: shard.now
                    )
                }
                target.status.lastContact = shard.clock.estimate
            } catch {
                continuity.interrupt()
                pause(error.problem == .unavailable ? .unreachable : error.problem)
            }
        }
    }

    /// The saved topic that has the next messages, and the sequence before which it has all.
    private var seed: (name: ByteString, end: Sequence)? {
        let topic = groups[target.slot].configuration
        guard case .following(_, _, _, let group?) = topic.phase,
            let slot = groups.slotOfGroup[group],
            let successor = groups[slot].configuration.successor,
            successor.fork.history == topic.history,
            let range = successor.ranges.first(where: { [next] in $0.contains(next) })
        else { return nil }
        return (groups[slot].configuration.name, range.upperBound)
    }

    /// Reads the next part from the saved topic instead of the primary
    /// (docs/design/standby.md#roles-and-epochs).
    private func read(_ name: ByteString, before end: Sequence) {
        var query = ExportRequest()
        query.from = next.rawValue
        local.ask(Endpoint.streamExport.path(name), ExportRequest.table.encode(query)) {
            [unowned self] response in
            let part = try? part(in: response.get(), ofSeedBefore: end)
            skipsSeed = part == nil
            isCaughtUp = false
            phase = part.map { .storing($0) } ?? .pausing(until: .zero)
        }
    }

    private func part(
        in response: PrimaryClient.Payload,
        ofSeedBefore limit: Sequence? = nil
    ) throws(PrimaryFailure) -> Part {
        shard.work.charge(bytes: 4 * response.bytes.count)
        guard let read = try? BackupPart(response.bytes) else { throw PrimaryFailure(.outdated) }
        // An earlier successor may have passed these messages, after which they were deleted.
        let isSameLog =
            limit == nil
            ? read.topic.backup == groups[target.slot].configuration.restoredFrom
            : read.topic.firstSequence <= next && seed != nil
        guard isSameLog else { throw PrimaryFailure(.recreated) }
        let tail = groups.withTopic(target.slot) { $0.tail }
        let isContinued = limit != nil || continuity.accept(read, after: tail)
        guard isContinued, read.topic.nextSequence >= next, read.end >= next else {
            throw PrimaryFailure(.behind)
        }
        let end = min(read.end, limit ?? read.end)
        let unread =
            read.topic.nextSequence.rawValue - min(read.end, read.topic.nextSequence).rawValue
        isCaughtUp = unread == 0
        if end > next { hasNews = true }
        let remaining = min(unread, max(1, read.topic.totals.messages))
        do {
            let messages = try context.lower.broker.validator.validate(
                read.messages.drop { $0.sequence < tail.nextSequence }.prefix { $0.sequence < end },
                target.slot
            )
            response.lease.add(read.messages.count * MemoryLayout<ImportedMessage>.stride)
            return Part(
                messages: messages,
                end: end,
                remaining: remaining,
                lease: response.lease
            )
        } catch {
            if target.status.problem != error.problem {
                target.warn("the primary's messages are refused", reason: error.text)
            }
            throw PrimaryFailure(error.problem)
        }
    }

    private func store(_ given: Part) {
        var (part, outcome) = (given, CopyWriter.Outcome.done)
        let (writer, slot) = (context.lower.broker.copies, target.slot)
        let limit = order.limit(for: part.messages.value)
        var hasStorable: Bool { part.messages.value.first?.sequence ?? limit < limit }
        while hasStorable, case .done = outcome, context.scheduler.hasBudget {
            let before = part.messages.value
            outcome = writer.restore(&part.messages, before: limit, slot)
            let stored = before.dropLast(part.messages.value.count)
            context.scheduler.charge(bytes: stored.reduce(1_024) { $0 + 64 + $1.body.count })
            context.copiedCount += UInt64(stored.count)
        }
        if !hasStorable { outcome = writer.skip(to: min(part.end, limit), slot) }
        target.status.lag = part.remaining + UInt64(part.messages.value.count)
        if !hasMoves { target.status.sequence = next.previous }
        phase = .storing(part)
        switch outcome {
        case .refused(let problem): pause(problem)
        case .later, .chunkFull: break
        case .done where hasStorable: context.scheduler.requeue(self)
        case .done where order.waitingTime != nil: awaitOrigin(with: part)
        case .done:
            if hasMoves, isCaughtUp, caughtUpEnds.last != part.end {
                caughtUpEnds.append(part.end)
                reportCaughtUp()
            }
            client.endTurn()
            target.report(nil)
            phase = .pausing(until: .zero)
        }
    }

    /// Gives up the turn and the memory that the standby of an origin may need to catch up.
    private func awaitOrigin(with part: Part) {
        client.endTurn()
        target.report(nil)
        guard let time = order.waitingTime, time > .seconds(1) else {
            return context.scheduler.wake(self, by: shard.now + .milliseconds(20))
        }
        guard part.lease.isScarce else { return }
        part.lease.release()
        isCaughtUp = false
        phase = .storing(
            Part(messages: .empty, end: next, remaining: target.status.lag, lease: part.lease)
        )
    }

    private func pause(_ problem: OriginStatus.Problem) {
        client.endTurn()
        target.report(problem)
        (phase, isCaughtUp) = (.pausing(until: shard.now + .milliseconds(500)), false)
    }
}
