public import WiberBase

/// Deliveries that are logged before they are sent (docs/design/consumers.md#leases).
extension Dispatcher {
    /// The time for which reservations wait for a client, such as one whose request has expired.
    private static let reservationWait = Instant.Span.seconds(5)

    var logsFirst: Bool { redelivery.policy.logsFirst || !tracker.progress.keyRecords.isEmpty }

    /// Whether the pull requests of a turn should share one run, instead of being served at once.
    ///
    /// Ranked requests must compete by priority, and logged deliveries wait for a commit anyway.
    /// Requests that could get the next one refused are served at once, because that may end them.
    public mutating func collectsPulls(_ host: any DispatchHost) -> Bool {
        // Without `mutating`, the caller would copy the whole dispatcher.
        if definition.configuration.priority.policy == .prioritized { return true }
        guard logsFirst, pulls.count != definition.configuration.pull.waitingMax else {
            return false
        }
        return !pulls.hasNoWait || host.hasMemory && !areAllRequested(host)
    }

    /// The end for ``grantReservations(before:after:)``, or `nil` if no message waits for a commit.
    public var uncommittedReservations: UInt64? {
        reservations.awaitsCommit ? reservations.end : nil
    }

    /// Lets reserved messages go out, once the state of the moment at which
    /// ``uncommittedReservations`` was `end` is committed, which has taken `duration`.
    public mutating func grantReservations(before end: UInt64, after duration: Instant.Span) {
        reservations.grant(before: end, after: duration)
    }

    /// How early a rate limit lets a message be reserved.
    var lead: RateLimiter.Lead {
        RateLimiter.Lead(span: reservations.lead, staysWithinInterval: pulls.hasNoWait)
    }

    /// Returns the time for whose token the oldest reservation waits, if it is granted.
    func tokenTime(after now: Instant) -> Instant? {
        guard let sequence = reservations.granted?.sequence else { return nil }
        let time = max(pacer?.tokenTime ?? .zero, keys?.scheduler.tokenTime(of: sequence) ?? .zero)
        return time > now ? time : nil
    }

    /// Gives up the reservations that no client wants, because a failure would delay their messages.
    mutating func expireReservations(at now: Instant) {
        guard jobs == nil, stop == .noClient || stop == .standingBy || stop == .paused else {
            return
        }
        // With turns, a more urgent message may arrive before the next client does.
        let end = keys == nil ? reservations.lastUse + Self.reservationWait : now
        if end <= now { releaseReservations(at: now) } else { deadline = min(deadline, end) }
    }

    /// Logs that the reserved messages were not sent.
    mutating func releaseReservations(at now: Instant) {
        let entries = reservations.removeAll()
        if let jobs { return jobs.undo(entries, &self, at: now) }
        for entry in entries.reversed() {
            if let position = reservedPosition(of: entry.sequence) { unreserve(at: position, now) }
        }
    }

    /// Lets a reserved message wait again.
    mutating func unreserve(at position: Int, _ now: Instant) {
        if let keys, tracker.progress.open[position].deliveries == 0 {
            keys.giveBack(at: position, &tracker, now: now)
        } else {
            tracker.update(at: position, .soon) { ($0.wait, $0.dueAt) = (.delay, .zero) }
            redelivery.queue(at: position, &tracker)
        }
    }

    func reservedPosition(of sequence: Sequence) -> Int? {
        guard let position = tracker.progress.open.position(of: sequence),
            tracker.progress.open[position].stage == .reserved
        else { return nil }
        return position
    }
}
