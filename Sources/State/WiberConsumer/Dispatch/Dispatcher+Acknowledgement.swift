import WiberBase

/// Acknowledgements.
extension Dispatcher {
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
}

/// Chooses an even share of the acknowledgements as samples.
struct AckSampler {
    /// Grows by the percentage with each acknowledgement; a sample costs 100.
    private var credit: UInt64 = 0

    mutating func takes(percent: UInt64) -> Bool {
        credit += percent
        guard credit >= 100 else { return false }
        credit -= 100
        return true
    }
}
