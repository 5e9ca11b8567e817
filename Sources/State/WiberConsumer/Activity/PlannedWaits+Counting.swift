import WiberBase

extension PlannedWaits {
    /// Counts a consumer's planned waits, in a time that follows its open messages and its keys.
    init(_ info: ConsumerInfo, of dispatcher: borrowing Dispatcher, now: Instant) {
        let progress = dispatcher.progress
        var delayed: UInt64 = 0
        var due = UInt64(dispatcher.dueRetryCount)
        let later = info.retrying - min(info.retrying, due)
        progress.open.visitAll { open in
            if open.stage == .due, open.deliveries > 0 { due += 1 }
            if open.isTimed, open.wait == .delay { delayed += 1 }
        }
        self = dispatcher.keys?.scheduler.plannedWaits(hasRetries: later > 0, now: now) ?? Self()
        // The counts of the keys may include deleted messages.
        let ready = info.pending + due
        paused = min(paused, ready)
        let settings = info.configuration
        if delayed > 0, settings.ackPendingMax == 1, settings.retryDelays != nil {
            retrying = ready
        }
        retrying = min(retrying, ready - paused)
        if case .throttled = dispatcher.stop { limited = ready }
        if dispatcher.pacer?.isLimiting(at: now) == true { limited = ready }
        limited = min(limited, ready - paused - retrying)
        retrying += later + delayed
    }

    /// Returns whether an unacknowledged message waits as intended, and so is no sign of trouble.
    ///
    /// With a retry policy, repeated failures are expected.
    func explains(_ message: UnackedMessage, _ info: ConsumerInfo) -> Bool {
        let settings = info.configuration
        let hasPolicy = settings.retryDelays != nil
        let keepsFailing = message.deliveries > 2
        switch message.state {
        case .due: return hasPolicy || paused > 0 || limited > 0 && !keepsFailing
        case .delayed:
            guard message.isBlocking else {
                return hasPolicy || !keepsFailing || settings.deliveriesMax > 0
            }
            return hasPolicy || !keepsFailing && info.condition != .ackPendingFull
        case .inFlight, .inProgress, .dead: return false
        }
    }
}
