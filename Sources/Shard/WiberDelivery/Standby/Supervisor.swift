import WiberBase
import WiberBroker
import WiberCluster
import WiberConsumer
import WiberJetStream
import WiberPeerProtocol
import WiberReplica
import WiberShardContext
import WiberTopic

/// Makes an account follow all topics of a primary, as the leader of `$STANDBY` (decision 94).
///
/// Each round applies the outlines that are due, lists the primary's topics, and fetches their next
/// outlines. It logs only the time up to which the standby is complete, and whether it has problems.
final class Supervisor: Job, OriginCopier {
    /// A step for one topic, which calls its argument at its end.
    private typealias Step = (@escaping () -> Void) -> Void

    private static let pause = Instant.Span.milliseconds(250)
    /// The number of topics that a round works on at once.
    private static let stepsMax = 16
    /// The lag from which the standby reports a problem, in nanoseconds.
    private static let lagMax: UInt64 = 60_000_000_000
    /// The maximum number of topics that the status names.
    private static let laggardsMax = 100
    /// The approximate memory for one topic of the primary, in bytes.
    private static let bytesPerTopic = 512

    private let context: DeliveryContext
    private let shard: ShardContext
    private let links: OriginLinks
    let target: CopyTarget
    let isMisplaced = false

    private lazy var client = PrimaryClient(target, shard, links) { [unowned self] in
        context.scheduler.wake(self)
    }
    private lazy var topics = StandbyTopics(target, context, client)
    private var round = StandbyLedger.Round()
    private var roundStart = Instant.zero
    /// The start of the next round; `nil` during one.
    private var nextRound: Instant? = .zero
    private var steps: ArraySlice<Step> = []
    private var runningCount = 0
    /// The work that follows once all steps have ended.
    private var afterSteps: (() -> Void)?
    private var failure: PrimaryFailure?
    /// The memory for the names of this round's list, and for their entries in the ledger.
    private var listLeases: [StandbyMemory.Lease] = []
    private var loggedAt = Instant.zero

    init(
        _ origin: TopicConfiguration.Origin,
        _ slot: GroupSlot,
        _ context: DeliveryContext,
        _ links: OriginLinks
    ) {
        (self.context, self.links, shard) = (context, links, context.shard)
        target = CopyTarget(origin, isExternal: true, slot, context)
        super.init()
        owner = target.account
    }

    // MARK: Events

    override func run() {
        client.run()
        if let due = nextRound, due <= shard.now { beginRound() }
        // The commands of operators and clients have the same limit.
        while runningCount < Self.stepsMax, context.scheduler.hasBudget,
            context.lower.cluster.commands.taskCount < CommandRouter.tasksMax / 2,
            let step = steps.popFirst()
        {
            runningCount += 1
            context.scheduler.charge(steps: 64)
            step { [weak self] in
                guard let self else { return }
                runningCount -= 1
                context.scheduler.wake(self)
            }
        }
        if steps.isEmpty, runningCount == 0, let next = afterSteps.take() { next() }
        let check = shard.now + .milliseconds(steps.isEmpty ? 500 : 5)
        context.scheduler.wake(self, by: min(check, nextRound ?? check))
    }

    func sweep() { if nextRound == .zero { context.scheduler.wake(self) } }

    func didCommit() {}

    func close(isRemoved: Bool) {
        client.close()
        topics.close()
        (steps, afterSteps) = ([], nil)
        listLeases = []
        context.scheduler.cancel(self)
    }

    // MARK: Rounds

    private func perform(_ new: [Step], then next: @escaping () -> Void) {
        (steps, afterSteps) = (new[...], next)
        context.scheduler.wake(self)
    }

    private func beginRound() {
        (nextRound, roundStart) = (nil, shard.now)
        // Outdated metadata could name topics that are promoted or deleted.
        context.lower.cluster.lookups.lookUp { [weak self] result in
            guard let self, !isCancelled else { return }
            guard case .current = result else { return endRound(PrimaryFailure(.resources)) }
            round = StandbyLedger.Round(number: round.number + 1, start: shard.clock.estimate)
            let due = topics.due(before: round)
            // A restart must not forget a deleted topic, however long the primary takes to answer.
            if topics.completeUntil < target.position.lastTime { logProgress() }
            perform(
                due.map { name, outline in { [topics] in topics.apply(outline, to: name, $0) } }
            ) {
                [unowned self] in list(after: [])
            }
        }
    }

    private func list(after names: [ByteString]) {
        if names.isEmpty { listLeases = [] }
        var query = StreamListRequest()
        (query.listsHidden, query.after) = (true, names.last ?? "")
        client.ask("STREAM.NAMES", StreamListRequest.table.encode(query)) {
            [unowned self] response in
            do throws(PrimaryFailure) {
                let payload = try response.get()
                let bytes = payload.bytes
                shard.work.charge(formatted: bytes.count)
                guard let page = try? StreamNames.table.decode(bytes), page.identity != 0 else {
                    throw PrimaryFailure(.outdated)
                }
                target.status.lastContact = shard.clock.estimate
                try topics.check(identity: page.identity)
                try check(page.names, after: names)
                payload.lease.add(page.names.count * Self.bytesPerTopic)
                listLeases.append(payload.lease)
                let all = names + page.names
                guard page.names.isEmpty || page.names.count >= page.total else {
                    return list(after: all)
                }
                fetch(all)
            } catch {
                endRound(error)
            }
        }
    }

    private func check(_ page: [ByteString], after earlier: [ByteString]) throws(PrimaryFailure) {
        shard.work.charge(steps: earlier.count)
        guard earlier.count + page.count <= topics.listMax else {
            throw PrimaryFailure(
                .resources,
                "The primary has more than \(topics.listMax) topics, which this account cannot follow."
                    + " Raise max_topics, or spread the topics over more accounts."
            )
        }
        guard page.allSatisfy({ TopicConfiguration.isValidName($0.utf8) }) else {
            throw PrimaryFailure(.denied, "The primary lists a topic with an invalid name.")
        }
    }

    private func fetch(_ names: [ByteString]) {
        var lost: PrimaryFailure?
        let fetches: [Step] = topics.didList(names, in: round).map { name in
            { [unowned self] done in
                guard lost == nil else { return done() }
                topics.fetch(name, in: round) { failure in
                    if failure?.problem == .unreachable { lost = failure }
                    done()
                }
            }
        }
        perform(fetches) { [unowned self] in endRound(lost) }
    }

    private func endRound(_ new: PrimaryFailure?) {
        if let new, new.text != failure?.text, new.text != PrimaryFailure(new.problem).text {
            target.warn("the primary has refused a request", reason: new.text)
        }
        failure = new
        let (current, now) = (status, shard.clock.estimate)
        let isLate = now.rawValue > topics.completeUntil.rawValue &+ Self.lagMax
        let isIncomplete = isLate || current.topics.contains { !$0.problem.isEmpty }
        target.report(new?.problem ?? (isIncomplete ? .incomplete : nil))
        target.status.lag = UInt64(current.behindCount)
        logProgress()
        // A standby of many topics leaves the primary at least half of the time.
        let length = min(shard.now.since(roundStart), .seconds(new == nil ? 10 : 1))
        nextRound = shard.now + max(Self.pause, length)
        context.scheduler.wake(self)
    }

    private func logProgress() {
        let (writer, old, new) = (context.lower.broker.copies, target.position, topics.position)
        let isUrgent = new.lastTime < old.lastTime || new.next != old.next || failure != nil
        guard new != old, isUrgent || loggedAt + .seconds(1) <= shard.now,
            writer.obstacle(target.slot) == nil
        else { return }
        (target.position, loggedAt) = (new, shard.now)
        writer.log(target.position, for: target.status.key, target.slot)
    }

    // MARK: Status

    var status: StandbyStatus {
        var status = StandbyStatus()
        let (now, complete) = (shard.clock.estimate, topics.completeUntil)
        (status.remote, status.now) = (target.origin.remote, now)
        status.completeUntil = complete == .zero ? nil : complete
        status.lastContact = target.status.lastContact == .zero ? nil : target.status.lastContact
        (status.lastWrite, status.lastWritten) = (
            topics.lastWrite?.time, topics.lastWrite?.topic ?? ""
        )
        status.problem = failure?.text ?? ""
        status.primary =
            switch failure?.problem {
            case nil: status.lastContact == nil ? .unknown : .answers
            case .unreachable, .unavailable, .unknownRemote: .silent
            case .replaced: .replaced
            case .resources: .unknown
            default: .refuses
            }
        let laggards = topics.laggards
        (status.topicCount, status.behindCount) = (UInt64(topics.count), UInt64(laggards.count))
        status.topics = laggards.prefix(Self.laggardsMax).map { .init($0.name, $0.problem ?? "") }
        return status
    }

    var metric: Metric {
        let (now, complete) = (shard.clock.estimate, topics.completeUntil)
        var metric = Metric.gauge(
            "wiber_standby_lag_seconds",
            "Seconds of the primary's data that a failover would lose, rounded up.",
            (now.rawValue - min(now, complete).rawValue) / 1_000_000_000 + 1
        )
        metric.labels = [("account", owner.description), ("remote", target.origin.remote.text)]
        return metric
    }
}
