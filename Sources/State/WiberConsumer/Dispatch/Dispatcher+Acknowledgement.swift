import WiberBase

/// Acknowledgements and redelivery.
extension Dispatcher {
    /// Applies a client's verdict on a delivery, whose numbers come from the ack subject.
    ///
    /// Only an open message that was delivered can change, so a forged or stale subject never
    /// moves the cursor (docs/invariants.md, "Consumer acknowledgements").
    ///
    /// - Returns: Whether the client may get a confirmation, once the changes are committed. It is
    ///   `false` if this leader knows of no such delivery, so that the message will come again.
    public mutating func acknowledge(
        _ verdict: Acknowledgement,
        of delivery: Delivery,
        _ host: any DispatchHost
    ) -> Bool {
        let now = host.now
        lastActive = now
        if Mutant.ackMovesCursor.isOn, backlog == nil, delivery.sequence < host.nextSequence {
            tracker.updateMarks(.soon) { $0.cursor = max($0.cursor, delivery.sequence.next) }
        }
        guard delivery.sequence < tracker.progress.marks.cursor,
            delivery.time >= tracker.progress.marks.oldestTime
        else { return false }
        let position = tracker.progress.open.position(of: delivery.sequence)
        if let position, tracker.progress.open[position].deliveries == 0 { return false }
        if position == nil, tracker.progress.waiting.contains(delivery.sequence) { return false }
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
            if let position, markDead(at: position, .terminated(reason)) { break }
            finish(delivery.sequence, at: position, as: .terminated)
        case .nak(let delay):
            // The nak of an earlier delivery must not end the lease of another worker.
            guard let position, tracker.progress.open[position].stage != .reserved,
                delivery.count >= tracker.progress.open[position].deliveries
            else { break }
            host.report(.naked(delivery))
            redeliver(at: position, after: delay, host)
        case .inProgress:
            guard let position, tracker.progress.open[position].stage != .reserved else { break }
            extendLease(at: position, host)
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

    private mutating func sample(_ delivery: Delivery, at position: Int, _ host: any DispatchHost) {
        guard !definition.configuration.sampleFrequency.isEmpty else { return }
        sampleCredit += definition.configuration.samplePercent
        guard sampleCredit >= 100 else { return }
        sampleCredit -= 100
        let open = tracker.progress.open[position]
        let wait = ackWait(afterDelivery: UInt64(open.deliveries))
        let left = open.deadline.since(host.now).nanoseconds
        host.report(.sampled(delivery, delay: wait - min(wait, left)))
    }

    // MARK: Redelivery

    /// Returns how long the delivery with this count waits for its acknowledgement.
    func ackWait(afterDelivery count: UInt64) -> UInt64 {
        definition.configuration.ackWait(afterDelivery: count)
    }

    /// Handles a nak.
    private mutating func redeliver(at position: Int, after delay: UInt64, _ host: any DispatchHost)
    {
        let urgency: LogUrgency = logsFirst ? .now : .soon
        guard delay == 0 else {
            return startTimer(at: position, .delay, span: delay, urgency, host)
        }
        tracker.update(at: position, urgency) { ($0.wait, $0.dueAt) = (.delay, .zero) }
        makeDue(at: position, host)
    }

    /// Handles a progress report.
    ///
    /// The first one is urgent, because it makes a new leader allow for lost reports.
    private mutating func extendLease(at position: Int, _ host: any DispatchHost) {
        let open = tracker.progress.open[position]
        let span = ackWait(afterDelivery: UInt64(open.deliveries))
        var urgency: LogUrgency = open.wait == .progress ? .soon : .now
        if Mutant.progressNotLogged.isOn { urgency = .none }
        startTimer(at: position, .progress, span: span, urgency, host)
    }

    /// Makes a message due in `span` nanoseconds, for this leader and for later ones.
    mutating func startTimer(
        at position: Int,
        _ wait: RetryTimer.Wait,
        span: UInt64,
        _ urgency: LogUrgency,
        _ host: any DispatchHost
    ) {
        let deadline = host.now.adding(limit: span)
        let dueAt = Timestamp(deadline: deadline, now: host.now, time: host.time)
        tracker.update(at: position, urgency) { ($0.wait, $0.dueAt) = (wait, dueAt) }
        setDeadline(at: position, deadline)
    }

    mutating func setDeadline(at position: Int, _ deadline: Instant) {
        tracker.update(at: position, .none) { ($0.deadline, $0.stage) = (deadline, .waiting) }
        ackDeadline = min(ackDeadline, deadline)
    }

    /// Queues a redelivery, or gives up on the message if it has used all its deliveries.
    private mutating func makeDue(at position: Int, _ host: any DispatchHost) {
        let open = tracker.progress.open[position]
        guard !isLastDelivery(open) else {
            if !markDead(at: position, .exhausted) { tracker.exhaust(at: position) }
            return host.report(.exhausted(open.sequence, deliveries: UInt64(open.deliveries)))
        }
        guard open.stage != .due else { return }
        queue(at: position)
        guard due.count > 2 * tracker.progress.open.count + 64 else { return }
        due = Heap()
        tracker.progress.open.visitAll { if $0.stage == .due { due.insert($0.sequence) } }
    }

    /// Lets a message go out before all others that are not due.
    mutating func queue(at position: Int) {
        tracker.update(at: position, .none) { ($0.deadline, $0.stage) = (.distantFuture, .due) }
        due.insert(tracker.progress.open[position].sequence)
    }

    func isLastDelivery(_ open: OpenMessage) -> Bool {
        let most = definition.configuration.deliveriesMax
        return most > 0 && open.deliveries >= most
    }

    /// Returns the position of the oldest message that must be delivered again.
    mutating func nextDue() -> Int? {
        while let sequence = due.first {
            if let position = tracker.progress.open.position(of: sequence),
                tracker.progress.open[position].stage == .due
            {
                return position
            }
            due.popFirst()
        }
        return nil
    }

    /// Handles the deliveries whose acknowledgement is overdue, and finds the next deadline.
    mutating func expireDeliveries(_ host: any DispatchHost) {
        let now = host.now
        let (overdue, next) = tracker.progress.open.overdue(at: now)
        for sequence in overdue {
            if let position = tracker.progress.open.position(of: sequence) {
                makeDue(at: position, host)
            }
        }
        // This visits every open message, so it may take only a small share of the time.
        let pause = Instant.Span(nanoseconds: 1_000 * UInt64(tracker.progress.open.count))
        ackDeadline = max(next, now + pause)
    }

    /// Applies a shorter ack wait to the deliveries that are already waiting.
    mutating func capAckDeadlines(_ host: any DispatchHost) {
        forEachOpen { dispatcher, position, open in
            let span = dispatcher.ackWait(afterDelivery: UInt64(open.deliveries))
            guard open.isTimed, open.wait != .delay, host.now.adding(limit: span) < open.deadline
            else { return }
            dispatcher.startTimer(at: position, open.wait, span: span, .soon, host)
        }
    }

    /// Ends the wait for the deliveries that went to a subscriber who is gone.
    mutating func abandonDeliveries(_ host: any DispatchHost) {
        forEachOpen { dispatcher, position, open in
            guard open.isTimed, open.wait != .delay, !dispatcher.isLastDelivery(open) else {
                return
            }
            dispatcher.redeliver(at: position, after: 0, host)
        }
    }

    /// Repeats the deliveries after `last`, and tells the reader which delivery precedes them.
    mutating func resume(after last: Sequence, to inbox: [UInt8], _ host: any DispatchHost) {
        var missed: [Sequence] = []
        tracker.progress.open.visitAll(from: last.next) { open in
            if open.isTimed, open.wait != .delay { missed.append(open.sequence) }
        }
        pulls.add(steps: missed.count)
        for sequence in missed {
            guard let position = tracker.progress.open.position(of: sequence) else { continue }
            makeDue(at: position, host)
        }
        host.send(.heartbeat(last: tracker.progress.marks.delivered, stalledOn: nil), to: inbox)
    }

    /// Calls `body`, which must not remove messages, for each open message that is not dead.
    mutating func forEachOpen(_ body: (inout Dispatcher, Int, OpenMessage) -> Void) {
        var next = tracker.progress.open.position(from: .zero)
        while let position = next {
            let open = tracker.progress.open[position]
            if open.stage != .dead { body(&self, position, open) }
            next = tracker.progress.open.position(after: position)
        }
    }
}

extension OpenMessages {
    /// Returns the messages whose deadline has passed, and the earliest deadline of the others.
    fileprivate func overdue(at now: Instant) -> (sequences: [Sequence], next: Instant) {
        var (overdue, next) = ([Sequence](), Instant.distantFuture)
        visitAll { open in
            if open.deadline <= now {
                overdue.append(open.sequence)
            } else {
                next = min(next, open.deadline)
            }
        }
        return (overdue, next)
    }
}
