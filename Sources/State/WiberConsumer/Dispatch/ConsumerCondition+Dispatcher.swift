import WiberBase

extension ConsumerCondition {
    /// Finds the reason why a consumer delivers or does not.
    init(of consumer: inout Dispatcher, _ info: ConsumerInfo, _ host: any DispatchHost) {
        self =
            Self.ofSettings(consumer, info, host) ?? Self.ofMessages(&consumer, info, host)
            ?? Self.ofClients(consumer, host)
    }

    private static func ofSettings(
        _ consumer: borrowing Dispatcher,
        _ info: ConsumerInfo,
        _ host: any DispatchHost
    ) -> Self? {
        let settings = info.configuration
        if let until = settings.pauseUntil, until > host.time { return .paused(until: until) }
        if consumer.scanPosition != nil { return .scanning }
        if settings.ackPolicy == .flowControl, info.pending == 0 {
            return .caughtUp(nextRedelivery: nil)
        }
        return consumer.push?.isBound == false ? .noSubscriber : nil
    }

    private static func ofMessages(
        _ consumer: inout Dispatcher,
        _ info: ConsumerInfo,
        _ host: any DispatchHost
    ) -> Self? {
        let keys = consumer.keys
        let unread = consumer.unreadCount(host)
        let ofKeys = keys?.condition(consumer.tracker.progress, unread: unread, now: host.now)
        guard consumer.reservations.isEmpty else { return nil }
        if keys?.scheduler.retryCount ?? 0 > 0 { return ofKeys == .throttled ? ofKeys : nil }
        guard consumer.redelivery.nextDue(in: consumer.tracker.progress.open) == nil else {
            return nil
        }
        let most = info.configuration.ackPendingMax
        if most > 0, info.placesUsed >= most { return .ackPendingFull }
        if info.pending == 0, consumer.dueRetryCount == 0 {
            return .caughtUp(nextRedelivery: consumer.progress.nextRedelivery(host))
        }
        if consumer.stop == .memoryFull { return .memoryFull }
        if let ofKeys { return ofKeys }
        let isReordering = consumer.stop == .caughtUp && keys == nil && consumer.order?.next == nil
        return isReordering ? .reordering(held: info.pending) : nil
    }

    private static func ofClients(
        _ consumer: borrowing Dispatcher,
        _ host: any DispatchHost
    ) -> Self {
        if consumer.pacer?.isExhausted(at: host.now) == true { return .throttled }
        let hasClaims = consumer.jobs != nil && !consumer.reservations.isEmpty
        if consumer.push == nil, consumer.pulls.isEmpty, !hasClaims { return .noPullRequest }
        let stop = consumer.stop
        if case .throttled = stop { return .throttled }
        if stop == .standingBy { return .standingBy }
        if stop == .stalled { return .flowControlStalled }
        return stop == .congested ? .congested : .delivering
    }
}

extension ConsumerProgress {
    /// Returns the time until the first message is due again, in nanoseconds.
    fileprivate func nextRedelivery(_ host: any DispatchHost) -> UInt64? {
        var earliest = host.instant(of: retryTable.earliest)
        open.visitAll { earliest = min(earliest, $0.deadline) }
        return earliest == .distantFuture ? nil : earliest.since(host.now).nanoseconds
    }
}
