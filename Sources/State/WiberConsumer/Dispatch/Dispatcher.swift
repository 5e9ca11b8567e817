public import WiberBase

/// A consumer on its topic's leader: decides which message goes to which client, and when.
///
/// The dispatcher delivers first and logs afterwards, unless it serves one worker at a time or has
/// limits for keys or rates (docs/design/consumers.md#deadlines-and-reservations). Its owner calls
/// ``run(_:)`` after every input and at ``deadline``, and writes the changes by their ``urgency``
/// (docs/design/consumers.md#state-in-the-log).
public struct Dispatcher {
    /// The way in which a consumer came to this leader.
    public enum Origin: Sendable {
        /// A client has just created or reset it.
        case created
        /// It is in the log, and the earlier leader may have lost acknowledgements.
        case failover
        /// It is in the log, and the earlier leader has just logged everything.
        case handover
        /// It is volatile, and this is a copy that may be out of date.
        case copy
    }

    /// The amount by which a new leader raises the consumer sequence of a volatile consumer.
    ///
    /// The copy may be behind or ahead of the client. An ordered client sees the jump as a gap,
    /// and creates a new consumer.
    private static let copyJump: UInt64 = 1 << 32

    /// The consumer's settings and start.
    public private(set) var definition: ConsumerDefinition
    /// The time at which ``run(_:)`` is next due without any input.
    public private(set) var deadline = Instant.distantFuture
    /// The result of the last run.
    public private(set) var stop = DeliveryStop.notStarted
    /// The message to deliver if a scan ends without a match that still exists.
    public var spare: SpareMatch?

    var tracker: ProgressTracker
    /// The matching messages, or `nil` without a filter.
    var backlog: Backlog?
    var pulls = PullQueue()
    var push: PushTarget?
    var pacer: Pacer?
    var order: EventTimeOrder?
    /// `nil` unless the consumer has, or has had, a key or priorities.
    var keys: ReadAhead?
    /// `nil` unless the topic is a job queue.
    let jobs: JobLeases?
    var priority = PriorityGroup()
    /// `nil` unless the unread messages are being measured against a limit.
    private var sizes: BacklogSizes?
    var redelivery: Redelivery
    var reservations = Reservations()
    /// Whether a message was acknowledged since the changes were last written.
    private var hasUnloggedAcks = false
    private var isStarted: Bool
    private var wasPaused = false
    private var runCount: UInt64 = 0
    var inactivity: InactivityTimer
    var lastDelivery: Instant?
    var lastAck: Instant?
    private var sampler = AckSampler()
    private var checkPacer = CheckPacer()
    private var isDefinitionLogged: Bool

    /// Takes charge of a consumer.
    public init(_ stored: StoredConsumer, origin: Origin, _ host: any DispatchHost) {
        let configuration = stored.definition.configuration
        definition = stored.definition
        tracker = ProgressTracker(stored.progress, isOfQueue: host.isJobQueue)
        jobs = host.isJobQueue ? JobLeases(stored.progress, host) : nil
        isStarted = origin != .created
        isDefinitionLogged = origin == .failover || origin == .handover
        redelivery = Redelivery(RetryPolicy(configuration, host))
        inactivity = InactivityTimer(threshold: configuration.inactiveThreshold, now: host.now)
        push = configuration.isPush ? PushTarget(configuration) : nil
        pacer = Pacer(configuration, end: host.nextSequence, now: host.now)
        if configuration.reorderWindow > 0 {
            order = EventTimeOrder(window: configuration.reorderWindow, stored.progress)
        }
        restartScan(host)
        restartScheduling(host)
        redelivery.inherit(isHandover: origin == .handover, isOrdered: order != nil, &tracker, host)
        releaseDeadLetters()
        if !host.deletions.explainsGaps { tracker.counter.restart() }
        settleOutcomes(host)
        // Even after a handover, a leader may have delivered more than it has logged.
        if origin != .created, configuration.ackPolicy == .flowControl {
            push?.announcesItself = true
        }
        guard origin != .created, configuration.isVolatile else { return }
        push?.announcesItself = true
        if Mutant.copyWithoutJump.isOn { return }
        tracker.updateMarks(.soon) { $0.delivered.consumer &+= Self.copyJump }
    }

    /// The consumer's settings.
    public var configuration: ConsumerConfiguration { definition.configuration }

    /// The progress, including changes that are not in the log yet.
    public var progress: ConsumerProgress { tracker.progress }

    /// An estimate of the memory that the consumer uses, in bytes.
    public var memoryBytes: Int {
        let own = tracker.memoryBytes + pulls.memoryBytes + redelivery.schedule.memoryBytes
        let spareBytes = spare?.memoryBytes ?? 0
        return own + (backlog?.memoryBytes ?? 0)
            + (order?.memoryBytes ?? 0) + (keys?.scheduler.memoryBytes ?? 0) + redelivery.dueCount
            * 8
            + Int(reservations.count) * 8 + (sizes?.memoryBytes ?? 0) + spareBytes
            + (jobs?.memoryBytes(reservedCount: Int(reservations.count)) ?? 0)
    }

    /// Returns the number of waiting pull requests that were looked at since the last call.
    public mutating func takeSteps() -> Int { pulls.takeSteps() }

    // MARK: Commands

    /// Allows deliveries, once the client has the response to its create request.
    public mutating func start(at now: Instant) {
        isStarted = true
        inactivity.restart(at: now)
    }

    /// Replaces the settings, which must differ only in ways that an update allows.
    ///
    /// Other filters apply from the cursor on.
    public mutating func update(_ new: ConsumerConfiguration, _ host: any DispatchHost) {
        skipUnmatched(host)
        settleOutcomes(host)
        let old = configuration
        definition.configuration = new
        isDefinitionLogged = false
        inactivity.restart(at: host.now)
        if new.storedPatterns != old.storedPatterns {
            tracker.updateMarks(.soon) { $0.scanFrom = .zero }
            restartScan(host)
            tracker.counter.restart()
            settleOutcomes(host)
        }
        redelivery.update(RetryPolicy(new, host), &tracker, host)
        if new.push != old.push { push = new.isPush ? PushTarget(new) : nil }
        if new.push.subject != old.push.subject { redelivery.abandonLeases(&tracker, host) }
        if new.push.rateMax != old.push.rateMax || new.scheduling.rate != old.scheduling.rate {
            pacer = Pacer(new, end: host.nextSequence, now: host.now)
        }
        if new.scheduling != old.scheduling {
            releaseReservations(at: host.now)
            if keys?.changeLimits(to: new.scheduling, now: host.now) != true {
                restartScheduling(host)
            }
        }
        if new.priority != old.priority { unpin(host) }
        // A pull without a valid group could take the pin, and its worker could never use it.
        if !new.priority.admitsPulls(of: old.priority) {
            if jobs != nil { releaseReservations(at: host.now) }
            pulls.endAll(with: .leadershipChange, host)
        }
        inactivity.setThreshold(new.inactiveThreshold)
        releaseDeadLetters()
    }

    /// Moves the waiting pull requests of a consumer that was reset to its replacement.
    public mutating func takePulls(from old: Dispatcher) {
        (pulls, priority) = (old.pulls, old.priority)
    }

    /// Ends the pin of the pinned client, if there is one.
    public mutating func unpin(_ host: any DispatchHost) {
        priority.unpin(isTimeout: false, &pulls, host)
    }

    /// Ends the requests that have ``PullRequest/resumeAfter``, so that their reader asks again.
    ///
    /// If that reader `hasLeft`, its unacknowledged messages are due again at once.
    public mutating func endResumingPulls(hasLeft: Bool, _ host: any DispatchHost) {
        pulls.endResuming(host)
        if hasLeft { redelivery.abandonLeases(&tracker, host) }
    }

    /// Tells the waiting clients that the consumer no longer exists.
    public mutating func close(_ host: any DispatchHost) {
        if jobs != nil { releaseReservations(at: host.now) }
        pulls.endAll(with: .consumerDeleted, host)
    }

    /// Handles the client's reply to the flow control request with this number.
    public mutating func confirmFlow(_ number: UInt64, at now: Instant) {
        push?.confirm(number, at: now)
    }

    /// Queues a pull request, or refuses it with a status.
    ///
    /// `horizon` is the topic's next sequence, including uncommitted messages. A no-wait request
    /// does not end before the messages that were published ahead of it are applied.
    public mutating func pull(
        _ request: PullRequest,
        inbox: [UInt8],
        horizon: Sequence,
        _ host: any DispatchHost
    ) {
        inactivity.restart(at: host.now)
        if request.resumeAfter != nil, jobs == nil { pulls.endAll(with: .leadershipChange, host) }
        if let status = refusal(of: request, host) {
            // A client with heartbeats notices the silence, and would retry at once after a status.
            // A queue's worker would blame the leader, and not the limit.
            let isSilent = status == .tooManyWaiting && request.heartbeat > 0 && jobs == nil
            if !isSilent { host.send(status, to: inbox) }
            return
        }
        if let last = request.resumeAfter {
            pulls.add(steps: redelivery.resume(after: last, &tracker, host))
            // The heartbeat tells the reader which delivery precedes the repeated ones.
            host.send(.heartbeat(last: tracker.progress.marks.delivered, stalledOn: nil), to: inbox)
        }
        let pull = PullQueue.Pull(request, inbox: inbox, horizon: horizon, now: host.now)
        if jobs?.repeatJobs(for: pull, &self, host) != true { pulls.append(pull) }
    }

    private mutating func refusal(
        of request: PullRequest,
        _ host: any DispatchHost
    ) -> ConsumerStatus? {
        let limits = definition.configuration.pull
        guard push == nil else { return .pushBased }
        if let status = limits.refusal(of: request) { return status }
        if let status = JobLeases.admit(request, to: &self) { return status }
        if let status = priority.admit(request, definition.configuration.priority, at: host.now) {
            return status
        }
        guard pulls.makeSpace(limit: host.hasMemory ? limits.waitingMax : 1, host) else {
            return .tooManyWaiting
        }
        guard request.isNoWait, request.expiry == 0, !pulls.isEmpty, request.id.isEmpty,
            definition.configuration.priority.policy == .none
        else { return nil }
        return areAllRequested(host) ? .requestsPending : nil
    }

    /// Whether there are messages to deliver, and the waiting requests ask for all of them.
    private func areAllRequested(_ host: any DispatchHost) -> Bool {
        let available =
            pendingCount(host)
            + UInt64(redelivery.dueCount + dueRetryCount + (keys?.scheduler.retryCount ?? 0))
        return available > 0 && available <= pulls.demand
    }

    // MARK: Running

    /// Runs the timers that are due, and delivers as much as the clients and the limits allow.
    ///
    /// The results are in ``stop`` and ``deadline``.
    public mutating func run(_ host: any DispatchHost) {
        let now = host.now
        if !pulls.isEmpty || push?.isBound == true { inactivity.restart(at: now) }
        if pulls.deadline <= now || push != nil { skipUnmatched(host) }
        let last = tracker.progress.marks.heartbeatPosition
        if redelivery.ackDeadline <= now { redelivery.expireLeases(&tracker, host) }
        if pulls.deadline <= now { pulls.runTimers(host, last: last) }
        if priority.deadline <= now { priority.unpin(isTimeout: true, &pulls, host) }
        guard isStarted else {
            deadline = min(redelivery.ackDeadline, pulls.deadline)
            return
        }
        if push != nil { tendSubscriber(host) }
        if keys != nil { updateKeys(host) }
        redelivery.schedule.run(&tracker, keys, host)
        let pauseEnd = pauseEnd(host)
        if pauseEnd != nil, jobs != nil { releaseReservations(at: now) }
        stop = pauseEnd == nil ? deliver(host) : .paused
        if stop == .ackPendingFull, case let most = definition.configuration.ackPendingMax,
            redelivery.repeatInherited(at: now, ackPendingMax: most, &tracker)
        {
            if keys != nil { updateKeys(host) }
            stop = deliver(host)
        }
        let tokenTime = reservations.isEmpty ? .distantFuture : awaitReservations(at: now)
        if !pulls.isEmpty,
            stop == .caughtUp || stop == .standingBy || isRateLimited
                || stop == .paused && (jobs != nil || !hasMessages(host))
                || jobs != nil && stop == .ackPendingFull
        {
            pulls.endNoWait(host)
        }
        deadline = min(redelivery.ackDeadline, pulls.deadline, push?.deadline ?? priority.deadline)
        deadline = min(deadline, redelivery.schedule.deadline)
        if case .throttled(let until) = stop { deadline = min(deadline, until) }
        deadline = min(deadline, tokenTime, keys?.deadline ?? .distantFuture)
        if stop == .ackPendingFull {
            deadline = min(deadline, redelivery.inheritedDeadline ?? .distantFuture)
        }
        if !reservations.isEmpty { expireReservations(at: now) }
        let next = pauseEnd ?? inactivity.deadline(tracker.progress, push, &pulls, host)
        if next <= now { stop = .inactive } else { deadline = min(deadline, next) }
    }

    /// Keeps the requests waiting for the reserved messages, and returns when a token is next due.
    private mutating func awaitReservations(at now: Instant) -> Instant {
        let token = tokenTime(after: now)
        var next = token ?? .distantFuture
        guard jobs == nil else { return next }  // Each reserved job already has its request.
        if case .throttled(let until) = stop, !reservations.awaitsCommit { next = min(next, until) }
        if stop == .caughtUp || stop == .ackPendingFull
            || isRateLimited && (reservations.awaitsCommit || token != nil)
        {
            stop = .committing
        }
        return next
    }

    /// Whether the last run has stopped at a limit, and the consumer has one on messages per second.
    var isRateLimited: Bool {
        guard case .throttled = stop else { return false }
        return pacer?.limitsMessages == true
    }

    /// Returns the end of the pause, or `nil` if the consumer is not paused.
    private mutating func pauseEnd(_ host: any DispatchHost) -> Instant? {
        guard let until = definition.configuration.pauseUntil, until > host.time else {
            if wasPaused {
                inactivity.restart(at: host.now)
                host.report(.paused(until: nil))
            }
            wasPaused = false
            return nil
        }
        wasPaused = true
        return host.now.adding(limit: until.rawValue - host.time.rawValue)
    }

    private mutating func deliver(_ host: any DispatchHost) -> DeliveryStop {
        guard push?.isBound ?? !pulls.isEmpty || jobs != nil && reservations.granted != nil else {
            return .noClient
        }
        runCount += 1
        var pass = DeliveryPass(
            number: runCount,
            now: host.now,
            time: host.time,
            end: host.nextSequence,
            hasMemory: host.hasMemory,
            readsAhead: backlog?.candidates.isDense(64, within: 256) ?? true,
            unread: unreadCount(host),
            doubt: backlog?.counted.doubt ?? 0
        )
        return pass.deliver(&self, host)
    }

    // MARK: Push subscribers

    // See docs/design/copies.md#copies-on-nats-server for the ack policy `flow_control`.

    /// Acknowledges the deliveries up to `last`, which a flow control reply reports as stored.
    public mutating func acknowledgeFlow(through last: Sequence, _ host: any DispatchHost) {
        guard definition.configuration.ackPolicy == .flowControl else { return }
        inactivity.restart(at: host.now)
        lastAck = host.now
        let cursor = tracker.progress.marks.cursor
        tracker.finish(from: .zero, to: last < cursor ? last.next : cursor, as: .acknowledged)
    }

    /// Looks up the subscriber, and sends it a heartbeat if one is due.
    private mutating func tendSubscriber(_ host: any DispatchHost) {
        findSubscriber(host)
        guard let due = push?.deadline, due <= host.now else { return }
        var last = tracker.progress.marks.heartbeatPosition
        if backlog == nil, definition.configuration.servesCopy {
            // A standby must learn of the deleted messages at the end.
            let next = min(host.firstKept(from: tracker.progress.cursor), host.nextSequence)
            last.stream = max(last.stream, next.previous)
        }
        push?.sendHeartbeatIfDue(host, last: last)
        requestFlowAcknowledgement(isIdle: true, host)
    }

    /// Looks up the subscriber, and makes a mirror or a source notice a change of leader.
    ///
    /// The log may lack the last leader's deliveries. If their consumer sequences were used again
    /// for other messages, a source would skip those. After the jump, it resets the consumer.
    private mutating func findSubscriber(_ host: any DispatchHost) {
        let isInherited = push?.announcesItself == true
        push?.checkInterest(host)
        guard isInherited, push?.isBound == true,
            definition.configuration.ackPolicy == .flowControl
        else { return }
        tracker.updateMarks(.soon) { $0.delivered.consumer &+= Self.copyJump }
    }

    /// Asks the subscriber what it has stored, when it is idle or half of `max_ack_pending` is used.
    mutating func requestFlowAcknowledgement(isIdle: Bool, _ host: any DispatchHost) {
        guard definition.configuration.ackPolicy == .flowControl else { return }
        let pending = UInt64(tracker.progress.open.deliveredCount)
        guard pending > 0, isIdle || pending >= definition.configuration.ackPendingMax / 2 else {
            return
        }
        let number = tracker.progress.marks.delivered.consumer
        push?.requestConfirmation(number, host)
    }

    // MARK: Reservations

    // Some deliveries are logged before they are sent (docs/design/consumers.md#leases).

    /// The time for which reservations wait for a client, such as one whose request has expired.
    private static let reservationWait = Instant.Span.seconds(5)

    var logsFirst: Bool { redelivery.policy.logsFirst || !tracker.progress.keyRecords.isEmpty }

    /// Whether the pull requests of a turn should share one run, instead of being served at once.
    ///
    /// Ranked requests must compete by priority, and logged deliveries wait for a commit anyway.
    /// Requests that could get the next one refused are served at once, because that may end them.
    public mutating func collectsPulls(_ host: any DispatchHost) -> Bool {
        // Without `mutating`, the caller would copy the whole dispatcher.
        if definition.configuration.priority.policy == .prioritized { return true }
        guard logsFirst, pulls.count != definition.configuration.pull.waitingMax else {
            return false
        }
        return !pulls.hasNoWait || host.hasMemory && !areAllRequested(host)
    }

    /// The end for ``grantReservations(before:after:)``, or `nil` if no message waits for a commit.
    public var uncommittedReservations: UInt64? {
        reservations.awaitsCommit ? reservations.end : nil
    }

    /// Lets reserved messages go out, once the state of the moment at which
    /// ``uncommittedReservations`` was `end` is committed, which has taken `duration`.
    public mutating func grantReservations(before end: UInt64, after duration: Instant.Span) {
        reservations.grant(before: end, after: duration)
    }

    /// How early a rate limit lets a message be reserved.
    var lead: RateLimiter.Lead {
        RateLimiter.Lead(span: reservations.lead, staysWithinInterval: pulls.hasNoWait)
    }

    /// Returns the time for whose token the oldest reservation waits, if it is granted.
    func tokenTime(after now: Instant) -> Instant? {
        guard let sequence = reservations.granted?.sequence else { return nil }
        let time = max(pacer?.tokenTime ?? .zero, keys?.scheduler.tokenTime(of: sequence) ?? .zero)
        return time > now ? time : nil
    }

    /// Gives up the reservations that no client wants, because a failure would delay their messages.
    private mutating func expireReservations(at now: Instant) {
        guard jobs == nil, stop == .noClient || stop == .standingBy || stop == .paused else {
            return
        }
        // With turns, a more urgent message may arrive before the next client does.
        let end = keys == nil ? reservations.lastUse + Self.reservationWait : now
        if end <= now { releaseReservations(at: now) } else { deadline = min(deadline, end) }
    }

    /// Logs that the reserved messages were not sent.
    mutating func releaseReservations(at now: Instant) {
        let entries = reservations.removeAll()
        if let jobs { return jobs.undo(entries, &self, at: now) }
        for entry in entries.reversed() {
            if let position = reservedPosition(of: entry.sequence) { unreserve(at: position, now) }
        }
    }

    /// Lets a reserved message wait again.
    mutating func unreserve(at position: Int, _ now: Instant) {
        if let keys, tracker.progress.open[position].deliveries == 0 {
            keys.giveBack(at: position, &tracker, now: now)
        } else {
            tracker.update(at: position, .soon) { ($0.wait, $0.dueAt) = (.delay, .zero) }
            redelivery.queue(at: position, &tracker)
        }
    }

    func reservedPosition(of sequence: Sequence) -> Int? {
        guard let position = tracker.progress.open.position(of: sequence),
            tracker.progress.open[position].stage == .reserved
        else { return nil }
        return position
    }

    // MARK: Acknowledgements

    /// Applies a client's verdict on a delivery, whose numbers come from the ack subject.
    ///
    /// Only an open message that was delivered can change, so a forged or stale subject never
    /// moves the cursor (docs/design/consumers.md#consumer-acknowledgements).
    ///
    /// - Returns: Whether the client may get a confirmation, once the changes are committed. It is
    ///   `false` if this leader knows of no such delivery, so that the message will come again.
    public mutating func acknowledge(
        _ verdict: Acknowledgement,
        of delivery: Delivery,
        _ host: any DispatchHost
    ) -> Bool {
        let now = host.now
        inactivity.restart(at: now)
        if Mutant.ackMovesCursor.isOn, backlog == nil, delivery.sequence < host.nextSequence {
            tracker.updateMarks(.soon) { $0.cursor = max($0.cursor, delivery.sequence.next) }
        }
        guard delivery.sequence < tracker.progress.marks.cursor,
            delivery.time >= tracker.progress.marks.oldestTime
        else { return false }
        let position = tracker.progress.open.position(of: delivery.sequence)
        if let position, tracker.progress.open[position].deliveries == 0 { return false }
        if position == nil, tracker.progress.waiting.contains(delivery.sequence) { return false }
        if position == nil, let retry = tracker.progress.retryTable[delivery.sequence] {
            return apply(verdict, of: delivery, to: retry, host)
        }
        // A dead message is never delivered again, and only its copy makes it done.
        if let position, tracker.progress.open[position].stage == .dead { return true }
        switch verdict {
        case .ack, .next:
            lastAck = now
            if let position { sample(delivery, at: position, host) }
            finish(delivery.sequence, at: position, as: .acknowledged)
        case .terminate(let reason):
            lastAck = now
            if position != nil { host.report(.terminated(delivery, reason: reason)) }
            if let position, tracker.finishIfCanceling(at: position) { break }
            if let position, redelivery.policy.hasDeadLetters {
                tracker.markDead(at: position, .terminated(reason))
            } else {
                finish(delivery.sequence, at: position, as: .terminated)
            }
        case .nak(let delay), .fail(let delay, _):
            // The nak of an earlier delivery must not end the lease of another worker.
            guard let position, tracker.progress.open[position].stage != .reserved,
                delivery.count >= tracker.progress.open[position].deliveries
            else { break }
            host.report(.naked(delivery))
            redelivery.fail(at: position, after: delay, reason: verdict.reason, &tracker, host)
        case .inProgress:
            guard let position, tracker.progress.open[position].stage != .reserved else { break }
            redelivery.extendLease(at: position, &tracker, host)
        case .unknown: break
        }
        return true
    }

    private mutating func finish(_ sequence: Sequence, at position: Int?, as outcome: Outcome) {
        if let position { tracker.finish(at: position, as: outcome) }
        if definition.configuration.ackPolicy == .all {
            tracker.finish(from: .zero, to: sequence.next, as: .acknowledged)
        } else if position == nil {
            tracker.finish(from: sequence, to: sequence.next, as: outcome)  // It may be exhausted.
        }
        guard position != nil else { return }
        hasUnloggedAcks = true
        // If a failure lost this acknowledgement, the next message would wait for the ack wait.
        if logsFirst { tracker.raise(to: .now) }
    }

    mutating func sample(_ delivery: Delivery, at position: Int, _ host: any DispatchHost) {
        guard !definition.configuration.sampleFrequency.isEmpty,
            sampler.takes(percent: definition.configuration.samplePercent)
        else { return }
        let delay = redelivery.policy.elapsed(of: tracker.progress.open[position], at: host.now)
        host.report(.sampled(delivery, delay: delay))
    }

    // MARK: Dead letters

    // A dead message stays open, and is never delivered again. The dispatcher's owner copies it to
    // the dead-letter topic once the death is committed, and then reports the copy
    // (docs/design/consumers.md#copying-dead-messages).

    /// Returns the messages that have died since the last call, or that were inherited as dead.
    public mutating func takeNewDeaths() -> [Sequence] { tracker.takeNewDeaths() }

    /// Makes a dead message done, because the dead-letter topic has committed its copy.
    public mutating func didCopyDeadLetter(_ sequence: Sequence) {
        guard let position = tracker.progress.open.position(of: sequence),
            tracker.progress.open[position].stage == .dead
        else { return }
        tracker.countCopiedDeadLetter()
        tracker.finish(at: position, as: Outcome(tracker.progress.open.cause(ofDeath: sequence)))
    }

    /// Gives up on the dead messages if the consumer no longer has a dead-letter topic.
    private mutating func releaseDeadLetters() {
        guard progress.deadCount > 0, configuration.deadLetterTopic == nil else { return }
        for sequence in progress.open.deadSequences {
            guard let position = tracker.progress.open.position(of: sequence) else { continue }
            if tracker.progress.open.cause(ofDeath: sequence)?.isExhaustion == true {
                tracker.exhaust(at: position)
            } else {
                tracker.finish(at: position, as: .terminated)
            }
        }
    }

    // MARK: The limit on waiting messages

    /// Whether ``limitBacklog(to:_:)`` applies to the consumer now.
    public var hasBacklogToLimit: Bool {
        guard let backlog, backlog.scanPosition == nil else { return false }
        return backlog.count > 0 || redelivery.hasDue
    }

    /// Lets the backlog shrink again, because no limit applies to it now.
    public mutating func endBacklogLimit() { backlog?.listsAll = false }

    /// Drops the oldest waiting messages of a consumer with filters, if all exceed `limit` bytes.
    ///
    /// - Returns: The number of messages looked at and dropped, and whether more work is ready.
    public mutating func limitBacklog(
        to limit: UInt64,
        _ host: any DispatchHost
    ) -> (steps: Int, dropped: Int, hasMore: Bool) {
        guard configuration.deadLetterTopic == nil, var backlog = backlog.take() else {
            return (0, 0, false)
        }
        var sizes = self.sizes.take() ?? BacklogSizes()
        defer { (self.sizes, self.backlog) = (sizes, backlog) }
        backlog.listsAll = true
        guard backlog.isComplete else { return (0, 0, false) }
        return sizes.enforce(limit, on: &backlog, &tracker, hasOverdue: redelivery.hasDue, host)
    }

    // MARK: The topic

    /// The first sequence that must still be searched for matching messages, if any.
    public var scanPosition: Sequence? { backlog?.scanPosition }

    /// Whether any commit can change the outcome of a run, and not only one with a match.
    public var followsEveryCommit: Bool { backlog == nil || order != nil || pulls.hasNoWait }

    /// Moves the cursor of a consumer that waits for a match, as a run after each commit would have.
    public mutating func skipUnmatched(_ host: any DispatchHost) {
        guard stop == .caughtUp, let backlog, backlog.scanPosition == nil, order == nil else {
            return
        }
        let next = backlog.start ?? host.nextSequence
        if tracker.progress.marks.cursor < next {
            tracker.updateMarks(.whenever) { $0.cursor = next }
        }
    }

    /// Adds a message that matches the filters.
    ///
    /// `subject` is `nil` if the caller has already chosen the latest messages.
    ///
    /// - Precondition: The message is not deleted. During a scan, it is at or after the position.
    public mutating func addMatch(_ sequence: Sequence, subject: UnsafeRawBufferPointer?) {
        if sequence >= tracker.progress.marks.cursor { backlog?.add(sequence, subject: subject) }
    }

    /// Records that all matching messages before `position` have been added.
    public mutating func advanceScan(to position: Sequence, _ host: any DispatchHost) {
        guard backlog?.scanPosition != nil else { return }
        backlog?.advanceScan(to: position, end: host.nextSequence)
        let marks = tracker.progress.marks
        guard backlog?.scanPosition == nil, definition.latestBefore > marks.cursor,
            marks.cursor == definition.start
        else { return }
        // The scan has found the start of a consumer that begins with the latest messages.
        let start = backlog?.candidates.first ?? definition.latestBefore
        tracker.updateMarks(.whenever) { marks in
            marks.cursor = min(start, definition.latestBefore)
            marks.delivered.stream = marks.cursor.previous
            marks.ackFloor.stream = marks.cursor.previous
        }
    }

    /// Forgets the messages in `start..<end`, which the topic has deleted.
    ///
    /// - Returns: Whether the dispatcher must run.
    public mutating func didDelete(from start: Sequence, to end: Sequence) -> Bool {
        if Mutant.deletedStillPending.isOn {
            return tracker.forget(from: start, to: end, as: .deleted)
        }
        let bytes = backlog?.memoryBytes
        tracker.counter.add(.deleted, backlog?.didDelete(from: start, to: end) ?? 0)
        if Mutant.deletedStillOpen.isOn { return false }
        return tracker.forget(from: start, to: end, as: .deleted) || backlog?.memoryBytes != bytes
            || backlog?.needsRefill == true
    }

    /// Moves the reported positions up to the stream's first message after a purge, as nats-server
    /// does.
    ///
    /// If the purge had the subjects `ofAllFilters`, they move up to the first matching message.
    public mutating func skipPurged(ofAllFilters: Bool, _ host: any DispatchHost) {
        guard backlog?.isChoosingLatest != true else { return }
        var start = min(host.firstKept(from: .zero), host.nextSequence)
        if ofAllFilters, let backlog, backlog.scanPosition == nil {
            start = max(start, backlog.start ?? host.nextSequence)
        }
        tracker.skip(to: start)
    }

    private mutating func restartScan(_ host: any DispatchHost) {
        let marks = tracker.progress.marks
        sizes = nil
        spare = nil
        guard !configuration.filters.isEmpty else {
            backlog = nil
            return
        }
        let start = host.firstKept(from: max(marks.cursor, marks.scanFrom))
        backlog = Backlog(definition, from: start)
        advanceScan(to: start, host)
    }

    // MARK: Logging

    /// How soon the changes must be written.
    public var urgency: LogUrgency {
        isDefinitionLogged ? tracker.urgency : max(.soon, tracker.urgency)
    }

    /// Whether the settings have changed since they were last written.
    public var hasNewDefinition: Bool { !isDefinitionLogged }

    /// Records that a delivery has crossed a leaf node connection.
    public mutating func serveLeaves() {
        (definition.servesLeaves, isDefinitionLogged) = (true, false)
    }

    /// Turns a volatile consumer into a logged one with this ID.
    ///
    /// - Precondition: The changes were written since the last one.
    public mutating func beginLogging(id: UInt64) {
        definition.id = id
        isDefinitionLogged = false
        tracker.restartLogging(from: definition.start)
    }

    /// Writes the records for all changes since the last call.
    ///
    /// If the records are not `isFinal`, because nothing waits for them, they may leave the leases of
    /// the newest deliveries to the next ones. The ``urgency`` then stays above `none`.
    public mutating func writeChanges(
        to writer: inout RecordWriter,
        isFinal: Bool = true,
        _ host: any DispatchHost
    ) {
        if !isDefinitionLogged {
            writer.append(.define(definition))
            // After a reset, the definition replaces a consumer whose pauses must not be lost.
            for record in KeyRecords.records(of: progress.keyRecords.all, id: definition.id) {
                writer.appendToSamePiece(record)
            }
        }
        // A consumer that stays idle needs counts in the log, from which to find its losses.
        if !isDefinitionLogged { tracker.raise(to: .whenever) }
        isDefinitionLogged = true
        guard tracker.urgency > .none else { return }
        refreshMarks(host)
        settleOutcomes(host)
        let recentFrom = isFinal ? 0 : firstRecentDelivery
        tracker.updateMarks(.none) { $0.recentFrom = recentFrom }
        tracker.writeChanges(id: definition.id, to: &writer)
        hasUnloggedAcks = false
        if recentFrom > 0 { tracker.raise(to: .soon) }
    }

    /// Writes the consumer's entire state.
    ///
    /// - Precondition: The changes were written since the last one, unless the reader discards
    ///   what it knew.
    public mutating func writeCheckpoint(to writer: inout RecordWriter, _ host: any DispatchHost) {
        refreshMarks(host)
        writer.restate(definition, tracker.progress)
    }

    /// Updates the marks that only the log needs.
    private mutating func refreshMarks(_ host: any DispatchHost) {
        let activity = tracker.progress.activity.updated(with: (lastDelivery, lastAck), host)
        tracker.setActivity(activity.inWholeSeconds)
        guard let backlog, !backlog.isChoosingLatest else { return }
        let first = backlog.start ?? host.nextSequence
        tracker.updateMarks(.none) { $0.scanFrom = first }
    }

    // MARK: Records for the next leader

    /// Makes the progress exact, for the last state entry before a handover.
    public mutating func prepareHandover(at now: Instant) {
        releaseReservations(at: now)
        redelivery.prepareHandover()
    }

    /// Logs the deadlines again, after cluster time has stepped.
    ///
    /// The leader's own timers are monotonic, so the step does not move them.
    public mutating func restateDeadlines(_ host: any DispatchHost) {
        redelivery.restateDeadlines(&tracker, host)
    }

    /// Returns ``ProgressMarks/recentFrom`` for a record that no client waits for.
    ///
    /// Fast workers acknowledge a whole window between two records. If a failure loses those
    /// acknowledgements, full leases would stop the consumer for its ack wait.
    private var firstRecentDelivery: UInt64 {
        let most = definition.configuration.ackPendingMax
        guard hasUnloggedAcks, !logsFirst, most > 0,
            2 * UInt64(tracker.progress.open.deliveredCount) > most,
            tracker.progress.marks.delivered.consumer > tracker.loggedDelivery
        else { return 0 }
        return tracker.loggedDelivery + 1
    }

    // MARK: Reporting

    /// Returns the number of matching messages that have not been delivered yet.
    ///
    /// It is too low while ``scanPosition`` is not `nil`. After deletions from a shrunk backlog, it
    /// is too high until ``requestRecount()`` has been served.
    public func pendingCount(_ host: any DispatchHost) -> UInt64 {
        let unread: UInt64 = unreadCount(host)
        let hidden: UInt64 =
            backlog == nil ? host.hiddenCount(from: tracker.progress.marks.cursor) : 0
        return unread - min(unread, hidden) + tracker.committedHeldCount(definition.start, host)
    }

    /// Returns the consumer's settings and state, as of the last run.
    public mutating func info(_ host: any DispatchHost) -> ConsumerInfo {
        pulls.dropAbandoned(host)
        findSubscriber(host)
        var info = ConsumerInfo(configuration: configuration, created: definition.created)
        info.delivered = tracker.progress.marks.delivered
        info.ackFloor = tracker.progress.marks.ackFloor
        let times = tracker.progress.activity.updated(with: (lastDelivery, lastAck), host)
        (info.lastDelivery, info.lastAck) = (times.lastDelivery, times.lastAck)
        info.ackPending = UInt64(tracker.progress.unackedCount)
        info.retrying = UInt64(tracker.progress.retryingCount)
        info.retriesLackMemory = redelivery.schedule.lacksMemory
        info.redelivered = UInt64(
            progress.open.redeliveredCount + progress.retryTable.redeliveredCount
        )
        if configuration.deliveriesMax != 1 { info.redelivered += tracker.progress.exhausted.count }
        info.waiting = UInt64(pulls.count)
        info.pending = pendingCount(host)
        info.unscheduled = keys?.unscheduledCount(tracker.progress, unread: unreadCount(host)) ?? 0
        info.keyless = keys?.keylessCount ?? 0
        info.deadLetters.waiting = UInt64(tracker.progress.deadCount)
        if configuration.deadLetterTopic == nil {
            info.dropped = tracker.progress.deadLetterCounts.lost
        } else {
            info.deadLetters.counts = tracker.progress.deadLetterCounts
        }
        info.isPushBound = push?.isBound ?? false
        info.pin = priority.pin
        info.condition = ConsumerCondition(of: &self, info, host)
        return info
    }

    /// Brings the counts of outcomes up to date with the topic's deletions, and returns them.
    @discardableResult
    public mutating func settleOutcomes(_ host: any DispatchHost) -> OutcomeCounts {
        tracker.settle(definition.start, unread: backlog == nil ? unreadCount(host) : nil, host)
        return tracker.counter.counts
    }

    func unreadCount(_ host: any DispatchHost) -> UInt64 {
        backlog?.count ?? host.liveCount(from: tracker.progress.marks.cursor)
    }

    private mutating func hasMessages(_ host: any DispatchHost) -> Bool {
        redelivery.nextDue(in: tracker.progress.open) != nil || backlog?.scanPosition != nil
            || pendingCount(host) > 0 || dueRetryCount > 0
            || !reservations.isEmpty || keys?.scheduler.retryCount ?? 0 > 0
    }

    // MARK: Invariants

    // Only tests and the simulator run these (docs/design/consumers.md#consumer-bookkeeping).

    /// Ends the process if the consumer is inconsistent after a run.
    ///
    /// A large consumer is checked only in some calls, so the average cost is constant.
    public mutating func checkConsistency() {
        let words = backlog?.candidates.wordCount(from: .zero) ?? 0
        let size = progress.checkSize + words + pulls.count + (keys?.scheduler.slotCount ?? 0)
        guard checkPacer.isDue(size: size) else { return }
        progress.checkConsistency()
        let unread = progress.firstNotDone(from: progress.cursor)
        invariant(unread == nil, "message \(unread ?? .zero) is taken, but not before the cursor")
        pulls.checkConsistency()
        backlog?.candidates.checkConsistency()
        backlog?.counted.checkConsistency()
        // The scheduler learns of closed messages only in the next run.
        keys?.scheduler.checkConsistency { tracker.hasClosed || progress.isOpen($0) }
    }
}
