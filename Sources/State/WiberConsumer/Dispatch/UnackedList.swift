import WiberBase

/// A consumer's delivered open messages and its waiting retries, as one list for operators.
struct UnackedList {
    private let progress: ConsumerProgress
    private let policy: RetryPolicy
    private let keys: ReadAhead?
    /// Whether other messages wait for a place of `max_ack_pending`.
    private let isFull: Bool

    init(_ progress: ConsumerProgress, _ policy: RetryPolicy, _ keys: ReadAhead?, isFull: Bool) {
        self.progress = progress
        self.policy = policy
        self.keys = keys
        self.isFull = isFull
    }

    /// Returns up to `limit` messages from `start` on, in order.
    func page(
        from start: Sequence,
        limit: Int,
        since takeover: Instant,
        _ host: any DispatchHost
    ) -> [UnackedMessage] {
        var messages: [UnackedMessage] = []
        var next = progress.open.position(from: start)
        while let position = next, messages.count < min(limit, progress.ackPendingCount) {
            let open = progress.open[position]
            next = progress.open.position(after: position)
            guard open.deliveries > 0 else { continue }
            var message = UnackedMessage(open, takeover: takeover, now: host.now)
            if policy.isLastDelivery(open, in: progress) { message.nextAttemptMilliseconds = nil }
            message.isBlocking = isFull || keys?.scheduler.isBlocking(open.sequence) == true
            messages.append(message)
        }
        for retry in progress.retries(from: start, limit: limit) {
            var open = OpenMessage(retry)
            open.deadline = host.instant(of: retry.dueAt)
            if open.deadline <= host.now { open.stage = .due }
            var message = UnackedMessage(open, takeover: takeover, now: host.now)
            message.isBlocking = keys?.scheduler.isBlocked(retry.key) == true
            messages.append(message)
        }
        return Array(messages.sorted { $0.sequence < $1.sequence }.prefix(limit))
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
