public import WiberBase

/// An operator's view of the unacknowledged messages.
extension Dispatcher {
    /// The figures for an ``ActivityMeter``.
    public var reading: ActivityMeter.Reading {
        var reading = ActivityMeter.Reading(
            outcomes: tracker.counter.counts.outcomes,
            isPaused: stop == .paused,
            lastDelivery: lastDelivery
        )
        if scanPosition == nil, let unread = backlog?.count {
            reading.filteredBacklog = unread + tracker.progress.unfinishedCount
        }
        return reading
    }

    /// Returns up to `limit` unacknowledged messages from `start` on, without subjects and errors.
    ///
    /// The age of a message that an earlier leader has delivered counts from `takeover`.
    public func unacked(
        from start: Sequence,
        limit: Int,
        since takeover: Instant,
        _ host: any DispatchHost
    ) -> [UnackedMessage] {
        let (count, most) = (tracker.placeCount, configuration.ackPendingMax)
        let isFull = most > 0 && count >= most && pendingCount(host) > 0
        let list = UnackedList(progress, redelivery.policy, keys, isFull: isFull)
        return list.page(from: start, limit: limit, since: takeover, host)
    }

    /// Applies an operator's decision about a delivered message.
    ///
    /// A retry is due after `delay` nanoseconds.
    public mutating func intervene(
        _ intervention: Intervention,
        in sequence: Sequence,
        after delay: UInt64 = 0,
        _ host: any DispatchHost
    ) throws(Intervention.Refusal) {
        try intervention.apply(to: sequence, after: delay, &self, host)
    }
}

extension Intervention {
    fileprivate func apply(
        to sequence: Sequence,
        after delay: UInt64,
        _ consumer: inout Dispatcher,
        _ host: any DispatchHost
    ) throws(Refusal) {
        guard let open = consumer.tracker.progress.unfinished(sequence), open.deliveries > 0 else {
            throw .notPending
        }
        guard open.stage != .dead else { throw .dead }
        guard case .terminate(let reason) = self else {
            return try Self.retry(open, after: delay, &consumer, host)
        }
        guard consumer.jobs == nil else {
            return JobLeases.terminate(sequence, reason, .unanswered, &consumer, host)
        }
        let workerAck = consumer.lastAck
        _ = consumer.acknowledge(.terminate(reason: reason), of: Delivery(last: open), host)
        consumer.lastAck = workerAck  // An operator is no sign of a worker.
    }

    private static func retry(
        _ open: OpenMessage,
        after delay: UInt64,
        _ consumer: inout Dispatcher,
        _ host: any DispatchHost
    ) throws(Refusal) {
        if consumer.redelivery.policy.isLastDelivery(open, in: consumer.tracker.progress) {
            throw .lastDelivery
        }
        consumer.inactivity.restart(at: host.now)
        guard open.stage != .reserved else { return }
        host.report(.naked(Delivery(last: open)))
        if let position = consumer.tracker.progress.open.position(of: open.sequence) {
            consumer.tracker.setRecipient(nil, of: open.sequence)
            return consumer.redelivery.retry(at: position, after: delay, &consumer.tracker, host)
        }
        guard var retry = consumer.tracker.progress.retryTable[open.sequence] else { return }
        guard delay == 0 else {
            return consumer.redelivery.failAgain(
                retry,
                after: delay,
                reason: "",
                &consumer.tracker,
                host
            )
        }
        retry.dueAt = min(retry.dueAt, host.time)
        consumer.tracker.store(retry)
    }
}

extension Delivery {
    init(last open: OpenMessage) {
        self.init(
            count: UInt64(open.deliveries),
            sequence: open.sequence,
            consumerSequence: open.firstDelivery,
            time: Timestamp(.max),
            pending: 0
        )
    }
}
