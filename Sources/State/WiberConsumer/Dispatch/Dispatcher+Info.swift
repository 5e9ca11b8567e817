import WiberBase

/// Reporting a consumer's state.
extension Dispatcher {
    /// Returns the number of matching messages that have not been delivered yet.
    ///
    /// It is too low while ``scanPosition`` is not `nil`. After deletions from a shrunk backlog, it
    /// is too high until ``requestRecount()`` has been served.
    public func pendingCount(_ host: any DispatchHost) -> UInt64 {
        unreadCount(host) + tracker.progress.heldCount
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
        tracker.settleOutcomes(unread: backlog == nil ? unreadCount(host) : nil, host)
        return tracker.counter.counts
    }

    func unreadCount(_ host: any DispatchHost) -> UInt64 {
        backlog?.count ?? host.liveCount(from: tracker.progress.marks.cursor)
    }

    mutating func hasMessages(_ host: any DispatchHost) -> Bool {
        redelivery.nextDue(in: tracker.progress.open) != nil || backlog?.scanPosition != nil
            || pendingCount(host) > 0 || dueRetryCount > 0
            || !reservations.isEmpty || keys?.scheduler.retryCount ?? 0 > 0
    }
}

extension ConsumerActivity {
    /// Returns the logged times, replaced with those of this leader where it has any.
    func updated(with own: (delivery: Instant?, ack: Instant?), _ host: any DispatchHost) -> Self {
        func clusterTime(of instant: Instant) -> Timestamp {
            let time = host.time.rawValue
            return Timestamp(time - min(time, host.now.since(instant).nanoseconds))
        }
        return ConsumerActivity(
            lastDelivery: own.delivery.map(clusterTime) ?? lastDelivery,
            lastAck: own.ack.map(clusterTime) ?? lastAck
        )
    }
}
