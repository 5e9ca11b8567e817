public import WiberBase

/// Watches a consumer on its leader, to tell a slow worker from an absent one and a stuck consumer.
///
/// Events update the meter, so it needs no timer. Nothing here is logged, or affects a delivery.
public struct ActivityMeter {
    /// The figures that the meter takes from a dispatcher after each run.
    public struct Reading {
        var outcomes: MessageOutcomes
        /// The open and the matching messages; `nil` without a filter, and during a scan.
        var filteredBacklog: UInt64?
        var isPaused: Bool
        var lastDelivery: Instant?

        var done: UInt64 { outcomes.done }
    }

    /// The silence after which a worker without a message counts as absent.
    private static let absence = Instant.Span.seconds(10)
    /// The time without progress after which a consumer is stuck.
    private static let patience = Instant.Span.seconds(30)
    /// The same if a redelivered message holds up others.
    private static let patienceWithFailure = Instant.Span.seconds(5)
    /// The ack wait beyond which jobs count as long, so that one redelivery is no sign of trouble.
    private static let longJob = Instant.Span.seconds(120)
    private static let paceMax = Instant.Span.seconds(300)

    /// The time at which the meter began to watch.
    public let start: Instant
    private var done = RecentCounts()
    private var acknowledged = RecentCounts()
    /// The arrivals of a consumer with filters; any other consumer has those of its topic.
    private var inflow = Inflow()
    private var last: Reading
    /// The last reading that had a filtered backlog.
    private var lastCounted: (backlog: UInt64, done: UInt64)?
    /// The last time at which a message became done, or a pause ended.
    private var lastProgress: Instant
    private var lastPull: Instant?
    /// The time of the last acknowledgement of any kind.
    private var lastAnswer: Instant?
    /// The time of the last in-progress acknowledgement.
    private var lastExtension: Instant?
    /// The longest recent silence that ended with an acknowledgement.
    private var pace = Instant.Span(nanoseconds: 0)

    /// Creates a meter that has seen only its first reading.
    public init(_ reading: Reading, at now: Instant) {
        (last, start, lastProgress) = (reading, now, now)
    }

    // MARK: Events

    /// Notes a request for messages.
    public mutating func notePull(at now: Instant) { lastPull = now }

    /// Notes a worker's verdict on a message.
    public mutating func note(_ verdict: Acknowledgement, at now: Instant) {
        switch verdict {
        case .ack, .next, .terminate:
            let silence = now.since(max(lastAnswer ?? start, last.lastDelivery ?? start))
            pace.nanoseconds -= pace.nanoseconds / 16
            pace = max(pace, min(silence, Self.paceMax))
        case .inProgress: lastExtension = now
        case .nak, .fail, .unknown: break
        }
        lastAnswer = now
    }

    /// Notes that the filters have changed, so that the next backlog says nothing about arrivals.
    public mutating func noteNewFilters() { (inflow, lastCounted) = (Inflow(), nil) }

    /// Counts the changes since the last reading.
    public mutating func observe(_ reading: Reading, at now: Instant) {
        if reading.done > last.done || last.isPaused { lastProgress = now }
        done.add(reading.done &- last.done, at: now)
        acknowledged.add(reading.outcomes.acknowledged &- last.outcomes.acknowledged, at: now)
        last = reading
        guard let backlog = reading.filteredBacklog else { return }
        if let old = lastCounted {
            let total = backlog &+ reading.done &- old.done
            let common = min(total, old.backlog)
            inflow.add(arrived: total - common, deleted: old.backlog - common, at: now)
        }
        lastCounted = (backlog, reading.done)
    }

    // MARK: Reporting

    /// Adds the activity to a consumer's state, and refines the condition with it.
    ///
    /// `topic` has the arrivals of the whole topic.
    public func explain(
        _ info: inout ConsumerInfo,
        of dispatcher: borrowing Dispatcher,
        topic: Inflow,
        _ host: any DispatchHost
    ) {
        let (now, time) = (host.now, host.time)
        func age(_ past: Timestamp) -> UInt64 {
            (time.rawValue - min(time, past).rawValue) / 1_000_000
        }
        var report = ActivityReport()
        report.observedMilliseconds = now.since(start).milliseconds
        report.lastPullMilliseconds = lastPull.map { now.since($0).milliseconds }
        report.lastDeliveryMilliseconds = info.lastDelivery.map(age)
        report.lastAckMilliseconds = info.lastAck.map(age)
        report.oldestUnacked = dispatcher.unacked(from: .zero, limit: 1, since: start, host).first

        let counts = dispatcher.tracker.counter.counts
        (report.outcomes, report.givenUpKept) = (
            counts.outcomes, dispatcher.progress.exhaustedCount
        )
        report.firstGivenUp = dispatcher.progress.exhausted.first?.rawValue ?? 0
        if counts.lastGivenUp > .zero { report.lastGivenUpMilliseconds = age(counts.lastGivenUp) }
        if counts.lastExpired > .zero { report.lastExpiredMilliseconds = age(counts.lastExpired) }

        var inflow = info.configuration.filters.isEmpty ? topic : self.inflow
        // A topic deletes its oldest messages, which only a consumer at its start still needs.
        if info.configuration.filters.isEmpty,
            dispatcher.progress.waiting.first ?? dispatcher.progress.cursor
                > host.firstKept(from: .zero)
        {
            inflow.ignoreDeletions()
        }
        let history = BacklogHistory(inflow, done: done, since: start, now: now)
        let backlog = info.pending + info.ackPending
        history.describe(backlog: backlog, in: &report)
        report.ackRate = history.rate(of: acknowledged)
        report.planned = PlannedWaits(info, of: dispatcher, now: now)
        judge(&report, info, growth: history.growth, of: dispatcher, host)
        if !report.isStuck, let failing = failingKey(of: dispatcher, host),
            !report.planned.explains(failing, info),
            isStuck(info, failing, hasOldBacklog: false, now)
        {
            (report.isStuck, report.oldestUnacked) = (true, failing)
        }
        if report.isStuck || last.isPaused || report.planned.paused > 0, backlog > 0 {
            report.drainMilliseconds = nil
        }
        info.condition = condition(info, report, now)
        info.activity = report
    }

    /// Decides whether the consumer is stuck, apart from the messages that wait on purpose.
    private func judge(
        _ report: inout ActivityReport,
        _ info: ConsumerInfo,
        growth: Int64,
        of dispatcher: borrowing Dispatcher,
        _ host: any DispatchHost
    ) {
        let backlog = info.pending + info.ackPending
        let rest = backlog - min(backlog, report.planned.total)
        var isOld = rest > 0 && Int64(clamping: rest) > growth
        var suspect = report.oldestUnacked
        if let oldest = suspect, report.planned.explains(oldest, info) {
            suspect = nil
            if let next = dispatcher.progress.open.first(
                from: .zero,
                where: { $0.isTimed && $0.wait != .delay }
            ) {
                suspect =
                    dispatcher.unacked(from: next.sequence, limit: 1, since: start, host).first
            }
        }
        // A message whose planned wait has just ended is old, although no worker is late for it.
        if report.planned.total > 0 || report.oldestUnacked != nil {
            let isPulling = isRecent(lastPull, within: Self.absence, host.now)
            if info.condition == .delivering || info.condition == .noPullRequest && isPulling {
                isOld = false
            }
        }
        report.isStuck = isStuck(info, suspect, hasOldBacklog: isOld, host.now)
        if report.isStuck, let suspect { report.oldestUnacked = suspect }
    }

    /// Returns the first message that keeps failing and blocks its key, which need not be the oldest.
    private func failingKey(
        of dispatcher: borrowing Dispatcher,
        _ host: any DispatchHost
    ) -> UnackedMessage? {
        guard let keys = dispatcher.keys else { return nil }
        var failing: Sequence?
        if dispatcher.progress.open.redeliveredCount > 0 {
            let open = dispatcher.progress.open.first(from: .zero) {
                $0.deliveries > 2 && keys.scheduler.isBlocking($0.sequence)
            }
            failing = open?.sequence
        }
        if failing == nil {
            let oldest = dispatcher.progress.retries(from: .zero, limit: 4_096)
            failing =
                oldest.first { $0.deliveries > 2 && keys.scheduler.isBlocked($0.key) }?.sequence
        }
        guard let failing else { return nil }
        return dispatcher.unacked(from: failing, limit: 1, since: start, host).first
    }

    /// Returns a limit in milliseconds, which is longer for workers that are known to be slow.
    private func allowing(_ span: Instant.Span) -> UInt64 {
        max(span, pace.scaled(by: 2)).milliseconds
    }

    private func isRecent(_ instant: Instant?, within span: Instant.Span, _ now: Instant) -> Bool {
        instant.map { now.since($0).milliseconds < allowing(span) } ?? false
    }

    private func isStuck(
        _ info: ConsumerInfo,
        _ oldest: UnackedMessage?,
        hasOldBacklog: Bool,
        _ now: Instant
    ) -> Bool {
        if info.condition == .throttled, let oldest, oldest.isBlocking, oldest.deliveries > 2 {
            // One key can be stuck while a rate limit holds back the others.
            return !Self.hasLease(oldest, info) && oldest.ageMilliseconds >= allowing(Self.patience)
        }
        guard !info.condition.isDeliberateWait else { return false }
        let sinceProgress = now.since(lastProgress).milliseconds
        guard let oldest else { return hasOldBacklog && sinceProgress >= allowing(Self.patience) }
        guard !Self.hasLease(oldest, info) else { return false }
        let quiet = min(sinceProgress, oldest.ageMilliseconds)
        let keepsFailing = oldest.deliveries > 2
        if oldest.isBlocking, keepsFailing || oldest.deliveries > 1 && oldest.state != .inProgress {
            if quiet >= allowing(Self.patienceWithFailure) { return true }
            // One key can be stuck while the others make progress.
            let most = info.configuration.ackPendingMax
            let isKey = most == 0 || info.placesUsed < most
            if isKey, keepsFailing, oldest.ageMilliseconds >= allowing(Self.patience) {
                return true
            }
        }
        if oldest.state == .inProgress || isRecent(lastExtension, within: Self.patience, now) {
            return false
        }
        return quiet >= allowing(Self.patience)
    }

    /// Whether a worker is within the ack wait for a message that does not keep failing.
    private static func hasLease(_ message: UnackedMessage?, _ info: ConsumerInfo) -> Bool {
        guard let message else { return false }
        // With a retry policy, a late attempt is as regular as the first.
        guard info.configuration.retryDelays == nil else {
            return message.state == .inFlight || message.state == .inProgress
        }
        guard message.state == .inFlight else { return false }
        let isLong = info.configuration.ackWait(afterDelivery: 2) > longJob.nanoseconds
        return message.deliveries <= (isLong ? 2 : 1)
    }

    private func condition(
        _ info: ConsumerInfo,
        _ report: ActivityReport,
        _ now: Instant
    ) -> ConsumerCondition {
        if report.planned.paused > 0, report.planned.paused >= info.pending {
            if case .keysBusy = info.condition { return .keysPaused }
            let isIdle = report.planned.total >= info.pending + info.ackPending
            if isIdle, info.condition == .delivering || info.condition == .noPullRequest {
                return .keysPaused
            }
        }
        let oldest = report.oldestUnacked
        // The times of the last delivery and acknowledgement are logged, and survive a failover.
        let sinceAck = report.lastAckMilliseconds ?? .max
        let silence = min(sinceAck, report.lastDeliveryMilliseconds ?? .max)
        let isPulling = isRecent(lastPull, within: Self.absence, now)
        let isFull = info.condition == .ackPendingFull || info.condition == .flowControlStalled
        if isFull, !report.isStuck,
            oldest?.state == .inProgress || sinceAck < allowing(Self.patience)
        {
            return .workerBusy
        }
        // A mirror or a source reads its consumer without a subscription.
        if info.condition == .noSubscriber, info.configuration.ackPolicy == .flowControl, isPulling
        {
            return .workerBusy
        }
        let limit = oldest?.state == .inFlight ? Self.longJob : Self.absence
        guard info.condition == .noPullRequest,
            isPulling || isRecent(lastAnswer, within: Self.absence, now)
                || oldest?.state == .inProgress || Self.hasLease(oldest, info)
                || silence < allowing(limit)
        else { return info.condition }
        return .workerBusy
    }
}

extension ConsumerCondition {
    /// Whether the consumer waits because of its settings or the server, and not for a worker.
    fileprivate var isDeliberateWait: Bool {
        switch self {
        case .paused, .scanning, .reordering, .throttled, .archiveUnreadable, .keysPaused: true
        case .deadLettersBlocked, .noSubscriber, .workerBusy, .ackPendingFull, .memoryFull,
            .keysBusy, .caughtUp, .noPullRequest, .standingBy, .flowControlStalled, .congested,
            .delivering:
            false
        }
    }
}

extension Instant.Span {
    var milliseconds: UInt64 { nanoseconds / 1_000_000 }
}
