import WiberBase
import WiberJetStream
import WiberPeerProtocol
import WiberShardContext

/// The parts that all attempts to read one external origin share.
struct OriginContext {
    let shard: ShardContext
    let links: OriginLinks
    let target: CopyTarget
    let lineage: OriginLineage
    /// The name of the copy, with that of its domain or its cluster.
    let copyName: String
    /// The name of the consumer that a work queue or an interest stream keeps for the copy.
    let durableName: String
}

/// The choices for one attempt, which the failures of earlier ones have narrowed.
struct AttemptPlan {
    /// Whether the copy must not change the origin.
    var isPassive = false
    var asksForDescription = true
    /// Whether the origin has ever answered `STREAM.INFO`.
    var isDescribed = false
    var asksForConsumer = true
    var asksForBatches = true
    /// Whether a durable consumer gets a higher `max_ack_pending` than the origin's default.
    var asksForWindow = true
}

/// The reason why an attempt has ended.
enum AttemptEnding: Equatable {
    /// Nothing can be copied for now.
    case failed(OriginStatus.Problem)
    /// Messages were lost on the way, which is a problem only if the next attempt fails too.
    case interrupted(OriginStatus.Problem)
    /// The origin does not permit or answer one kind of request, which may be dispensable.
    case refused(Request, OriginStatus.Problem)
    /// The origin ends before the last copied message.
    case behind
    /// The position or the plan has changed, and the next attempt is due at once.
    case changed

    enum Request { case description, consumer, window, batch }

    /// Explains an error in a response.
    init(_ error: APIError, otherwise problem: OriginStatus.Problem) {
        switch error {
        case _ where error.code == APIError.streamNotFound.code: self = .failed(.missing)
        case .oversizedResponse: self = .failed(.tooLarge)
        case _ where error.status == 403 || error.code == 10_039: self = .failed(.denied)
        case _ where error.status == 503 || error.status == 429: self = .interrupted(.unreachable)
        default: self = .failed(problem)
        }
    }
}

/// One attempt to read an external origin, which lasts until anything goes wrong
/// (docs/design/copies.md#external-origins).
///
/// It asks for the stream's description and for a consumer. The consumer delivers nothing until
/// the copy subscribes, so both can be checked first.
final class OriginAttempt {
    private let context: OriginContext
    private let shard: ShardContext
    private let channel: OriginChannel
    private let plan: AttemptPlan
    private let stream: ByteString

    /// The `max_ack_pending` that lets a durable consumer fill a long link.
    private static let ackPendingMax: UInt64 = 20_000
    /// The interval at which an ephemeral consumer's stream is checked for another retention policy.
    private static let reviewInterval = Instant.Span.seconds(60)
    /// The time after which a copy that catches up lets the next one start too.
    private static let turnTime = Instant.Span.seconds(10)

    private enum Stage {
        case describing
        case awaitingTurn
        case creating(SourcingRequest)
        /// The description is read again, because the stream may have changed before the creation.
        case confirming(SourcingResponse)
        case streaming(ConsumerFeed, nextReview: Instant)
        case polling(GetFeed)
    }

    private var stage = Stage.describing
    private var watch: SilenceWatch
    /// The requests whose response the stage awaits, and the time at which the first was sent.
    private var awaited = (numbers: Set<UInt64>(), since: Instant.zero)
    private var response: (headers: [UInt8], payload: [UInt8])?
    private var roundTrip = Instant.Span.seconds(0)
    private var turnEnd = Instant.distantFuture
    /// The stream as the origin has described it; `nil` if it has not.
    private(set) var origin: StreamDescription?
    /// `nil` until messages can arrive.
    private(set) var intake: CopyIntake?
    /// The text of the last error that the origin has given.
    private(set) var errorText: String?

    init(_ plan: AttemptPlan, _ channel: OriginChannel, _ context: OriginContext) {
        (self.plan, self.channel, self.context) = (plan, channel, context)
        (shard, stream) = (context.shard, context.target.origin.name)
        watch = SilenceWatch(at: context.shard.now)
        channel.onResponse = { [unowned self] in receive($1, to: $0) }
        if plan.asksForDescription { describe() } else { stage = .awaitingTurn }
    }

    func close(hasFailed: Bool) { context.links.close(channel, hasFailed: hasFailed) }

    /// Whether the origin has sent something that shows that copying works.
    var isLive: Bool {
        switch stage {
        case .streaming(let feed, _): feed.isLive && intake?.state != .checking
        case .polling(let feed): feed.isLive
        case .describing, .awaitingTurn, .creating, .confirming: false
        }
    }

    var isPolling: Bool { if case .polling = stage { true } else { false } }

    var awaitsCommit: Bool {
        if case .streaming(let feed, _) = stage { feed.awaitsCommit } else { false }
    }

    /// A problem that does not end the attempt.
    var trouble: OriginStatus.Problem? {
        if isWaiting, watch.isUnreachable(at: shard.now) { return .unreachable }
        if case .streaming(let feed, _) = stage, feed.isUnconfirmed { return .unconfirmed }
        return nil
    }

    /// The time at which ``advance()`` is due if nothing arrives.
    var deadline: Instant {
        let check = shard.now + .seconds(1)
        return if case .polling(let feed) = stage { min(check, feed.deadline) } else { check }
    }

    private var isWaiting: Bool {
        switch stage {
        case .awaitingTurn: false
        case .polling(let feed): feed.awaitsResponse
        case .describing, .creating, .confirming, .streaming: true
        }
    }

    // MARK: Input

    private func receive(_ message: NATSPublish, to number: UInt64) {
        watch.didReceive(answerTo: number, at: shard.now)
        if case .polling(let feed) = stage {
            if feed.receive(message, to: number) { didHear() }
        } else if awaited.numbers.contains(number), message.payload.count <= MessageSize.standard {
            (awaited.numbers, roundTrip) = ([], shard.now.since(awaited.since))
            response = (message.headers.map { Array($0) } ?? [], Array(message.payload))
        }
    }

    private func didHear() {
        watch = SilenceWatch(at: shard.now)
        if isLive { context.target.status.lastContact = shard.clock.estimate }
    }

    // MARK: Steps

    /// Does what is due, and returns why the attempt has ended, if it has.
    func advance() -> AttemptEnding? {
        if !isWaiting { watch = SilenceWatch(at: shard.now) }
        do throws(APIError) {
            if let response = response.take(), let ending = try handle(response) { return ending }
        } catch {
            errorText = String(error.text.prefix(256))
            return ending(for: error)
        }
        switch intake?.state {
        case .diverged: return ending(for: context.lineage.diverge(from: origin))
        case .overflowed: return .interrupted(.resources)
        case .checking, .accepting, nil: break
        }
        if channel.failure == nil, let ending = continueStage() ?? checkSilence() { return ending }
        return channel.failure.map(ending(forUnanswered:))
    }

    private func continueStage() -> AttemptEnding? {
        switch stage {
        case .awaitingTurn: if context.links.takeTurn(channel) { create() }
        case .streaming(let feed, let nextReview):
            feed.answerFlowControl()
            if intake?.remaining ?? 0 <= 1 { context.links.endTurn(of: channel) }
            if nextReview <= shard.now {
                stage = .streaming(feed, nextReview: shard.now + Self.reviewInterval)
                ask(Endpoint.streamInfo.path(stream))
            }
            if feed.ending == .behind {
                return ending(for: context.lineage.fallBehind(origin, at: shard.now))
            }
            if let ending = feed.ending { return ending }
        case .polling(let feed):
            feed.advance()
            return feed.ending
        case .describing, .creating, .confirming: break
        }
        if turnEnd <= shard.now { context.links.endTurn(of: channel) }
        return nil
    }

    private func handle(
        _ response: (headers: [UInt8], payload: [UInt8])
    ) throws(APIError) -> AttemptEnding? {
        shard.work.charge(formatted: response.payload.count)
        if case .creating(let request) = stage {
            let consumer = try SourcingResponse(headers: response.headers, response.payload)
            return review(consumer, to: request)
        }
        let described = try StreamDescription(response: response.payload)
        guard let origin else { return begin(with: described) }
        guard described.created == origin.created,
            described.removesAcknowledged == origin.removesAcknowledged
        else { return .changed }
        guard case .confirming(let consumer) = stage else { return nil }
        return subscribe(to: consumer)
    }

    private func begin(with described: StreamDescription) -> AttemptEnding? {
        origin = described
        if let problem = context.lineage.review(described, at: shard.now) {
            return .failed(problem)
        }
        var mayHaveConsumer = !described.removesAcknowledged && !described.limitsConsumers
        if Mutant.standbyConsumes.isOn { mayHaveConsumer = true }
        guard plan.isPassive, !mayHaveConsumer || !plan.asksForConsumer else {
            stage = .awaitingTurn
            return nil
        }
        guard let intake = makeIntake(header: nil) else { return .failed(.denied) }
        let (start, mayBatch) = (context.lineage.start, plan.asksForBatches)
        stage = .polling(
            GetFeed(described, from: start, mayBatch: mayBatch, channel, intake, context)
        )
        watch = SilenceWatch(at: shard.now)
        return nil
    }

    private func create() {
        let (target, token) = (context.target, context.links.randomToken())
        let mayBeDurable = origin?.removesAcknowledged ?? true
        let start =
            channel.route.remote.map { "\($0.inboxPrefix)." }
            ?? "\(target.origin.deliverStart)\(target.isMirror ? "M" : "S")."
        var request = SourcingRequest(
            stream: stream,
            name: mayBeDurable ? context.durableName : "JS_READ_\(token)",
            deliverSubject: start + context.links.randomToken()
        )
        (request.copy, request.mayBeDurable) = (context.copyName, mayBeDurable)
        request.filters = target.rules.copiesAll ? [] : target.rules.filters
        request.inactiveThreshold = max(request.inactiveThreshold, roundTrip.scaled(by: 6))
        if origin?.removesAcknowledged == true, plan.asksForWindow {
            request.ackPendingMax = Self.ackPendingMax
        }
        context.lineage.prepare(&request, for: origin)
        (stage, turnEnd) = (.creating(request), shard.now + Self.turnTime)
        watch = SilenceWatch(at: shard.now)
        ask(request.endpoint, request.payload, headers: request.headers)
    }

    private func review(_ consumer: SourcingResponse, to request: SourcingRequest) -> AttemptEnding?
    {
        guard consumer.deliverSubject == request.deliverSubject else {
            return .interrupted(.consumerRefused)
        }
        guard !consumer.isPaused else { return .failed(.consumerPaused) }
        // Without acknowledgements, a work queue would lose the messages on a broken link.
        guard let origin else {
            return consumer.identity == nil ? .failed(.outdated) : subscribe(to: consumer)
        }
        guard consumer.isDurable || !origin.removesAcknowledged else { return .failed(.outdated) }
        stage = .confirming(consumer)
        describe()
        return nil
    }

    private func subscribe(to consumer: SourcingResponse) -> AttemptEnding? {
        guard let intake = makeIntake(header: consumer.identity) else { return .failed(.denied) }
        let feed = ConsumerFeed(
            consumer,
            knownEnd: Sequence(origin?.end ?? 0),
            isStandby: plan.isPassive && context.target.isMirror,
            channel,
            intake,
            context.target
        )
        let isReviewed = origin != nil && !consumer.isDurable
        stage = .streaming(
            feed,
            nextReview: isReviewed ? shard.now + Self.reviewInterval : .distantFuture
        )
        watch = SilenceWatch(at: shard.now)
        channel.onDelivery = { [unowned self] in if feed.receive($0, at: shard.now) { didHear() } }
        channel.listen(to: consumer.deliverSubject)
        return nil
    }

    private func makeIntake(header: Timestamp?) -> CopyIntake? {
        intake = context.lineage.check(for: origin, header: header).map {
            CopyIntake($0, context.target, context.lineage, context.links, shard)
        }
        return intake
    }

    private func describe() {
        watch = SilenceWatch(at: shard.now)
        ask(Endpoint.streamInfo.path(stream))
    }

    private func ask(
        _ endpoint: String,
        _ payload: [UInt8] = [],
        headers: [(name: String, value: String)] = []
    ) {
        awaited = ([channel.nextRequest], shard.now)
        _ = channel.request(endpoint, payload, headers: headers)
    }

    // MARK: Failures

    private func checkSilence() -> AttemptEnding? {
        guard isWaiting else { return nil }
        var grace = Instant.Span.seconds(2)
        // The origin may have to elect a leader, or to count the matching messages.
        if case .creating = stage, !plan.isPassive { grace = .seconds(15) }
        switch watch.verdict(at: shard.now, grace: grace) {
        case .waiting: return nil
        case .lost: return ending(forUnanswered: nil)
        case .probe:
            watch.didProbe(channel.nextRequest, at: shard.now)
            guard origin != nil || plan.isDescribed || plan.isPassive else {
                // An empty request is refused, and needs no other permission than the consumer.
                var request = SourcingRequest(stream: stream, name: "probe", deliverSubject: "")
                request.filters = context.target.rules.copiesAll ? [] : context.target.rules.filters
                _ = channel.request(request.endpoint)
                return nil
            }
            if origin == nil, awaited.numbers.count < 64 {
                awaited.numbers.insert(channel.nextRequest)
            }
            _ = channel.request(Endpoint.streamInfo.path(stream))
            return nil
        }
    }

    /// Explains a failure of the channel, or a silence of a reachable origin if `problem` is `nil`.
    private func ending(forUnanswered problem: OriginStatus.Problem?) -> AttemptEnding {
        switch stage {
        case .describing where problem != .unreachable: .refused(.description, problem ?? .denied)
        case .creating where origin != nil && problem != .unreachable:
            // The domain has just answered, so it is connected.
            .refused(.consumer, problem == .unknownRemote ? .denied : problem ?? .denied)
        case .polling(let feed) where feed.isBatching: .refused(.batch, problem ?? .denied)
        case .streaming where problem == .denied || problem == nil && !isLive:
            .refused(.consumer, problem ?? .undelivered)
        case .describing, .awaitingTurn, .creating, .confirming, .streaming, .polling:
            problem.map { .failed($0) } ?? .interrupted(.unreachable)
        }
    }

    private func ending(for problem: OriginStatus.Problem?) -> AttemptEnding {
        problem.map { .failed($0) } ?? .changed
    }

    private func ending(for error: APIError) -> AttemptEnding {
        guard case .creating(let request) = stage else {
            return AttemptEnding(error, otherwise: .unreachable)
        }
        switch error.code {
        case 10_225 where request.identity != nil:
            context.lineage.didRefuseIdentity()
            return .changed
        case 10_121 where request.ackPendingMax > 0, 10_153 where request.ackPendingMax > 0:
            return .refused(.window, .consumerRefused)
        case 10_025, 10_082, 10_185: return .failed(.outdated)
        default: break
        }
        let ending = AttemptEnding(error, otherwise: .consumerRefused)
        guard case .failed(let problem) = ending, problem != .missing else { return ending }
        return .refused(.consumer, problem)
    }
}
