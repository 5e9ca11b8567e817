public import WiberBase

/// Turns among keys, and priorities (docs/design/consumers.md#keys-and-priorities).
extension Dispatcher {
    /// Whether the next run has messages to read, even without a client.
    public var hasKeysToRead: Bool { keys?.hasWork == true }

    /// Whether every new message must be read, even without a client or a match.
    public var readsAhead: Bool { keys != nil && backlog == nil }

    /// The number of keys that take turns, or 0 without keys.
    public var keyCount: Int { keys?.scheduler.keyCount ?? 0 }

    /// The number of unread matches that a filtered consumer has found so far.
    public var foundCount: UInt64 { backlog?.count ?? 0 }
    /// The first of these matches.
    public var firstFound: Sequence? { backlog?.candidates.first }

    /// Starts afresh with the current settings, if there is anything to schedule.
    mutating func restartScheduling(_ host: any DispatchHost) {
        let settings = definition.configuration.scheduling
        guard keys != nil || settings.reorders || !tracker.progress.waiting.isEmpty else { return }
        tracker.listClosed()
        tracker.withRetryTable { $0.unlistAll() }
        keys = ReadAhead(settings, tracker, host)
    }

    /// Tells the scheduler of the messages that have become due, and reads further keys.
    mutating func updateKeys(_ host: any DispatchHost) {
        if keys?.isOversized(tracker.progress, host) == true { restartScheduling(host) }
        if let keys { keys.scheduler.lead = lead }
        while let sequence = redelivery.popDue() {
            keys?.take(due: sequence, &tracker, now: host.now)
        }
        keys?.run(&tracker, &backlog, host)
    }

    /// Pauses, resumes or limits a key, also for the messages that are reserved.
    ///
    /// - Precondition: The key has one of the ``KeyRecords/keyLengths``, and there is space for it.
    public mutating func setLimits(_ limits: KeyLimits, of key: ByteString, at now: Instant) {
        releaseReservations(at: now)
        tracker.changeKey(KeyRecords.Entry(key: key, limits: limits))
        keys?.scheduler.setLimits(limits, of: key, now: now)
    }

    /// Describes one key, as far as the leader has read its messages.
    public func keyBacklog(of key: ByteString, _ host: any DispatchHost) -> KeyBacklog {
        keys?.scheduler.backlog(of: key, now: host.now, time: host.time) ?? KeyBacklog()
    }

    /// Describes the keys that have messages to deliver, in a time that follows their number.
    public func keyReport(_ host: any DispatchHost) -> KeyReport {
        let most = definition.configuration.ackPendingMax
        let isFull = most > 0 && tracker.placeCount >= most
        let isThrottled = isRateLimited || pacer?.isExhausted(at: host.now) == true
        let limit: KeyBacklog.Limit = isFull ? .ackPending : isThrottled ? .rate : .none
        return keys?.report(tracker.progress, unread: unreadCount(host), limit, host) ?? KeyReport()
    }
}
