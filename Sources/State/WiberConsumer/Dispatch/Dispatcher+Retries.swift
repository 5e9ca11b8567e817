public import WiberBase

/// The messages in the table of waiting retries (docs/design/consumers.md#waiting-retries).
extension Dispatcher {
    /// The number of them that are due, and wait for a client or a place.
    var dueRetryCount: Int { tracker.progress.retryTable.listedCount }

    /// Returns the number of a key's messages that wait for a retry, and are not open.
    public func retryingCount(ofKey key: ByteString) -> Int {
        tracker.progress.retryTable.count(ofKey: MessageKey.hash(of: key.utf8))
    }

    /// Opens a due message that has a free place, so that the next step delivers it.
    mutating func readmit(_ retry: WaitingRetry, _ host: any DispatchHost) {
        guard let position = reopen(retry, host) else { return }
        redelivery.makeDue(at: position, &tracker, host)
        guard let keys else { return }
        while let sequence = redelivery.popDue() {
            keys.take(due: sequence, &tracker, now: host.now)
        }
        keys.endReadmission(&tracker, now: host.now)
    }

    /// Applies a verdict that has arrived after the failure of its attempt.
    ///
    /// A progress report has no effect, because another message may have taken the place.
    mutating func apply(
        _ verdict: Acknowledgement,
        of delivery: Delivery,
        to retry: WaitingRetry,
        _ host: any DispatchHost
    ) -> Bool {
        switch verdict {
        case .ack, .next, .terminate:
            return reopen(retry, host) != nil && acknowledge(verdict, of: delivery, host)
        case .nak(let delay), .fail(let delay, _):
            guard delivery.count >= retry.deliveries else { break }
            host.report(.naked(delivery))
            redelivery.failAgain(retry, after: delay, reason: verdict.reason, &tracker, host)
        case .inProgress, .unknown: break
        }
        return true
    }

    mutating func reopen(_ retry: WaitingRetry, _ host: any DispatchHost) -> Int? {
        keys?.add(reopened: retry, now: host.now)
        return tracker.reopen(retry)
    }
}
