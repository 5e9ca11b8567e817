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
        let (count, most) = (tracker.progress.open.deliveredCount, configuration.ackPendingMax)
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
        let position = tracker.progress.open.position(of: sequence)
        let waiting = tracker.progress.retryTable[sequence]
        guard
            let open = position.map({ tracker.progress.open[$0] })
                ?? waiting.map({ OpenMessage($0) }),
            open.deliveries > 0
        else { throw .notPending }
        guard open.stage != .dead else { throw .dead }
        if case .terminate(let reason) = intervention {
            let workerAck = lastAck
            _ = acknowledge(.terminate(reason: reason), of: Delivery(last: open), host)
            lastAck = workerAck  // An operator is no sign of a worker.
            return
        }
        if redelivery.policy.isLastDelivery(open) { throw .lastDelivery }
        inactivity.restart(at: host.now)
        guard open.stage != .reserved else { return }
        host.report(.naked(Delivery(last: open)))
        if let position { redelivery.retry(at: position, after: delay, &tracker, host) }
        guard var retry = waiting else { return }
        if delay > 0 {
            return redelivery.failAgain(retry, after: delay, reason: "", &tracker, host)
        }
        retry.dueAt = min(retry.dueAt, host.time)
        tracker.store(retry)
    }
}

extension Delivery {
    fileprivate init(last open: OpenMessage) {
        self.init(
            count: UInt64(open.deliveries),
            sequence: open.sequence,
            consumerSequence: open.firstDelivery,
            time: Timestamp(.max),
            pending: 0
        )
    }
}
