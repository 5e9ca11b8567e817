import WiberBase

/// Finds the time at which a consumer has been without a client for too long.
struct InactivityTimer {
    /// The setting `inactive_threshold` in nanoseconds; 0 means no limit.
    private var threshold: UInt64
    /// The last time at which the consumer had a client.
    private var lastActive: Instant
    /// The time at which the waiting pull requests are next checked for a subscriber.
    private var nextInterestCheck = Instant.zero

    init(threshold: UInt64, now: Instant) {
        self.threshold = threshold
        lastActive = now
    }

    mutating func restart(at now: Instant) { lastActive = now }

    mutating func keepActive(until end: Instant) { lastActive = max(lastActive, end) }

    mutating func setThreshold(_ new: UInt64) {
        if new != threshold { nextInterestCheck = .zero }
        threshold = new
    }

    /// Returns the time of the next check, which has passed if the consumer is inactive.
    ///
    /// A pull consumer is active while a request waits, or an acknowledgement or a retry is not
    /// due. Any consumer stays until its dead letters are copied.
    mutating func deadline(
        _ progress: ConsumerProgress,
        _ push: PushTarget?,
        _ pulls: inout PullQueue,
        _ host: any DispatchHost
    ) -> Instant {
        guard threshold > 0, push?.isBound != true, progress.deadCount == 0 else {
            return .distantFuture
        }
        if push == nil, progress.retryingCount > progress.retryTable.listedCount {
            keepActive(until: host.instant(of: progress.retryTable.earliest))
        }
        if lastActive.adding(limit: threshold) <= host.now, push == nil {
            progress.open.visitAll { if $0.isTimed { keepActive(until: $0.deadline) } }
        }
        if !pulls.isEmpty, nextInterestCheck <= host.now {
            pulls.dropAbandoned(host)
            nextInterestCheck = host.now.adding(limit: threshold)
        }
        return pulls.isEmpty ? lastActive.adding(limit: threshold) : nextInterestCheck
    }
}
