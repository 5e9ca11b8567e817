public import WiberBase

/// The subscriber of a push consumer, and the ack policy `flow_control`
/// (docs/design/copies.md#copies-on-nats-server).
extension Dispatcher {
    /// Acknowledges the deliveries up to `last`, which a flow control reply reports as stored.
    public mutating func acknowledgeFlow(through last: Sequence, _ host: any DispatchHost) {
        guard definition.configuration.ackPolicy == .flowControl else { return }
        inactivity.restart(at: host.now)
        lastAck = host.now
        let cursor = tracker.progress.marks.cursor
        tracker.finish(from: .zero, to: last < cursor ? last.next : cursor, as: .acknowledged)
    }

    /// Looks up the subscriber, and sends it a heartbeat if one is due.
    mutating func tendSubscriber(_ host: any DispatchHost) {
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
    mutating func findSubscriber(_ host: any DispatchHost) {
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
}
