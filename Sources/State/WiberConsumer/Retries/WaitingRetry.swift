public import WiberBase

/// A message whose attempt has failed, and that waits for the next one without being open.
public struct WaitingRetry: Sendable {
    /// The message's sequence.
    public let sequence: Sequence
    /// The cluster time from which the message may be delivered again.
    public internal(set) var dueAt: Timestamp
    /// The ``MessageKey/hash``; 0 without a key.
    let keyHash: Int
    /// From the lowest bit: the priority (2 bits), ``isListed``, ``isLate``, and the ``error``.
    private var packed: UInt64
    /// The number of deliveries.
    public let deliveries: UInt32
    /// From the lowest bit: the end of a job's delivery (2 bits), whether it has releases, and their
    /// number.
    ///
    /// Without releases, ``firstSent`` takes their place, so that an entry has 40 bytes.
    private var history: UInt32

    /// Creates the entry that a run of the kind `retrying` describes.
    init(_ run: ProgressRun) {
        sequence = run.first
        dueAt = run.dueAt
        keyHash = run.keyHash
        packed = run.error.rawValue << 4 | UInt64(run.priority.rawValue)
        if run.wasLate { packed |= 8 }
        deliveries = run.deliveries
        let releases = min(run.terms.releases, .max >> 3)
        history = releases << 3 | (releases > 0 ? 4 : 0) | UInt32(run.terms.end.rawValue & 3)
    }

    /// Creates the entry for an open message that has failed.
    init(at position: Int, in open: borrowing OpenMessages, _ key: MessageKey?, dueAt: Timestamp) {
        var run = ProgressRun(open[position], in: open)
        run.dueAt = dueAt
        run.keyHash = key?.hash ?? 0
        run.priority = key?.priority ?? .normal
        run.wasLate = open[position].isLate
        self.init(run)
        let tick = open[position].firstSent.number
        if history & 4 == 0, tick <= .max >> 3 { history |= tick << 3 }
    }

    /// The time of the first delivery, if this leader has made it.
    var firstSent: CoarseInstant { CoarseInstant(number: history & 4 == 0 ? history >> 3 : 0) }

    /// The terms of a job, without the lease that has ended.
    var terms: JobTerms {
        var terms = JobTerms()
        terms.releases = history & 4 == 0 ? 0 : history >> 3
        terms.end = DeliveryEnd(rawValue: UInt8(history & 3)) ?? .unanswered
        return terms
    }

    var key: MessageKey {
        MessageKey(
            hash: keyHash == 0 ? nil : keyHash,
            priority: MessagePriority(rawValue: UInt8(packed & 3)) ?? .normal
        )
    }

    var error: ErrorID {
        get { ErrorID(rawValue: packed >> 4) }
        set { packed = newValue.rawValue << 4 | packed & 15 }
    }

    /// Whether the message arrived too late for event-time order.
    var isLate: Bool { packed & 8 != 0 }

    /// Whether this leader has found the message due, and has queued it for a turn.
    var isListed: Bool {
        get { packed & 4 != 0 }
        set { packed = newValue ? packed | 4 : packed & ~4 }
    }
}

extension ProgressRun {
    init(_ retry: WaitingRetry, in table: borrowing RetryTable) {
        self.init(.retrying, first: retry.sequence, end: retry.sequence.next)
        firstDeliveredAt = table.firstDeliveries[retry.sequence]
        attemptsMax = table.attemptLimits[retry.sequence]
        deliveries = retry.deliveries
        dueAt = retry.dueAt
        keyHash = retry.keyHash
        priority = retry.key.priority
        error = retry.error
        wasLate = retry.isLate
        terms = retry.terms
    }
}

extension OpenMessage {
    /// Creates a message that a worker has returned, without a running timer.
    init(_ retry: WaitingRetry) {
        self.init(sequence: retry.sequence)
        deliveries = retry.deliveries
        dueAt = retry.dueAt
        firstSent = retry.firstSent
        terms = retry.terms
        wait = .delay
        if retry.isLate { mark = .late }
    }
}

extension ConsumerProgress {
    /// The number of messages that wait for a retry, and are not open.
    public var retryingCount: Int { retryTable.count }
    /// The number of delivered messages that are open or wait for a retry.
    public var unackedCount: Int { open.deliveredCount + retryTable.count }
    /// The approximate memory for waiting retries and errors, and their size in the log, in bytes.
    public var retryBytes: Int {
        retryTable.memoryBytes + errors.memoryBytes
    }

    /// Returns a message's entry, if it waits for a retry and is not open.
    public func retry(of sequence: Sequence) -> WaitingRetry? { retryTable[sequence] }

    /// Returns up to `limit` waiting retries from `start` on, in order.
    public func retries(from start: Sequence, limit: Int) -> [WaitingRetry] {
        var found: [WaitingRetry] = []
        retryTable.visit(from: start) { retry in
            guard found.count < limit else { return false }
            found.append(retry)
            return true
        }
        return found
    }

    /// Returns the error of an unfinished message's last failed attempt, if it has one.
    public func lastError(of sequence: Sequence) -> LastError? {
        if let text = open.cause(ofDeath: sequence)?.text, !text.isEmpty {
            return LastError(text: text)
        }
        return errors[retryTable[sequence]?.error ?? open.error(of: sequence)]
    }
}
