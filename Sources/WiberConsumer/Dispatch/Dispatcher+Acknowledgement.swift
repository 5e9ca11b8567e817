import WiberBase

/// Acknowledgements and redelivery.
extension Dispatcher {
    /// The time after a failover from which inherited deliveries may be repeated early.
    private static let inheritedWait = Instant.Span.seconds(2)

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
        // A dead message is never delivered again, and only its copy makes it done.
        if let position, tracker.progress.open[position].stage == .dead { return true }
        switch verdict {
        case .ack, .next:
            lastAck = now
            if let position { sample(delivery, at: position, host) }
            finish(delivery.sequence, at: position)
        case .terminate(let reason):
            lastAck = now
            if position != nil { host.report(.terminated(delivery, reason: reason)) }
            if let position, markDead(at: position, .terminated(reason)) { break }
            finish(delivery.sequence, at: position)
        case .nak(let delay):
            guard let position else { break }
            host.report(.naked(delivery))
            redeliver(at: position, after: delay, host)
        case .inProgress:
            guard let position else { break }
            let count = UInt64(tracker.progress.open[position].deliveries)
            wait(at: position, until: now.adding(limit: ackWait(afterDelivery: count)))
        case .unknown: break
        }
        return true
    }

    private mutating func finish(_ sequence: Sequence, at position: Int?) {
        if definition.configuration.ackPolicy == .all {
            tracker.finish(from: .zero, to: sequence.next)
        } else if let position {
            tracker.finish(at: position)
        } else {
            tracker.finish(from: sequence, to: sequence.next)  // It may be exhausted.
        }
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
        guard let last = definition.configuration.backoff.last else {
            return definition.configuration.ackWait
        }
        let backoff = definition.configuration.backoff
        return max(1, count < backoff.count ? backoff[Int(max(1, count)) - 1] : last)
    }

    /// Handles a nak.
    ///
    /// Its delay is logged only if a new leader would otherwise redeliver earlier.
    private mutating func redeliver(at position: Int, after delay: UInt64, _ host: any DispatchHost)
    {
        guard delay > 0 else { return makeDue(at: position, host) }
        wait(at: position, until: host.now.adding(limit: delay))
        let count = UInt64(tracker.progress.open[position].deliveries)
        guard delay > ackWait(afterDelivery: count) else { return }
        let (until, isOver) = host.time.rawValue.addingReportingOverflow(delay)
        tracker.update(at: position, .soon) { $0.notBefore = Timestamp(isOver ? .max : until) }
    }

    private mutating func wait(at position: Int, until deadline: Instant) {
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
        tracker.update(at: position, .none) { ($0.deadline, $0.stage) = (.distantFuture, .due) }
        due.insert(open.sequence)
        guard due.count > 2 * tracker.progress.open.count + 64 else { return }
        due = Heap()
        tracker.progress.open.visitAll { if $0.stage == .due { due.insert($0.sequence) } }
    }

    private func isLastDelivery(_ open: OpenMessage) -> Bool {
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
        var (overdue, next) = ([Sequence](), Instant.distantFuture)
        tracker.progress.open.visitAll { open in
            if open.deadline <= now {
                overdue.append(open.sequence)
            } else {
                next = min(next, open.deadline)
            }
        }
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
    mutating func capAckDeadlines(_ now: Instant) {
        forEachDelivered { dispatcher, position, open in
            let latest = now.adding(
                limit: dispatcher.ackWait(afterDelivery: UInt64(open.deliveries))
            )
            guard open.stage != .due, open.notBefore == .zero, latest < open.deadline else {
                return
            }
            dispatcher.wait(at: position, until: latest)
        }
    }

    /// Ends the wait for the deliveries that went to a subscriber who is gone.
    mutating func abandonDeliveries(at now: Instant) {
        forEachDelivered { dispatcher, position, open in
            guard open.stage != .due, open.notBefore == .zero, !dispatcher.isLastDelivery(open)
            else { return }
            dispatcher.wait(at: position, until: now)
        }
    }

    // MARK: Deliveries of earlier leaders

    /// Gives each inherited delivery a full ack wait, or its logged delay.
    mutating func inheritDeliveries(mayHaveLostAcks: Bool, _ host: any DispatchHost) {
        guard !tracker.progress.open.isEmpty else { return }
        let (now, time) = (host.now, host.time.rawValue)
        forEachDelivered { dispatcher, position, open in
            let wait =
                open.notBefore == .zero
                ? dispatcher.ackWait(afterDelivery: UInt64(open.deliveries))
                : max(1, open.notBefore.rawValue - min(time, open.notBefore.rawValue))
            dispatcher.wait(at: position, until: now.adding(limit: wait))
            guard open.notBefore == .zero, !dispatcher.isLastDelivery(open) else { return }
            dispatcher.tracker.update(at: position, .none) { $0.stage = .inherited }
        }
        if mayHaveLostAcks { inheritedDeadline = now + Self.inheritedWait }
        // The topic may have deleted messages before the earlier leader could log that.
        var deleted: [Sequence] = []
        tracker.progress.open.visitAll { open in
            if host.firstKept(from: open.sequence) != open.sequence {
                deleted.append(open.sequence)
            }
        }
        for sequence in deleted { tracker.finish(from: sequence, to: sequence.next) }
    }

    /// Repeats the inherited deliveries if they fill `max_ack_pending` while a client waits.
    ///
    /// Their acknowledgements were probably lost with the earlier leader.
    ///
    /// - Returns: Whether any message is now due.
    mutating func repeatInherited(at now: Instant) -> Bool {
        guard let deadline = inheritedDeadline, deadline <= now else { return false }
        inheritedDeadline = nil
        var inherited: UInt64 = 0
        tracker.progress.open.visitAll { if $0.stage == .inherited { inherited += 1 } }
        // If most of the limit is free for new deliveries, the consumer is only slowed down.
        guard 2 * inherited > definition.configuration.ackPendingMax else { return false }
        forEachDelivered { dispatcher, position, open in
            guard open.stage == .inherited else { return }
            dispatcher.tracker.update(at: position, .none) {
                ($0.deadline, $0.stage) = (.distantFuture, .due)
            }
            dispatcher.due.insert(open.sequence)
        }
        return !due.isEmpty
    }

    /// Calls `body`, which must not remove messages, for each one that waits for an acknowledgement.
    private mutating func forEachDelivered(_ body: (inout Dispatcher, Int, OpenMessage) -> Void) {
        var next = tracker.progress.open.position(from: .zero)
        while let position = next {
            let open = tracker.progress.open[position]
            if open.deliveries > 0, open.stage != .dead { body(&self, position, open) }
            next = tracker.progress.open.position(after: position)
        }
    }
}
