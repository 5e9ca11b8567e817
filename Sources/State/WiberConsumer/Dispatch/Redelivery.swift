import WiberBase

/// The timers of a consumer's open messages, and the queue of those that must be delivered again.
///
/// Each message's deadline is in the ``ProgressTracker``, which logs it for later leaders
/// (docs/design/consumers.md#leases, docs/design/consumers.md#retry-deadlines).
struct Redelivery {
    /// The time after a takeover in which answers may still be on their way to the new leader.
    private static let grace = (
        failover: Instant.Span.seconds(2), handover: Instant.Span.milliseconds(200)
    )
    /// The error of a logged deadline that is not corrected, in nanoseconds.
    private static let dueAtErrorMax: UInt64 = 200_000_000

    private(set) var policy: RetryPolicy
    var schedule = RetrySchedule()
    var overdue = OverdueJobs()
    /// No acknowledgement is overdue before this time.
    private(set) var ackDeadline = Instant.distantFuture
    /// The time from which recent deliveries of the last leader are repeated if they block others.
    private(set) var inheritedDeadline: Instant?
    /// The messages to deliver again, and some that were acknowledged meanwhile.
    private var due = Heap<Sequence>()
    /// Whether the log may end with a handover, so that a new leader would not expect a redelivery
    /// to be missing from it.
    private var isLogTrusted = false

    init(_ policy: RetryPolicy) { self.policy = policy }

    /// Replaces the policy, and applies its ack waits to the running deliveries.
    ///
    /// As in nats-server, a wait still counts from the delivery or from the last progress report.
    /// The delay of a nak does not change. A due message that has no delivery left is given up.
    mutating func update(
        _ new: RetryPolicy,
        _ tracker: inout ProgressTracker,
        _ host: any DispatchHost
    ) {
        let old = policy
        policy = new
        var spent: [Sequence] = []
        tracker.progress.open.visitAll { open in
            if open.stage == .due, new.isLastDelivery(open, in: tracker.progress),
                !old.isLastDelivery(open, in: tracker.progress)
            {
                spent.append(open.sequence)
            }
        }
        makeDue(spent, &tracker, host)
        if !old.usesRetryTable { scheduleDelayed(in: tracker.progress) }
        guard !new.hasSameWaits(as: old) else { return }
        let now = host.now
        let time = host.time
        tracker.forEachOpen { tracker, position, open in
            let before = old.ackWait(of: open)
            let after = new.ackWait(of: open)
            guard open.isLeased, after != before else { return }
            let end = open.deadline.nanoseconds
            let moved =
                after > before
                ? open.deadline + Instant.Span(nanoseconds: after - before)
                : Instant(nanoseconds: end - min(end, before - after))
            // A lease without a limit has no known start, so its new wait counts from now.
            let deadline = after == 0 ? .distantFuture : min(moved, now.adding(limit: after))
            tracker.update(at: position, .soon) { open in
                open.deadline = deadline
                open.dueAt = Timestamp(deadline: deadline, now: now, time: time)
            }
            ackDeadline = min(ackDeadline, deadline)
        }
    }

    // MARK: Timers

    /// Returns the deadline of a delivery that is sent now, which the caller stores in its message.
    mutating func beginLease(of open: OpenMessage, at now: Instant) -> Instant {
        let deadline = now.adding(limit: policy.ackWait(of: open))
        ackDeadline = min(ackDeadline, deadline)
        return deadline
    }

    /// Notes a delivery of an open message, and returns how soon it must be in the log.
    mutating func noteDelivery(of open: OpenMessage) -> LogUrgency {
        let urgency = policy.urgency(ofDeliveryAfter: open)
        guard urgency == .whenever, isLogTrusted else { return urgency }
        isLogTrusted = false
        return .soon
    }

    /// Handles a nak with a `delay` that may be 0, or the end of an ack wait if that is `nil`.
    ///
    /// For a job, only `nil` leaves the delay to the policy.
    mutating func fail(
        at position: Int,
        after delay: UInt64?,
        reason: String,
        _ tracker: inout ProgressTracker,
        _ host: any DispatchHost
    ) {
        guard !tracker.finishIfCanceling(at: position),
            !overdue.expire(at: position, error: reason.isEmpty ? "nak" : reason, &tracker)
        else { return }
        var delay = delay
        let open = tracker.progress.open[position]
        if policy.diesAtNextPull(open, in: tracker.progress) {
            tracker.setError(reason, at: position, host)
            return retry(at: position, after: 0, &tracker, host)
        }
        let isLast: Bool = policy.isLastDelivery(open, in: tracker.progress)
        if policy.tracksFailures {
            guard !isLast else {
                return giveUp(at: position, error: reason.isEmpty ? "nak" : reason, &tracker, host)
            }
            tracker.setError(reason, at: position, host)
        }
        if delay == nil || delay == 0 && !policy.isOfQueue, policy.delays != nil, !isLast {
            delay = policy.delay(afterAttempt: open.attempts, host)
        }
        if delay ?? 0 > 0, policy.usesRetryTable { schedule.add(failed: open.sequence) }
        guard let delay else { return makeDue(at: position, &tracker, host) }
        retry(at: position, after: delay, &tracker, host)
    }

    /// Handles a nak of a waiting retry, which is late or repeated.
    func failAgain(
        _ old: WaitingRetry,
        after delay: UInt64,
        reason: String,
        _ tracker: inout ProgressTracker,
        _ host: any DispatchHost
    ) {
        var retry = old
        if !reason.isEmpty { retry.error = tracker.addError(reason, host) }
        if delay > 0 || policy.delays == nil {
            retry.dueAt = host.clusterTime(of: host.now + Instant.Span(nanoseconds: delay))
            if delay > 0 { retry.isListed = false }
        }
        tracker.store(retry)
    }

    private mutating func scheduleDelayed(in progress: ConsumerProgress) {
        guard policy.usesRetryTable else { return }
        progress.open.visitAll {
            guard $0.wait == .delay, !policy.isLastDelivery($0, in: progress) else { return }
            schedule.add(failed: $0.sequence)
        }
    }

    /// Ends a lease, and makes its message due after exactly `delay` nanoseconds.
    mutating func retry(
        at position: Int,
        after delay: UInt64,
        _ tracker: inout ProgressTracker,
        _ host: any DispatchHost
    ) {
        guard !overdue.expire(at: position, &tracker) else { return }
        let urgency: LogUrgency = policy.logsFirst ? .now : .soon
        guard delay == 0 else {
            return startTimer(at: position, .delay, span: delay, urgency, &tracker, host)
        }
        tracker.update(at: position, urgency) { open in
            open.wait = .delay
            open.dueAt = .zero
        }
        makeDue(at: position, &tracker, host)
    }

    /// Handles a progress report.
    ///
    /// The first one is urgent, because it makes a new leader allow for lost reports.
    mutating func extendLease(
        at position: Int,
        _ tracker: inout ProgressTracker,
        _ host: any DispatchHost
    ) {
        let open = tracker.progress.open[position]
        var urgency: LogUrgency = open.wait == .progress ? .soon : .now
        if Mutant.progressNotLogged.isOn { urgency = .none }
        startTimer(at: position, .progress, span: policy.ackWait(of: open), urgency, &tracker, host)
    }

    /// Handles the deliveries whose acknowledgement is overdue, and finds the next deadline.
    mutating func expireLeases(_ tracker: inout ProgressTracker, _ host: any DispatchHost) {
        let now = host.now
        let (overdue, next) = tracker.progress.open.overdue(at: now)
        ackDeadline = next
        for sequence in overdue {
            guard let position = tracker.progress.open.position(of: sequence) else { continue }
            if tracker.progress.open[position].wait == .delay {
                makeDue(at: position, &tracker, host)
            } else {
                timeOut(at: position, &tracker, host)
            }
        }
        // This visits every open message, so it may take only a small share of the time.
        let pause = Instant.Span(nanoseconds: 1_000 * UInt64(tracker.progress.open.count))
        ackDeadline = max(ackDeadline, now + pause)
    }

    /// Fails an attempt whose lease has ended.
    mutating func timeOut(
        at position: Int,
        _ tracker: inout ProgressTracker,
        _ host: any DispatchHost
    ) {
        if policy.isOfQueue { tracker.endDelivery(at: position, .timeout) }
        fail(at: position, after: nil, reason: "timeout", &tracker, host)
    }

    /// Ends the wait for the deliveries that went to a subscriber who is gone.
    mutating func abandonLeases(_ tracker: inout ProgressTracker, _ host: any DispatchHost) {
        tracker.forEachOpen { tracker, position, open in
            guard open.isLeased, open.mark != .canceling,
                !policy.isLastDelivery(open, in: tracker.progress)
            else { return }
            retry(at: position, after: 0, &tracker, host)
        }
    }

    /// Repeats the deliveries after `last`, which a reader has missed, and returns their number.
    mutating func resume(
        after last: Sequence,
        _ tracker: inout ProgressTracker,
        _ host: any DispatchHost
    ) -> Int {
        var missed: [Sequence] = []
        tracker.progress.open.visitAll(from: last.next) { open in
            if open.isLeased { missed.append(open.sequence) }
        }
        makeDue(missed, &tracker, host)
        return missed.count
    }

    /// Makes a message due in `span` nanoseconds, for this leader and for later ones.
    mutating func startTimer(
        at position: Int,
        _ wait: RetryTimer.Wait,
        span: UInt64,
        _ urgency: LogUrgency,
        _ tracker: inout ProgressTracker,
        _ host: any DispatchHost
    ) {
        let deadline = host.now.adding(limit: span)
        let dueAt = Timestamp(deadline: deadline, now: host.now, time: host.time)
        tracker.update(at: position, urgency) { open in
            open.wait = wait
            open.dueAt = dueAt
        }
        setDeadline(at: position, deadline, &tracker)
    }

    /// Sets the time at which this leader ends a wait, without logging it.
    mutating func setDeadline(
        at position: Int,
        _ deadline: Instant,
        _ tracker: inout ProgressTracker
    ) {
        tracker.update(at: position, .none) { open in
            open.deadline = deadline
            open.stage = .waiting
        }
        ackDeadline = min(ackDeadline, deadline)
    }

    // MARK: Due messages

    /// The length of the queue, which may include messages that were acknowledged meanwhile.
    var dueCount: Int { due.count }
    var hasDue: Bool { !due.isEmpty }

    /// Lets a message go out before all others that are not due.
    mutating func queue(at position: Int, _ tracker: inout ProgressTracker) {
        tracker.update(at: position, .none) { open in
            open.deadline = .distantFuture
            open.stage = .due
        }
        due.insert(tracker.progress.open[position].sequence)
    }

    /// Returns the position of the oldest message that must be delivered again.
    mutating func nextDue(in open: OpenMessages) -> Int? {
        while let sequence = due.first {
            if let position = open.position(of: sequence), open[position].stage == .due {
                return position
            }
            due.popFirst()
        }
        return nil
    }

    /// Removes the oldest message from the queue, for a scheduler that has its own queues.
    mutating func popDue() -> Sequence? { due.popFirst() }

    private mutating func makeDue(
        _ sequences: [Sequence],
        _ tracker: inout ProgressTracker,
        _ host: any DispatchHost
    ) {
        for sequence in sequences {
            guard let position = tracker.progress.open.position(of: sequence) else { continue }
            makeDue(at: position, &tracker, host)
        }
    }

    /// Queues a redelivery, or gives up on the message if it has used all its deliveries.
    mutating func makeDue(
        at position: Int,
        _ tracker: inout ProgressTracker,
        _ host: any DispatchHost
    ) {
        guard !tracker.finishIfCanceling(at: position) else { return }
        let open = tracker.progress.open[position]
        let isLast: Bool = policy.isLastDelivery(open, in: tracker.progress)
        guard !isLast || policy.diesAtNextPull(open, in: tracker.progress) else {
            return giveUp(at: position, &tracker, host)
        }
        guard open.stage != .due else { return }
        queue(at: position, &tracker)
        guard due.count > 2 * tracker.progress.open.count + 64 else { return }
        due = Heap()
        tracker.progress.open.visitAll { if $0.stage == .due { due.insert($0.sequence) } }
    }

    /// Gives up on a message that has no delivery left, with the error of its last one.
    func giveUp(at position: Int, _ tracker: inout ProgressTracker, _ host: any DispatchHost) {
        let error = tracker.progress.lastError(of: tracker.progress.open[position].sequence)?.text
        giveUp(at: position, error: error, &tracker, host)
    }

    private func giveUp(
        at position: Int,
        error: String?,
        _ tracker: inout ProgressTracker,
        _ host: any DispatchHost
    ) {
        let open = tracker.progress.open[position]
        if policy.hasDeadLetters {
            tracker.markDead(at: position, error.map { .failed($0) } ?? .exhausted)
        } else {
            tracker.exhaust(at: position)
            if error != nil, policy.logsFirst { tracker.raise(to: .now) }
        }
        host.report(.exhausted(open.sequence, deliveries: UInt64(open.deliveries)))
    }

    // MARK: A change of leader

    /// Notes that the next leader may rely on the log having every delivery.
    mutating func prepareHandover() { isLogTrusted = true }

    /// Logs the deadlines again that a step of cluster time has made wrong.
    func restateDeadlines(_ tracker: inout ProgressTracker, _ host: any DispatchHost) {
        let now = host.now
        let time = host.time
        tracker.forEachOpen { tracker, position, open in
            let old = max(open.dueAt, time)
            let isTimed = open.isTimed || open.terms.isRepeat
            let new = isTimed ? Timestamp(deadline: open.deadline, now: now, time: time) : time
            guard max(old, new).rawValue - min(old, new).rawValue > Self.dueAtErrorMax else {
                return
            }
            tracker.update(at: position, .soon) { $0.dueAt = new }
        }
    }

    /// Starts the timers of the open messages from what the log says about them.
    ///
    /// If the consumer `isOrdered` by event time, its undelivered messages keep waiting.
    mutating func inherit(
        isHandover: Bool,
        isOrdered: Bool,
        _ tracker: inout ProgressTracker,
        _ host: any DispatchHost
    ) {
        isLogTrusted = isHandover
        if !tracker.progress.retryTable.isEmpty { schedule.inherit() }
        scheduleDelayed(in: tracker.progress)
        guard !tracker.progress.open.isEmpty else { return }
        tracker.forEachOpen { tracker, position, open in
            if open.wait == .send {
                inheritReservation(at: position, &tracker, host)
            } else if open.deliveries > 0 {
                inheritTimer(at: position, isHandover: isHandover, &tracker, host)
            } else if !isOrdered {
                queue(at: position, &tracker)  // Its reservation was released.
            }
        }
        if tracker.progress.marks.recentFrom > 0 {
            if !isHandover { inheritedDeadline = host.now + Self.grace.failover }
            tracker.raise(to: .soon)
        }
        tracker.finishMissing(host)
    }

    /// Counts a reserved message as delivered just now, because it may have been.
    private mutating func inheritReservation(
        at position: Int,
        _ tracker: inout ProgressTracker,
        _ host: any DispatchHost
    ) {
        let open = tracker.progress.open[position]
        let number = tracker.progress.marks.delivered.consumer &+ 1
        tracker.updateMarks(.soon) { marks in
            marks.delivered.consumer = number
            marks.delivered.stream = max(marks.delivered.stream, open.sequence)
        }
        tracker.update(at: position, .soon) { message in
            if message.deliveries == 0 { message.firstDelivery = number }
            message.countDelivery()
        }
        var span = policy.ackWait(of: tracker.progress.open[position])
        // The worker's node must have the time to report that the job has not arrived.
        if policy.isOfQueue, span > 0 { span = max(span, Self.grace.failover.nanoseconds) }
        startTimer(at: position, .ack, span: span, .soon, &tracker, host)
    }

    private mutating func inheritTimer(
        at position: Int,
        isHandover: Bool,
        _ tracker: inout ProgressTracker,
        _ host: any DispatchHost
    ) {
        let open = tracker.progress.open[position]
        let span = policy.ackWait(of: open)
        var left = open.dueAt.rawValue - min(open.dueAt, host.time).rawValue
        if Mutant.deadlineForgotten.isOn { left = 0 }
        if Mutant.deadlineRestarted.isOn { left = span }
        guard open.wait != .delay else {
            return setDeadline(at: position, host.now + Instant.Span(nanoseconds: left), &tracker)
        }
        let grace = (isHandover ? Self.grace.handover : Self.grace.failover).nanoseconds
        if policy.isOfQueue, span > 0 {
            // The log has every confirmed lease of a job.
            let rest = max(min(left, span), grace)
            return setDeadline(at: position, host.now.adding(limit: rest), &tracker)
        }
        // A failure can lose progress reports, and the redeliveries that are not logged.
        let mayBeLater =
            open.wait == .progress || left <= grace && policy.urgency(ofDeliveryAfter: open) < .soon
        if left > span || mayBeLater && !isHandover {
            startTimer(at: position, open.wait, span: span, .whenever, &tracker, host)
        } else {
            setDeadline(at: position, host.now.adding(limit: min(span, max(left, grace))), &tracker)
        }
        guard tracker.progress.isRecent(open), !policy.isLastDelivery(open, in: tracker.progress)
        else { return }
        tracker.update(at: position, .none) { $0.stage = .inherited }
    }

    /// Repeats the last leader's recent deliveries if they fill `max_ack_pending` while a client
    /// waits.
    ///
    /// - Returns: Whether any message is now due.
    mutating func repeatInherited(
        at now: Instant,
        ackPendingMax: UInt64,
        _ tracker: inout ProgressTracker
    ) -> Bool {
        guard let deadline = inheritedDeadline, deadline <= now else { return false }
        inheritedDeadline = nil
        var inherited: UInt64 = 0
        tracker.progress.open.visitAll { if $0.stage == .inherited { inherited += 1 } }
        // If most of the limit is free for new deliveries, the consumer is only slowed down.
        guard 2 * inherited > ackPendingMax else { return false }
        tracker.forEachOpen { tracker, position, open in
            if open.stage == .inherited { queue(at: position, &tracker) }
        }
        return !due.isEmpty
    }
}

extension ProgressTracker {
    /// Calls `body`, which must not remove messages, for each open message that is not dead.
    fileprivate mutating func forEachOpen(_ body: (inout Self, Int, OpenMessage) -> Void) {
        var next = progress.open.position(from: .zero)
        while let position = next {
            let open = progress.open[position]
            if open.stage != .dead { body(&self, position, open) }
            next = progress.open.position(after: position)
        }
    }
}

extension OpenMessages {
    /// Returns the messages whose deadline has passed, and the earliest deadline of the others.
    fileprivate func overdue(at now: Instant) -> (sequences: [Sequence], next: Instant) {
        var overdue: [Sequence] = []
        var next = Instant.distantFuture
        visitAll { open in
            // A reservation for a repeated pull ends with a new lease, or resumes the old one.
            guard open.stage != .reserved else { return }
            if open.deadline <= now {
                overdue.append(open.sequence)
            } else {
                next = min(next, open.deadline)
            }
        }
        return (overdue, next)
    }
}
