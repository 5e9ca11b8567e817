import WiberAuth
import WiberBackup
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

/// Keeps each standby topic of an account in step with the outlines of its origin
/// (docs/design/standby.md#following-a-primary).
final class StandbyTopics {
    /// The maximum number of topics in a primary's list, each of which costs time in every round.
    private static let countMax = 1 << 16
    /// The number of topics beyond a limit of this cluster that the status can still name.
    private static let excessMax = 1_024

    /// The time after which no command of an earlier supervisor is under way any more.
    private static let settlingTime = Instant.Span.seconds(10)
    /// The time by which a topic may trail the newest round before it counts as behind.
    private static let slack: UInt64 = 5_000_000_000

    private static let fullText =
        "The account is full in this cluster, and a standby deletes old messages only once it has the"
        + " new ones. Raise its max_disk or max_memory here."

    private let context: CopyContext
    private let shard: ShardContext
    private let groups: GroupTable
    private let meta: MetaStore
    private let client: PrimaryClient
    private let local: LocalClient
    private let failback: Failback
    private let account: AccountName
    private let remote: ByteString
    private let supervisor: GroupID
    private let startedAt: Instant

    private var ledger: StandbyLedger
    /// The number that stands for the primary's cluster and account, once it has answered.
    private var identity: UInt64?
    /// The starts of the last four rounds with a list, oldest first.
    private var starts: [Timestamp] = []
    /// Whether an earlier supervisor has logged a problem, and the primary has not answered since.
    private var hadProblems: Bool
    /// The number of topics that an earlier supervisor has logged, until the first round.
    private var loggedCount: UInt64?

    /// Makes the copier of a standby topic ask the primary, if it has stopped doing so.
    private let wakeCopier: (GroupID) -> Void
    private var nextWakeOfAll = Instant.zero

    /// The last time at which a topic's messages or consumers were seen to have changed.
    private(set) var lastWrite: (time: Timestamp, topic: ByteString)?

    init(
        _ target: CopyTarget,
        _ context: CopyContext,
        _ client: PrimaryClient,
        _ local: LocalClient,
        wakeCopier: @escaping (GroupID) -> Void
    ) {
        self.wakeCopier = wakeCopier
        self.local = local
        failback = Failback(target.account, context, local)
        (self.context, self.client, shard) = (context, client, context.shard)
        (groups, meta) = (context.lower.replicas.groups, context.lower.cluster.meta)
        (account, remote, supervisor) = (
            target.account, target.origin.remote, groups[target.slot].id
        )
        ledger = StandbyLedger(completeUntil: target.position.lastTime)
        loggedCount = target.position.origin.rawValue
        (startedAt, hadProblems) = (shard.now, target.position.next > Sequence(1))
    }

    var count: Int { ledger.count }
    var isIdle: Bool { ledger.isIdle }
    var completeUntil: Timestamp { ledger.completeUntil }

    /// The topics that have a problem, or are behind the others.
    var laggards: [(name: ByteString, problem: String?)] {
        let usual = starts.first?.rawValue ?? 0
        let found = ledger.laggards(before: Timestamp(max(1, usual - min(usual, Self.slack))))
        guard hadProblems else { return found }
        let text = "A topic was incomplete at the last contact. It is no longer known which."
        return found + [(TopicConfiguration.supervisorName, text)]
    }

    /// The state that the next supervisor needs: ``completeUntil``, and whether topics have problems.
    ///
    /// Its `origin` is the number of copied topics.
    var position: CopyPosition {
        let hasProblems = laggards.contains { $0.problem != nil }
        return CopyPosition(
            origin: Timestamp(loggedCount ?? UInt64(ledger.copiedCount)),
            next: Sequence(hasProblems ? 2 : 1),
            lastTime: completeUntil
        )
    }

    /// Returns whether the standby has everything that the primary had in a round.
    func isComplete(through round: UInt64) -> Bool {
        ledger.isComplete(through: round) && !laggards.contains { $0.problem != nil }
    }

    // MARK: The list

    /// The standby topics that this supervisor has created, or takes over from an earlier one.
    private var own: [Group] { inert.filter(\.configuration.isSupervised) }

    private var inert: [Group] {
        shard.work.charge(steps: groups.count)
        return groups.indices.filter { $0 != .meta && !groups[$0].isVacant }.map { groups[$0] }
            .filter { $0.account == account && $0.configuration.isInert }
    }

    /// The longest list that the standby accepts, which follows from the limits on its topics.
    var listMax: Int {
        let own = shard.accounts[account]?.jetStream
        let tiers = own.map { $0.tiers.isEmpty ? [$0.all] : Array($0.tiers.values) } ?? []
        let limit =
            tiers.isEmpty
            ? Self.countMax : tiers.reduce(0) { $0 + min($1.topics ?? .max, Self.countMax) }
        return min(min(limit, shard.limits.clients.topics ?? .max) + Self.excessMax, Self.countMax)
    }

    /// Accepts only the outlines of this primary from now on; nothing is known yet if it `isNew`.
    func follow(_ primary: UInt64, isNew: Bool) {
        identity = primary
        if isNew { ledger = StandbyLedger(completeUntil: .zero) }
    }

    /// Returns a round's steps for the topics that are saved, or that only this cluster has.
    func leftovers(besides listed: [ByteString]) -> [StepRunner.Step] {
        failback.steps(for: inert, listed: Set(listed))
    }

    /// Takes the primary's list, and returns the topics whose next outline is needed.
    ///
    /// A topic needs none if `versions` has that of its last one.
    func didList(
        _ all: [ByteString],
        versions: [ByteString: UInt64],
        in round: StandbyLedger.Round
    ) -> [ByteString] {
        let listed = Set(all).subtracting([TopicConfiguration.supervisorName])
        shard.work.charge(steps: 32 * all.count)
        // A primary that lists other topics in each round must not fill the ledger.
        if ledger.count > listMax { ledger.dropUncopied(except: listed) }
        ledger.add(listed.union(own.map(\.configuration.name)), listedIn: round)
        hadProblems = false
        starts = starts.suffix(3) + [round.start]
        var needed: [ByteString] = []
        for name in ledger.names {
            let group = standby(name)?.id
            if let known = ledger[name]?.group, known != group {
                ledger.restart(name, wasNeeded: listed.contains(name))
            }
            ledger[name]?.group = group
            guard listed.contains(name) else {
                var deletion = StandbyLedger.Outline(round)
                deletion.isDeletion = true
                ledger[name]?.pending = deletion
                ledger[name]?.version = 0
                continue
            }
            guard ledger[name]?.pending == nil else { continue }
            let version = hasSettled ? versions[name] ?? 0 : 0
            if !ledger.repeatOutline(of: name, version: version, in: round) { needed.append(name) }
        }
        return needed
    }

    /// Completes a round at once, because nothing has changed since the topics were ``isIdle``.
    func skip(_ round: StandbyLedger.Round) {
        shard.work.charge(steps: ledger.count)
        starts = starts.suffix(3) + [round.start]
        ledger.skip(round)
    }

    /// Lets all copiers ask for themselves, while failures keep the rounds from noticing changes.
    func wakeAllCopiers() {
        guard nextWakeOfAll <= shard.now else { return }
        // The primary holds their requests for a little longer.
        nextWakeOfAll = shard.now + .seconds(4)
        for group in own { wakeCopier(group.id) }
    }

    private var hasSettled: Bool { shard.now.since(startedAt) > Self.settlingTime }

    private func standby(_ name: ByteString) -> Group? {
        groups.slotOfName[TopicName(name, in: account)].map { groups[$0] }.flatMap {
            $0.configuration.isSupervised ? $0 : nil
        }
    }

    // MARK: Fetching

    /// Fetches the next outline of a topic, and gives the standby its settings.
    ///
    /// `frozenSince` is the version of the primary's role if it is closed for a switchover, or else 0.
    func fetch(
        _ name: ByteString,
        in round: StandbyLedger.Round,
        frozenSince: UInt64,
        completion: @escaping (PrimaryFailure?) -> Void
    ) {
        var query = ExportRequest()
        query.frozenSince = frozenSince
        if hasSettled {
            query.known = ledger[name]?.version ?? 0
        }
        let history = standby(name)?.configuration.history
        let copied = standby(name).map(end(of:)) ?? .zero
        client.fetchOutline(of: name, query, shard.work) { [unowned self] result in
            switch result {
            case .failure(let failure):
                // The next list tells whether the topic is deleted, and why the primary is silent.
                let isTold = failure.problem == .missing || failure.problem == .unreachable
                if !isTold { ledger[name]?.problem = failure.text }
                if failure.problem == .unavailable { wakeAllCopiers() }
                completion(failure)
            case .success(let outline):
                guard outline.head.identity.low == identity else {
                    return completion(PrimaryFailure(.missing))
                }
                if outline.head.identity == history, outline.end < copied {
                    ledger[name]?.isAhead = true
                    ledger[name]?.version = 0
                    if let group = ledger[name]?.group { wakeCopier(group) }
                    return completion(nil)
                }
                take(outline, of: name, in: round) { completion(nil) }
            }
        }
    }

    private func take(
        _ fetched: FetchedOutline,
        of name: ByteString,
        in round: StandbyLedger.Round,
        completion: @escaping () -> Void
    ) {
        let head = fetched.head
        var outline = StandbyLedger.Outline(round)
        outline.end = fetched.end
        ledger[name]?.problem = nil
        guard let settings = head.configuration else {
            ledger[name]?.pending = outline
            return completion()
        }
        if let slot = groups.slotOfName[TopicName(name, in: account)],
            standby(name) == nil || ledger[name]?.hasDiverged == true
        {
            return replace(slot, with: fetched, completion: completion)
        }
        // Even without new messages, a new leader of the origin must learn that it has a standby.
        if head.version != ledger[name]?.version, let group = ledger[name]?.group {
            wakeCopier(group)
        }
        outline.pages = fetched.payloads
        noteActivity(fetched.pages, of: name, in: round)
        guard let command = command(for: settings, head.identity, of: name) else {
            ledger[name]?.pending = outline
            ledger[name]?.version = head.version
            return completion()
        }
        // The next round fetches the outline again, and finds out whether the topic fits now.
        if case .abandonRestore = command { ledger.restart(name, wasNeeded: false) }
        ledger[name]?.version = 0
        local.commit(command, completion: noting(name) { _ in completion() })
    }

    /// Makes way for a topic of the primary, whose name another log has here.
    private func replace(
        _ slot: GroupSlot,
        with outline: FetchedOutline,
        completion: @escaping () -> Void
    ) {
        let name = groups[slot].configuration.name
        guard failback.mayReplace(slot) else {
            ledger[name]?.problem = StandbyStatus.Topic.taken
            return completion()
        }
        if standby(name) != nil { ledger.restart(name, wasNeeded: true) }
        failback.replace(slot, with: outline, completion: noting(name) { _ in completion() })
    }

    private func noteActivity(
        _ pages: [OutlineBlock],
        of name: ByteString,
        in round: StandbyLedger.Round
    ) {
        let activity = pages.reduce(
            UInt32(truncatingIfNeeded: pages[0].sequences.upperBound.rawValue)
        ) {
            sum,
            page in
            (page.consumers?.records ?? []).withUnsafeBytes { CRC32C.checksum($0, from: sum) }
        }
        if ledger[name]?.activity != activity { lastWrite = (shard.clock.estimate, name) }
        ledger[name]?.activity = activity
    }

    /// Returns the next command that the standby of a topic needs, if there is one.
    private func command(
        for settings: TopicConfiguration,
        _ identity: UniqueID,
        of name: ByteString
    ) -> MetaCommand? {
        var origin = settings
        origin.name = name
        let seed: GroupID?
        switch standby(name)?.configuration.phase {
        case .following(_, _, _, let known): seed = known
        case _: seed = failback.seed(for: name, history: identity)
        }
        var wanted = TopicConfiguration(
            following: origin,
            on: remote,
            supervisor: supervisor,
            seed: seed,
            identity: identity,
            in: account
        )
        // The primary may itself have been a standby with too few nodes.
        var goal = settings.replicas
        if case .count(let count) = settings.replicaGoal { goal = max(goal, count) }
        wanted.replicas = max(1, min(goal, meta.state.nodes.count { !$0.isLeaving }))
        wanted.replicaGoal = wanted.replicas < goal ? .count(goal) : .current
        guard let slot = groups.slotOfName[wanted.qualifiedName] else {
            return .createTopic(wanted, replicas: [])
        }
        let (group, old) = (groups[slot].id, groups[slot].configuration)

        guard old.restoredFrom == identity else { return .abandonRestore(group) }
        // The operator of the standby may choose another number, until the primary's changes.
        guard old.storedSettings?.replicas == settings.replicas || old.replicas == wanted.replicas
        else { return .resize(group, to: Array(repeating: .zero, count: wanted.replicas)) }
        wanted.keepLocalState(of: old)
        return wanted == old ? nil : .updateTopic(group, from: old, to: wanted)
    }

    // MARK: Applying

    /// Notes which messages have arrived before a round, and returns the outlines that are due.
    func due(
        before round: StandbyLedger.Round
    ) -> [(name: ByteString, outline: StandbyLedger.Outline)] {
        if let logged = loggedCount.take() {
            // The earlier supervisor may have failed before it noticed a deletion.
            if own.count < logged { ledger = StandbyLedger(completeUntil: .zero) }
            let known = StandbyLedger.Round(number: 0, start: completeUntil)
            ledger.add(own.map(\.configuration.name), listedIn: known)
        }
        shard.work.charge(steps: 32 * ledger.count)
        for name in ledger.names {
            inspect(name)
            guard let outline = ledger[name]?.pending else { continue }
            if outline.isDeletion || hasReached(outline.end, name) {
                ledger.didReach(name, before: round)
            } else if standby(name) == nil {
                ledger.restart(name, wasNeeded: true)
            }
        }
        noteDestinations()
        // A backup of the standby needs the jobs to stay in the queues that they have left.
        let isHeld =
            meta.state.role(of: account).state == .standby
            && !meta.state.notes.backupHolds.holds(on: account).isEmpty
        return ledger.due(at: round.start).filter {
            !isHeld || ledger[$0.name]?.destinations.isEmpty == true
        }
    }

    /// Tells the ledger where each queue can move jobs; a dead-letter queue can move them anywhere.
    private func noteDestinations() {
        let queues = ledger.names.compactMap { name in
            standby(name)?.configuration.intended.stream.queue.map { (name: name, settings: $0) }
        }
        let deadQueues = Set(queues.compactMap(\.settings.deadQueue))
        let all = queues.filter(\.settings.usesUUIDs).map(\.name)
        for (name, settings) in queues {
            let own = settings.deadQueue.map { [$0] } ?? []
            ledger[name]?.destinations = deadQueues.contains(name) ? all : own
        }
    }

    /// Notices the topics that were deleted in this cluster, at any point of a round.
    func noticeDeletions() {
        shard.work.charge(steps: ledger.count)
        for name in ledger.lost(where: { meta.state.topic($0) == nil }) { noteLoss(of: name) }
    }

    private func noteLoss(of name: ByteString) {
        ledger.restart(name, wasNeeded: true)
        ledger[name]?.problem = "It was deleted on this cluster, and must be copied again."
    }

    /// Notices what this cluster has done to a topic, also while the primary does not answer.
    private func inspect(_ name: ByteString) {
        let group = standby(name)?.id
        if let topic = ledger[name], topic.group != nil, topic.group != group, !topic.isDeleted {
            noteLoss(of: name)
        }
        if ledger[name]?.group == nil { ledger[name]?.group = group }
        ledger[name]?.conflict = group.flatMap(meta.state.rival(ofStandby:)).map {
            "\(StandbyStatus.Topic.blocked) topic \($0). Delete that, or change its subjects."
        }
    }

    /// Returns the sequence before which a standby topic is known to have committed all messages.
    private func end(of group: Group) -> Sequence {
        let report = groups.slotOfGroup[group.id].flatMap {
            context.lower.cluster.reports.current($0)
        }
        let local = group.raft == nil ? Sequence(1) : group.topic.appliedNextSequence
        return max(local, report?.next ?? .zero)
    }

    private func hasReached(_ end: Sequence, _ name: ByteString) -> Bool {
        guard let group = standby(name), group.id == ledger[name]?.group,
            let slot = groups.slotOfGroup[group.id]
        else { return false }
        if Mutant.standbyLagTooLow.isOn { return true }
        let status = context.lower.cluster.reports.current(slot)?.origins.first
        let problem = status?.problem
        // Only the copier knows whether the replacement of each deleted form has arrived.
        let reached =
            group.configuration.intended.isJobQueue
            ? (status?.sequence ?? .zero).next : self.end(of: group)
        if reached >= end, problem != .behind { return true }
        if problem == .behind { ledger[name]?.isAhead = true }
        wakeCopier(group.id)
        // The origin may have been deleted or replaced, which only a new outline shows.
        ledger[name]?.hasDiverged = problem == .diverged
        if problem == .missing || problem == .recreated || problem == .diverged {
            ledger[name]?.pending = nil
            ledger[name]?.version = 0
        }
        if let problem, problem != .unreachable {
            ledger[name]?.problem = problem == .full ? Self.fullText : problem.text
        }
        return false
    }

    func apply(
        _ outline: StandbyLedger.Outline,
        to name: ByteString,
        _ completion: @escaping () -> Void
    ) {
        guard let group = ledger[name]?.group, outline.isDeletion || !outline.pages.isEmpty else {
            ledger.didApply(name)
            return completion()
        }
        var rest = outline
        let page = outline.isDeletion ? nil : rest.pages.removeFirst()
        let next = noting(name) { [unowned self] isDone in
            guard isDone else { return completion() }
            guard !outline.isDeletion else {
                ledger.didApply(name)
                return completion()
            }
            apply(rest, to: name, completion)
        }
        guard let page else { return local.commit(.abandonRestore(group), completion: next) }
        local.apply(page.bytes, to: group, completion: next)
    }

    /// Returns the completion of a command for a topic, which keeps the reason for a refusal.
    private func noting(
        _ name: ByteString,
        _ completion: @escaping (_ isDone: Bool) -> Void
    ) -> (PrimaryFailure?) -> Void {
        { [unowned self] failure in
            if failure == nil || failure?.problem == .denied {
                ledger[name]?.refusal = failure?.text
            }
            completion(failure == nil)
        }
    }
}
