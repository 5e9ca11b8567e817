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

/// Copies one origin in another cluster into a mirror or a topic with sources
/// (docs/design/copies.md#external-origins).
///
/// It stores what its current attempt has received, and plans the next attempt when that ends.
final class ExternalCopier: Routine, OriginCopier {
    private let context: CopyContext
    private let shard: ShardContext
    private let parts: OriginContext
    let target: CopyTarget

    /// The longest pause between two attempts that the origin has answered.
    private static let pauseMax: UInt64 = 5
    /// The times after which a passive copy that polls asks for a consumer again.
    private static let pollingTimes = Instant.Span.seconds(60)...Instant.Span.seconds(86_400)
    /// The time after which messages that the topic refuses are dropped, and asked for again.
    private static let refusalTime = Instant.Span.seconds(5)
    /// The size up to which refused messages are kept if only this topic can end the refusal.
    private static let refusedBytesMax = 4 << 20

    private enum Phase {
        case pausing(until: Instant)
        /// The node is confirming that its metadata is current.
        case confirming
        case reading(OriginAttempt)
    }

    private var phase = Phase.pausing(until: .zero)
    private var isConfirmed = false
    private lazy var id = context.retries.makeID()
    private var plan = AttemptPlan()
    /// The messages of the current or the last attempt, and the batch that is being stored.
    private var intake: CopyIntake?
    private var storing: (batch: OriginReply, offset: Int)?
    /// The reason why the topic refuses the batch, and the times of the first and the next try.
    private var refusal: (problem: OriginStatus.Problem, since: Instant, retry: Instant)?
    /// The number of attempts since copying last worked.
    private var failures: UInt64 = 0
    /// The end of the polling after a refused consumer, and its length after the next refusal.
    private var polling = (end: Instant.zero, span: ExternalCopier.pollingTimes.lowerBound)
    /// Whether the origin may keep a durable consumer for the copy.
    private var mayBeDurable = true
    private var loggedError: String?
    private(set) var isMisplaced = false

    init(
        _ origin: TopicConfiguration.Origin,
        _ slot: GroupSlot,
        _ context: CopyContext,
        _ links: OriginLinks
    ) {
        (self.context, shard) = (context, context.shard)
        target = CopyTarget(origin, isExternal: true, slot, context)
        let domain = shard.configuration.jetStream.domain
        let cluster = "\(context.lower.cluster.meta.state.clusterID ?? .zero)"
        let topic = context.lower.replicas.groups[slot].qualifiedName
        let name = "\(domain.isEmpty ? cluster : domain)/\(topic)"
        // Two clusters can have the same domain, and must not acknowledge for each other.
        let hash = TopicConfiguration.Origin(name: "\(cluster)/\(topic) \(origin.key)").key
        parts = OriginContext(
            shard: shard,
            links: links,
            target: target,
            lineage: OriginLineage(target),
            copyName: name,
            durableName: "JS_\(target.isMirror ? "MIRROR" : "SRC")_\(String(hash, radix: 36))"
        )
        super.init()
        owner = target.account
    }

    // MARK: Events

    override func run() {
        store()
        if case .reading(let attempt) = phase { advance(attempt) }
        if case .pausing(let until) = phase, intake?.isEmpty != false, until <= shard.now {
            begin()
        }
        store()
        switch phase {
        case .reading(let attempt):
            let isSilent = attempt.trouble == .unreachable
            let earliest = isSilent ? shard.now + pause(atLeast: .seconds(0)) : .zero
            context.scheduler.wake(self, by: max(attempt.deadline, earliest))
        case .pausing(let until): if until > shard.now { context.scheduler.wake(self, by: until) }
        case .confirming: break
        }
    }

    func sweep() {
        if case .pausing(let until) = phase, until <= shard.now { context.scheduler.wake(self) }
        if storing != nil { context.scheduler.wake(self) }
    }

    func didCommit() {
        if case .reading(let attempt) = phase, attempt.awaitsCommit { context.scheduler.wake(self) }
        if storing != nil, refusal == nil { context.scheduler.wake(self) }
    }

    func close(isRemoved: Bool) {
        if case .reading(let attempt) = phase { attempt.close(hasFailed: false) }
        phase = .confirming
        discard()
        context.scheduler.cancel(self)
        context.retries.remove(id)
        guard isRemoved, mayBeDurable, !isPassive else { return }
        parts.links.deleteConsumer(parts.durableName, of: target.origin.name, on: route)
    }

    private var route: OriginRoute { OriginRoute(to: target.origin, in: owner, shard) }

    private var isOriginLocal: Bool { shard.localName(of: target.origin, in: owner) != nil }

    private var isPassive: Bool {
        shard.remotes.isPassive(target.origin, isMirror: target.isMirror, in: owner)
    }

    // MARK: Attempts

    private func begin() {
        guard isConfirmed else { return confirm() }
        let (route, groups) = (route, context.lower.replicas.groups)
        isMisplaced = isOriginLocal
        // A topic that copied from itself would never stop growing.
        let isSelf = route.isOwn && groups[target.slot].configuration.name == target.origin.name
        guard !isMisplaced, !isSelf else {
            if isSelf { target.report(.unknownRemote) }
            phase = .pausing(until: shard.now + pause(atLeast: .seconds(1)))
            return
        }
        (plan.isPassive, plan.asksForConsumer) = (isPassive, polling.end <= shard.now)
        target.keepsTimestamps = plan.isPassive
        if plan.asksForConsumer, polling.end > .zero { plan.asksForBatches = true }
        let channel = parts.links.open(route) { [weak self] in
            if let self { context.scheduler.wake(self) }
        }
        (phase, intake) = (.reading(OriginAttempt(plan, channel, parts)), nil)
        plan.asksForDescription = true
        context.scheduler.wake(self)
    }

    /// Confirms the metadata, because outdated settings could consume the origin or repeat it.
    private func confirm() {
        phase = .confirming
        context.lower.cluster.lookups.lookUp { [self] result in
            guard !isCancelled else { return }
            if case .current = result { isConfirmed = true } else { target.report(.unavailable) }
            phase = .pausing(until: isConfirmed ? .zero : shard.now + .milliseconds(100))
            sweep()
        }
    }

    private func advance(_ attempt: OriginAttempt) {
        var ending = attempt.advance()
        intake = attempt.intake
        if let origin = attempt.origin {
            (plan.isDescribed, mayBeDurable) = (true, origin.removesAcknowledged)
        }
        if attempt.isLive {
            failures = 0
            context.retries.didRecover(id)
        }
        if attempt.isPolling, !plan.asksForConsumer, polling.end <= shard.now {
            ending = ending ?? .changed
        }
        // No answer will come if an import has made the origin a topic of this cluster meanwhile.
        if attempt.trouble == .unreachable, isOriginLocal { ending = ending ?? .changed }
        if let ending { return end(attempt, ending) }
        if let problem = refusal?.problem ?? attempt.trouble {
            target.report(problem)
        } else if attempt.isLive {
            target.report(nil)
        }
    }

    private func end(_ attempt: OriginAttempt, _ ending: AttemptEnding) {
        attempt.close(hasFailed: ending != .changed)
        var problem: OriginStatus.Problem?
        switch ending {
        case .failed(let cause): problem = cause
        case .interrupted(let cause): problem = failures > 0 ? cause : nil
        case .refused(let request, let cause): problem = dispense(with: request) ? nil : cause
        case .behind, .changed: break
        }
        // The search for the last common message takes many attempts, each of which makes progress.
        if ending != .changed { failures += 1 }
        guard let problem else {
            phase = .pausing(until: shard.now + .milliseconds(ending == .changed ? 10 : 0))
            return
        }
        target.report(refusal?.problem ?? problem)
        if let text = attempt.errorText, text != loggedError, problem != .missing {
            loggedError = text
            target.warn("the origin has refused a request", reason: text)
        }
        // An attempt costs little while no leaf node connection leads to the origin.
        let isLocal = problem == route.absence && route.remote == nil
        let shortest: Instant.Span =
            isLocal ? .milliseconds(250) : .seconds(min(failures, Self.pauseMax))
        phase = .pausing(until: shard.now + pause(atLeast: shortest))
    }

    private func pause(atLeast shortest: Instant.Span) -> Instant.Span {
        context.retries.pause(id, atLeast: shortest, for: target.origin, in: owner) {
            [unowned self] in
            if case .pausing = phase { phase = .pausing(until: .zero) }
            context.scheduler.wake(self)
        }
    }

    /// Plans the next attempt without a request, and returns whether it can work that way.
    private func dispense(with request: AttemptEnding.Request) -> Bool {
        switch request {
        case .description:
            guard !plan.isPassive, !plan.isDescribed else { return false }
            plan.asksForDescription = false
        case .consumer:
            guard plan.isPassive else { return false }
            polling.end = shard.now + polling.span
            polling.span = min(polling.span.scaled(by: 4), Self.pollingTimes.upperBound)
        case .window: plan.asksForWindow = false
        case .batch: plan.asksForBatches = false
        }
        return true
    }

    // MARK: Storing

    private func store() {
        guard let intake else { return }
        var unstored: UInt64 = 0
        defer {
            if storing == nil || unstored > 0 { showProgress(intake, besides: unstored) }
        }
        while refusal?.retry ?? .zero <= shard.now,
            let (batch, start) = storing.take() ?? intake.take().map({ ($0, 0) })
        {
            var offset = start
            if target.position.next == .zero { target.position.next = intake.start }
            let outcome = target.store(batch, from: &offset)
            unstored = target.status.lag
            if case .refused(let problem) = outcome {
                storing = (batch, offset)
                return didRefuse(problem, intake)
            }
            refusal = nil
            guard case .done = outcome else {
                storing = (batch, offset)
                if case .chunkFull = outcome { context.scheduler.requeue(self) }
                return
            }
            intake.release(batch)
            guard context.scheduler.hasBudget else { return context.scheduler.requeue(self) }
        }
    }

    private func showProgress(_ intake: CopyIntake, besides unstored: UInt64) {
        target.status.lag = intake.remaining + intake.count + unstored
        guard intake.isEmpty, intake.state == .accepting, intake.examined > .zero else { return }
        target.status.sequence = intake.examined.previous
    }

    private func didRefuse(_ problem: OriginStatus.Problem, _ intake: CopyIntake) {
        let since = refusal?.problem == problem ? refusal?.since ?? shard.now : shard.now
        refusal = (problem, since, shard.now + .milliseconds(100))
        target.report(problem)
        // An operator may delete the message from the origin.
        let isAboutMessage = [.tooLarge, .kept, .future, .unavailable].contains(problem)
        guard shard.now.since(since) >= Self.refusalTime,
            isAboutMessage || intake.heldBytes > Self.refusedBytesMax
        else { return }
        if case .reading(let attempt) = phase { attempt.close(hasFailed: false) }
        discard()
        phase = .pausing(until: shard.now + .seconds(1))
    }

    private func discard() {
        intake?.discard()
        (intake, storing, refusal) = (nil, nil, nil)
    }
}
