import WiberBase

/// Sending messages, and the timers.
extension Dispatcher {
    /// Runs the timers that are due, and delivers as much as the clients and the limits allow.
    ///
    /// The results are in ``stop`` and ``deadline``.
    public mutating func run(_ host: any DispatchHost) {
        let now = host.now
        if !pulls.isEmpty || push?.isBound == true { inactivity.restart(at: now) }
        if pulls.deadline <= now || push != nil { skipUnmatched(host) }
        let last = tracker.progress.marks.heartbeatPosition
        if redelivery.ackDeadline <= now { redelivery.expireLeases(&tracker, host) }
        if pulls.deadline <= now { pulls.runTimers(host, last: last) }
        if priority.deadline <= now { priority.unpin(isTimeout: true, &pulls, host) }
        guard isStarted else {
            deadline = min(redelivery.ackDeadline, pulls.deadline)
            return
        }
        if push != nil { tendSubscriber(host) }
        if keys != nil { updateKeys(host) }
        redelivery.schedule.run(&tracker, keys, host)
        let pauseEnd = pauseEnd(host)
        if pauseEnd != nil, jobs != nil { releaseReservations(at: now) }
        stop = pauseEnd == nil ? deliver(host) : .paused
        if stop == .ackPendingFull, case let most = definition.configuration.ackPendingMax,
            redelivery.repeatInherited(at: now, ackPendingMax: most, &tracker)
        {
            if keys != nil { updateKeys(host) }
            stop = deliver(host)
        }
        let tokenTime = reservations.isEmpty ? .distantFuture : awaitReservations(at: now)
        if !pulls.isEmpty,
            stop == .caughtUp || stop == .standingBy || isRateLimited
                || stop == .paused && (jobs != nil || !hasMessages(host))
                || jobs != nil && stop == .ackPendingFull
        {
            pulls.endNoWait(host)
        }
        deadline = min(redelivery.ackDeadline, pulls.deadline, push?.deadline ?? priority.deadline)
        deadline = min(deadline, redelivery.schedule.deadline)
        if case .throttled(let until) = stop { deadline = min(deadline, until) }
        deadline = min(deadline, tokenTime, keys?.deadline ?? .distantFuture)
        if stop == .ackPendingFull {
            deadline = min(deadline, redelivery.inheritedDeadline ?? .distantFuture)
        }
        if !reservations.isEmpty { expireReservations(at: now) }
        let next = pauseEnd ?? inactivity.deadline(tracker.progress, push, &pulls, host)
        if next <= now { stop = .inactive } else { deadline = min(deadline, next) }
    }

    /// Keeps the requests waiting for the reserved messages, and returns when a token is next due.
    private mutating func awaitReservations(at now: Instant) -> Instant {
        let token = tokenTime(after: now)
        var next = token ?? .distantFuture
        guard jobs == nil else { return next }  // Each reserved job already has its request.
        if case .throttled(let until) = stop, !reservations.awaitsCommit { next = min(next, until) }
        if stop == .caughtUp || stop == .ackPendingFull
            || isRateLimited && (reservations.awaitsCommit || token != nil)
        {
            stop = .committing
        }
        return next
    }

    /// Whether the last run has stopped at a limit, and the consumer has one on messages per second.
    var isRateLimited: Bool {
        guard case .throttled = stop else { return false }
        return pacer?.limitsMessages == true
    }

    /// Returns the end of the pause, or `nil` if the consumer is not paused.
    private mutating func pauseEnd(_ host: any DispatchHost) -> Instant? {
        guard let until = definition.configuration.pauseUntil, until > host.time else {
            if wasPaused {
                inactivity.restart(at: host.now)
                host.report(.paused(until: nil))
            }
            wasPaused = false
            return nil
        }
        wasPaused = true
        return host.now.adding(limit: until.rawValue - host.time.rawValue)
    }

    private mutating func deliver(_ host: any DispatchHost) -> DeliveryStop {
        guard push?.isBound ?? !pulls.isEmpty || jobs != nil && reservations.granted != nil else {
            return .noClient
        }
        runCount += 1
        var pass = DeliveryPass(
            number: runCount,
            now: host.now,
            time: host.time,
            end: host.nextSequence,
            hasMemory: host.hasMemory,
            readsAhead: backlog?.candidates.isDense(64, within: 256) ?? true,
            unread: unreadCount(host),
            doubt: backlog?.counted.doubt ?? 0
        )
        return pass.deliver(&self, host)
    }
}
