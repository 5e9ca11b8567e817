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
        if scanPosition == nil, let unread = backlog?.candidates.count {
            reading.filteredBacklog = unread + tracker.progress.unfinishedCount
        }
        return reading
    }

    /// Returns up to `limit` unacknowledged messages from `start` on, without their subjects.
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
        var messages: [UnackedMessage] = []
        var next = tracker.progress.open.position(from: start)
        while let position = next, messages.count < min(limit, count) {
            let open = tracker.progress.open[position]
            next = tracker.progress.open.position(after: position)
            guard open.deliveries > 0 else { continue }
            var message = UnackedMessage(open, takeover: takeover, now: host.now)
            if isLastDelivery(open) { message.nextAttemptMilliseconds = nil }
            message.isBlocking = isFull || keys?.scheduler.isBlocking(open.sequence) == true
            messages.append(message)
        }
        return messages
    }

    /// Applies an operator's decision, as if the worker with the last delivery had made it.
    public mutating func intervene(
        _ intervention: Intervention,
        in sequence: Sequence,
        _ host: any DispatchHost
    ) throws(Intervention.Refusal) {
        guard let position = tracker.progress.open.position(of: sequence),
            case let open = tracker.progress.open[position], open.deliveries > 0
        else { throw .notPending }
        guard open.stage != .dead else { throw .dead }
        if intervention == .retry, isLastDelivery(open) { throw .lastDelivery }
        let workerAck = lastAck
        _ = acknowledge(intervention.verdict, of: Delivery(last: open), host)
        lastAck = workerAck  // An operator is no sign of a worker.
    }
}

extension Intervention {
    fileprivate var verdict: Acknowledgement {
        switch self {
        case .retry: .nak(delay: 0)
        case .terminate(let reason): .terminate(reason: reason)
        }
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

extension UnackedMessage {
    fileprivate init(_ open: OpenMessage, takeover: Instant, now: Instant) {
        self.init()
        (sequence, deliveries) = (open.sequence.rawValue, UInt64(open.deliveries))
        ageMilliseconds = now.since(open.firstSent.instant ?? takeover).milliseconds
        isAgeMinimum = open.firstSent.instant == nil
        switch open.stage {
        case .dead, .done: state = .dead
        case .due, .reserved: (state, nextAttemptMilliseconds) = (.due, 0)
        case .waiting, .inherited:
            state =
                open.wait == .delay ? .delayed : open.wait == .progress ? .inProgress : .inFlight
            guard open.deadline != .distantFuture else { break }
            nextAttemptMilliseconds = open.deadline.since(now).milliseconds
        }
    }
}
