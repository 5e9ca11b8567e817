import WiberBase
import WiberBroker
import WiberCluster
import WiberConsumer
import WiberDelivery
import WiberJetStream
import WiberMeta
import WiberPeerProtocol
import WiberReplica
import WiberShardContext
import WiberTopic

/// Makes an account follow all topics of a primary, as the leader of `$STANDBY`
/// (docs/design/standby.md#following-a-primary).
///
/// Each round applies the outlines that are due, lists the primary's topics, and fetches the changed
/// outlines. It logs only the time up to which the standby is complete, and whether it has problems.
final class Supervisor: Routine, OriginCopier {
    private static let pause = Instant.Span.milliseconds(250)
    /// The pause before a round that skips the topics unless something has changed.
    private static let quietPause = Instant.Span.milliseconds(500)

    /// The lag from which the standby reports a problem, in nanoseconds.
    private static let lagMax: UInt64 = 60_000_000_000
    /// The maximum number of topics that the status names.
    private static let laggardsMax = 100
    /// The approximate memory for one topic of the primary, in bytes.
    private static let bytesPerTopic = 512

    private let context: CopyContext
    private let shard: ShardContext
    private let links: OriginLinks
    let target: CopyTarget
    let isMisplaced = false

    private lazy var client = PrimaryClient(target, shard, links) { [unowned self] in
        context.scheduler.wake(self)
    }
    private lazy var local = LocalClient(owner, context, links) { [unowned self] in
        context.scheduler.wake(self)
    }
    private lazy var steps = StepRunner(context) { [unowned self] in context.scheduler.wake(self) }
    private lazy var topics = StandbyTopics(
        target,
        context,
        client,
        local,
        wakeCopier: links.wakeCopier
    )
    private lazy var users = StandbyUsers(target, context, client, local)
    private var round = StandbyLedger.Round()
    private var roundStart = Instant.zero
    /// The start of the next round; `nil` during one.
    private var nextRound: Instant? = .zero
    /// The remote's identity in its last list, and whether this standby may close it.
    private var remote = (identity: UInt64(0), mayClose: false)
    /// The first round in which the primary was closed for this switchover, and its role's version.
    private var closure: (round: UInt64, version: UInt64)?
    private var failure: PrimaryFailure?
    private var primaryList = PrimaryList()
    private var quiet = QuietRounds()
    private var loggedAt = Instant.zero
    /// The entry of the meta log and the time of the last search for deleted topics.
    private var searched = (index: LogIndex.zero, time: Instant.zero)

    init(
        _ origin: TopicConfiguration.Origin,
        _ slot: GroupSlot,
        _ context: CopyContext,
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
        local.run()
        if let due = nextRound, due <= shard.now { beginRound() }
        if searched.time + Self.pause <= shard.now { logDeletions() }
        steps.run()
        let check = shard.now + steps.pause
        context.scheduler.wake(self, by: min(check, nextRound ?? check))
    }

    func sweep() { if nextRound == .zero { context.scheduler.wake(self) } }

    func didCommit() {}

    func close(isRemoved: Bool) {
        client.close()
        local.close()
        steps.close()
        primaryList = PrimaryList()
        context.scheduler.cancel(self)
    }

    // MARK: Rounds

    private var meta: MetaStore { context.lower.cluster.meta }
    private var metaIndex: LogIndex { context.lower.replicas.groups.meta.applied }

    private func beginRound() {
        (nextRound, roundStart) = (nil, shard.now)
        // Outdated metadata could name topics that are promoted or deleted.
        context.lower.cluster.lookups.lookUp { [weak self] result in
            guard let self, !isCancelled else { return }
            guard case .current = result else { return endRound(PrimaryFailure(.resources)) }
            // The promotion reads the logged position, which must stay as it is.
            guard meta.state.role(of: owner).state != .promoting else {
                nextRound = shard.now + Self.pause
                return
            }
            round = StandbyLedger.Round(number: round.number + 1, start: shard.clock.estimate)
            primaryList.beginRound()
            if quiet.maySkip(at: metaIndex) { return list() }
            let due = topics.due(before: round)
            // A restart must not forget a deleted topic, however long the primary takes to answer.
            if topics.completeUntil < target.position.lastTime { logProgress() }
            steps.perform(
                due.map { name, outline in { [topics] in topics.apply(outline, to: name, $0) } }
            ) {
                [unowned self] in list()
            }
        }
    }

    private func list() {
        client.ask(Endpoint.streamNames.path(), StreamListRequest.table.encode(primaryList.query)) {
            [unowned self] response in
            do throws(PrimaryFailure) {
                let payload = try response.get()
                let bytes = payload.bytes
                shard.work.charge(formatted: bytes.count)
                guard let page = try? StreamNames.table.decode(bytes), let primary = page.primary
                else {
                    throw PrimaryFailure(.outdated)
                }
                target.status.lastContact = shard.clock.estimate
                guard !primaryList.isPartial || primary.identity == remote.identity else {
                    throw PrimaryFailure(.unavailable)
                }
                remote = (primary.identity, page.mayClose)
                guard try settleRole(with: primary, isEmpty: page.names.isEmpty) else { return }
                try check(page.names, after: primaryList.isPartial ? primaryList.names : [])
                payload.lease.add(page.names.count * Self.bytesPerTopic)
                try primaryList.add(page, payload.lease)
                guard !primaryList.isPartial else { return list() }
                users.follow(page.users ?? UserSummary(), of: primary) {
                    [unowned self] failure in
                    if let failure { endRound(failure) } else { fetch() }
                }
            } catch {
                endRound(error)
            }
        }
    }

    /// Returns whether the round goes on, or else commits the account's next role and ends the round.
    private func settleRole(with primary: AccountRole, isEmpty: Bool) throws(PrimaryFailure) -> Bool
    {
        let old = meta.state.role(of: owner)
        var new = old
        do {
            let hasCopies = old.followed == primary.identity || meta.state.hasCopies(in: owner)
            try new.follow(primary, on: target.origin.remote, hasCopies: hasCopies)
            if hasLastData(of: primary, for: old) {
                try new.beginPromotion(isPlanned: true, isForced: false, at: shard.clock.estimate)
            }
        } catch {
            throw PrimaryFailure(refusal: error)
        }
        if isEmpty { try checkDirection(from: old, to: primary) }
        let isNew = old.isFollowing && old.followed != new.followed
        topics.follow(primary.identity, isNew: isNew)
        guard new != old || old.version == 0 else { return true }
        local.commit(.setRole(new), after: old) { [unowned self] failure in
            endRound(failure.map { PrimaryFailure(.resources, $0.text) })
        }
        return false
    }

    /// Keeps an account that is in use from following an empty one, which is probably its future standby.
    private func checkDirection(
        from role: AccountRole,
        to empty: AccountRole
    ) throws(PrimaryFailure) {
        guard role.state == .primary, role.family != empty.family,
            role.replacer != empty.identity,
            meta.state.topics(of: owner).contains(where: { !$0.configuration.isInert })
        else { return }
        var failure = PrimaryFailure(
            .denied,
            "This account has topics, and remote \(target.origin.remote) has none. Run the command"
                + " against the standby. If this is the standby, add --replace."
        )
        failure.isUnfit = true
        throw failure
    }

    /// Returns whether the primary is closed for a switchover, and the standby has all its data.
    private func hasLastData(of primary: AccountRole, for role: AccountRole) -> Bool {
        guard role.state == .switching, primary.isClosed(for: role), primary.version > 0 else {
            closure = nil
            return false
        }
        if Mutant.switchoverSkipsLastData.isOn { return true }
        if closure?.version != primary.version { closure = (round.number, primary.version) }
        guard users.problem == nil else { return false }
        return closure.map { topics.isComplete(through: $0.round) } ?? false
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

    private func fetch() {
        let isUnchanged = primaryList.isUnchanged && closure == nil
        if isUnchanged, quiet.maySkip(at: metaIndex) {
            topics.skip(round)
            quiet.add(isQuiet: true, at: metaIndex)
            return endRound(nil)
        }
        // Only its leader can say that a topic's outline is final.
        let versions = closure == nil ? primaryList.versions : [:]
        let needed = topics.didList(primaryList.names, versions: versions, in: round)
        let leftovers = topics.leftovers(besides: primaryList.names)
        quiet.add(isQuiet: isUnchanged && leftovers.isEmpty && topics.isIdle, at: metaIndex)
        var lost: PrimaryFailure?
        let fetches: [StepRunner.Step] = needed.map { name in
            { [unowned self] done in
                guard lost == nil else { return done() }
                topics.fetch(name, in: round, frozenSince: closure?.version ?? 0) { failure in
                    if failure?.problem == .unreachable { lost = failure }
                    // The wait for a lost request was no work for the primary, and earns it no pause.
                    if failure?.isTimeout == true { self.roundStart = self.shard.now }
                    done()
                }
            }
        }
        steps.perform(fetches + leftovers) { [unowned self] in endRound(lost) }
    }

    private func endRound(_ new: PrimaryFailure?) {
        if let new, new.text != failure?.text, new.text != PrimaryFailure(new.problem).text {
            target.warn("the primary has refused a request", reason: new.text)
        }
        failure = new
        if new != nil {
            quiet.add(isQuiet: false, at: metaIndex)
            topics.wakeAllCopiers()
        }
        let (current, now) = (status, shard.clock.estimate)
        let isFirstCopy = topics.completeUntil == .zero
        let isLate = !isFirstCopy && now.rawValue > topics.completeUntil.rawValue &+ Self.lagMax
        let isIncomplete = isLate || current.topics.contains { !$0.problem.isEmpty }
        target.report(new?.problem ?? (isIncomplete ? .incomplete : nil))
        target.status.lag = UInt64(current.behindCount)
        logProgress()
        // A standby of many topics leaves the primary at least half of the time.
        let length = min(shard.now.since(roundStart), .seconds(new == nil ? 10 : 1))
        // Clients have no primary during a switchover, so its first rounds follow each other closely.
        let isUrgent = new == nil && closure.map { round.number < $0.round + 50 } == true
        let pause = quiet.maySkip(at: metaIndex) ? Self.quietPause : Self.pause
        nextRound = shard.now + (isUrgent ? .milliseconds(20) : max(pause, length))
        context.scheduler.wake(self)
    }

    /// Logs the loss of a topic during a round, which lasts long while the primary is silent.
    private func logDeletions() {
        guard searched.index != metaIndex, meta.state.role(of: owner).isFollowing else { return }
        searched.time = shard.now
        topics.noticeDeletions()
        if topics.completeUntil < target.position.lastTime { logProgress() }
        if topics.completeUntil >= target.position.lastTime { searched.index = metaIndex }
    }

    private func logProgress() {
        let (writer, old, new) = (context.lower.broker.copies, target.position, topics.position)
        let isUrgent =
            new.lastTime < old.lastTime || new.next != old.next || new.origin != old.origin
            || failure != nil
        guard new != old, isUrgent || loggedAt + .seconds(1) <= shard.now,
            writer.obstacle(target.slot) == nil
        else { return }
        (target.position, loggedAt) = (new, shard.now)
        writer.log(target.position, for: target.status.key, target.slot)
    }

    // MARK: Status

    var status: StandbyStatus {
        if searched.index != metaIndex { topics.noticeDeletions() }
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
            default: failure?.isUnfit == true ? .unfit : .refuses
            }
        status.primaryIdentity = remote.identity
        status.mayClose = remote.mayClose
        var laggards = topics.laggards
        if let entry = users.laggard(isInContact: failure == nil) { laggards.insert(entry, at: 0) }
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
