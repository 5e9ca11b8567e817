public import WiberBase

/// The time at which a delivered message is delivered again
/// (docs/design/consumers.md#deadlines-and-reservations).
public struct RetryTimer: Sendable {
    /// The reason why an open message is not delivered now, as the log records it.
    public enum Wait: UInt8, Sendable {
        /// A worker has the message until its ack wait or backoff ends.
        case ack = 0
        /// As ``ack``, and the worker has extended the wait with a progress report.
        case progress = 1
        /// A worker has returned the message, and no worker has it.
        case delay = 2
        /// The leader may have sent the message once more than the log counts, at any time.
        case send = 3
    }

    /// The message's sequence.
    public let sequence: Sequence
    /// The number of deliveries.
    public let deliveries: UInt64
    /// The kind of the timer.
    public let wait: Wait
    /// The deadline in cluster time.
    public let dueAt: Timestamp
    /// The deadline on the leader's monotonic clock; `nil` in the log, or once it has passed.
    public let deadline: Instant?
    /// Whether a leader that takes over after a failure may repeat the delivery early.
    public let isRecent: Bool
}

extension ConsumerProgress {
    /// The timers of all delivered messages that are open, in order.
    public var timers: [RetryTimer] {
        var timers: [RetryTimer] = []
        open.visitAll { if let timer = timer(of: $0) { timers.append(timer) } }
        return timers
    }

    /// Returns the timer of a message, or `nil` unless it is unfinished, delivered and not dead.
    public func timer(of sequence: Sequence) -> RetryTimer? {
        if let retry = retryTable[sequence] { return timer(of: OpenMessage(retry)) }
        return open.position(of: sequence).flatMap { timer(of: open[$0]) }
    }

    func isRecent(_ message: OpenMessage) -> Bool {
        marks.recentFrom > 0 && message.firstDelivery >= marks.recentFrom
            && message.deliveries == 1 && message.wait == .ack
    }

    private func timer(of message: OpenMessage) -> RetryTimer? {
        guard message.deliveries > 0, message.stage != .dead else { return nil }
        return RetryTimer(
            sequence: message.sequence,
            deliveries: UInt64(message.deliveries),
            wait: message.wait,
            dueAt: message.dueAt,
            deadline: message.deadline == .distantFuture ? nil : message.deadline,
            isRecent: isRecent(message)
        )
    }
}

extension Timestamp {
    /// Creates the cluster time of a deadline, given the present on both clocks.
    ///
    /// It is rounded up by at most 67 ms, so that neighbouring deliveries share a run in the log.
    init(deadline: Instant, now: Instant, time: Timestamp) {
        let (sum, isOver) = time.rawValue.addingReportingOverflow(deadline.since(now).nanoseconds)
        self.init(rawValue: isOver ? .max : sum | (1 << 26 - 1))
    }
}
