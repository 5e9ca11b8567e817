public import WiberBase

/// Leases and retry deadlines across a change of leader (docs/invariants.md, "Leases", "Retry
/// deadlines").
extension Dispatcher {
    /// The time after a takeover in which answers may still be on their way to the new leader.
    private static let grace = (
        failover: Instant.Span.seconds(2), handover: Instant.Span.milliseconds(200)
    )
    /// The error of a logged deadline that is not corrected, in nanoseconds.
    private static let dueAtErrorMax: UInt64 = 200_000_000

    // MARK: The old leader

    /// Makes the progress exact, for the last state entry before a handover.
    public mutating func prepareHandover(at now: Instant) {
        releaseReservations(at: now)
        isLogTrusted = true
    }

    /// Logs the deadlines again, after cluster time has stepped.
    ///
    /// The leader's own timers are monotonic, so the step does not move them.
    public mutating func restateDeadlines(_ host: any DispatchHost) {
        let (now, time) = (host.now, host.time)
        forEachOpen { dispatcher, position, open in
            let dueAt = Timestamp(deadline: open.deadline, now: now, time: time)
            let (old, new) = (max(open.dueAt, time), open.isTimed ? dueAt : time)
            guard max(old, new).rawValue - min(old, new).rawValue > Self.dueAtErrorMax else {
                return
            }
            dispatcher.tracker.update(at: position, .soon) { $0.dueAt = new }
        }
    }

    /// Returns ``ProgressMarks/recentFrom`` for a record that no client waits for.
    ///
    /// Fast workers acknowledge a whole window between two records. If a failure loses those
    /// acknowledgements, full leases would stop the consumer for its ack wait.
    var firstRecentDelivery: UInt64 {
        let most = definition.configuration.ackPendingMax
        guard hasUnloggedAcks, !logsFirst, most > 0,
            2 * UInt64(tracker.progress.open.deliveredCount) > most,
            tracker.progress.marks.delivered.consumer > tracker.loggedDelivery
        else { return 0 }
        return tracker.loggedDelivery + 1
    }

    // MARK: The new leader

    /// Starts the timers of the open messages from what the log says about them.
    mutating func inheritDeliveries(isHandover: Bool, _ host: any DispatchHost) {
        guard !tracker.progress.open.isEmpty else { return }
        forEachOpen { dispatcher, position, open in
            if open.wait == .send {
                dispatcher.inheritReservation(at: position, host)
            } else if open.deliveries > 0 {
                dispatcher.inheritTimer(at: position, isHandover: isHandover, host)
            } else if dispatcher.order == nil {
                dispatcher.queue(at: position)  // Its reservation was released.
            }
        }
        if tracker.progress.marks.recentFrom > 0 {
            if !isHandover { inheritedDeadline = host.now + Self.grace.failover }
            tracker.raise(to: .soon)
        }
        tracker.finishMissing(host)
    }

    /// Counts a reserved message as delivered just now, because it may have been.
    private mutating func inheritReservation(at position: Int, _ host: any DispatchHost) {
        let open = tracker.progress.open[position]
        let number = tracker.progress.marks.delivered.consumer &+ 1
        tracker.updateMarks(.soon) { marks in
            marks.delivered.consumer = number
            marks.delivered.stream = max(marks.delivered.stream, open.sequence)
        }
        let count = UInt64(open.deliveries) + 1
        tracker.update(at: position, .soon) { message in
            if count == 1 { message.firstDelivery = number }
            message.deliveries = UInt32(clamping: count)
        }
        startTimer(at: position, .ack, span: ackWait(afterDelivery: count), .soon, host)
    }

    private mutating func inheritTimer(at position: Int, isHandover: Bool, _ host: any DispatchHost)
    {
        let open = tracker.progress.open[position]
        let span = ackWait(afterDelivery: UInt64(open.deliveries))
        var left = open.dueAt.rawValue - min(open.dueAt, host.time).rawValue
        if Mutant.deadlineForgotten.isOn { left = 0 }
        if Mutant.deadlineRestarted.isOn { left = span }
        guard open.wait != .delay else {
            return setDeadline(at: position, host.now + Instant.Span(nanoseconds: left))
        }
        let grace = (isHandover ? Self.grace.handover : Self.grace.failover).nanoseconds
        // A failure can lose progress reports, and the redeliveries that are not logged.
        let mayBeLater =
            open.wait == .progress || left <= grace && urgency(ofDeliveryAfter: open) < .soon
        if left > span || mayBeLater && !isHandover {
            startTimer(at: position, open.wait, span: span, .whenever, host)
        } else {
            setDeadline(at: position, host.now.adding(limit: min(span, max(left, grace))))
        }
        guard tracker.progress.isRecent(open), !isLastDelivery(open) else { return }
        tracker.update(at: position, .none) { $0.stage = .inherited }
    }

    /// Repeats the last leader's recent deliveries if they fill `max_ack_pending` while a client
    /// waits.
    ///
    /// - Returns: Whether any message is now due.
    mutating func repeatInherited(at now: Instant) -> Bool {
        guard let deadline = inheritedDeadline, deadline <= now else { return false }
        inheritedDeadline = nil
        var inherited: UInt64 = 0
        tracker.progress.open.visitAll { if $0.stage == .inherited { inherited += 1 } }
        // If most of the limit is free for new deliveries, the consumer is only slowed down.
        guard 2 * inherited > definition.configuration.ackPendingMax else { return false }
        forEachOpen { dispatcher, position, open in
            if open.stage == .inherited { dispatcher.queue(at: position) }
        }
        return !due.isEmpty
    }
}
