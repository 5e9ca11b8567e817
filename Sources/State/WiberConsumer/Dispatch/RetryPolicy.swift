import WiberBase

/// The settings that decide when, and how often, a consumer delivers a message again.
struct RetryPolicy {
    /// Whether users rely on one worker at a time or on a limit, so that no delivery may precede
    /// its record.
    let logsFirst: Bool
    let hasDeadLetters: Bool
    let isOfQueue: Bool
    let tracksFailures: Bool
    /// Whether a failed message gives up its place, which would break an order by `max_ack_pending`.
    ///
    /// A job of a FIFO queue keeps its place too, so that it stays in its ``KeyBatches``.
    let usesRetryTable: Bool
    let delays: RetryDelays?
    /// The ack wait of each delivery in nanoseconds, of which the last one repeats.
    private let waits: [UInt64]
    private let backoffSteps: Int
    private let deliveriesMax: UInt64

    init(_ settings: ConsumerConfiguration, isOfQueue: Bool = false, isFIFO: Bool = false) {
        self.isOfQueue = isOfQueue
        delays = settings.retryDelays
        tracksFailures = settings.tracksFailures
        usesRetryTable =
            settings.tracksFailures && (settings.ackPendingMax != 1 || settings.keySource != nil)
            && !isFIFO
        logsFirst =
            settings.ackPolicy != .none
            && (settings.scheduling.hasLimits || settings.ackPendingMax == 1
                || settings.retryDelays != nil)
        hasDeadLetters = settings.deadLetterTopic != nil
        backoffSteps = settings.backoff.count
        waits = (1...UInt64(max(1, backoffSteps))).map { settings.ackWait(afterDelivery: $0) }
        deliveriesMax = settings.deliveriesMax
    }

    init(_ settings: ConsumerConfiguration, _ host: any DispatchHost) {
        self.init(settings, isOfQueue: host.isJobQueue, isFIFO: host.isFIFOQueue)
    }

    /// Returns the ack wait of the delivery with this count, in nanoseconds; 0 means no limit.
    func ackWait(afterDelivery count: UInt64) -> UInt64 {
        waits[min(max(1, Int(clamping: count)), waits.count) - 1]
    }

    /// Returns the ack wait of a message's latest delivery, or the lease that its worker has chosen.
    func ackWait(of open: OpenMessage) -> UInt64 {
        if Mutant.chosenLeaseIgnored.isOn {
            return ackWait(afterDelivery: UInt64(open.attempts))
        }
        return open.terms.lease ?? ackWait(afterDelivery: UInt64(open.attempts))
    }

    /// Returns the time since a lease has started, in nanoseconds.
    func elapsed(of open: OpenMessage, at now: Instant) -> UInt64 {
        let span = ackWait(of: open)
        return span - min(span, open.deadline.since(now).nanoseconds)
    }

    /// Draws the delay after a failed attempt, in nanoseconds; 0 without `wiber.retry`.
    func delay(afterAttempt attempt: UInt32, _ host: any DispatchHost) -> UInt64 {
        if Mutant.retryIgnoresDelay.isOn { return 0 }
        guard let bounds = delays?.bounds(afterAttempt: attempt) else { return 0 }
        return bounds.lowerBound + host.random() % (bounds.upperBound - bounds.lowerBound + 1)
    }

    func hasSameWaits(as other: RetryPolicy) -> Bool { waits == other.waits }

    /// Returns whether a message has reached its own limit of attempts, or else the consumer's.
    func isLastDelivery(_ open: OpenMessage, in progress: borrowing ConsumerProgress) -> Bool {
        let own = UInt64(progress.attemptLimit(of: open.sequence))
        let limit: UInt64 = own > 0 ? own : deliveriesMax
        return limit > 0 && open.attempts >= limit
    }

    /// Returns whether a job without a further attempt stays due until a pull would get it.
    ///
    /// Its worker can succeed meanwhile, which is too late once the job is in a dead-letter queue.
    func diesAtNextPull(_ open: OpenMessage, in progress: borrowing ConsumerProgress) -> Bool {
        guard open.terms.diesLate, open.terms.end == .timeout else { return false }
        return isLastDelivery(open, in: progress)
    }

    /// Returns how soon the next delivery of an open message must be in the log.
    ///
    /// A redelivery after a plain ack wait is logged only when its count doubles, unless a setting
    /// depends on the count.
    func urgency(ofDeliveryAfter open: OpenMessage) -> LogUrgency {
        let count = UInt64(open.deliveries) + 1
        guard count > 1, !logsFirst else { return .soon }
        if Mutant.everyRedeliveryLogged.isOn { return .now }
        if deliveriesMax > 0 || count <= backoffSteps { return .now }
        if count.nonzeroBitCount == 1 { return .now }
        return backoffSteps > 0 || open.wait != .ack ? .soon : .whenever
    }
}
