import WiberConsumer

/// The history of one delivery of a job: its course in the log, its arrivals and its answers.
///
/// All times are true times in nanoseconds.
final class DeliveryRecord {
    /// A request that sets the end of the lease, and takes effect before its reply arrives.
    final class Request {
        /// `nil` for a pull.
        let answer: JobAnswer?
        let sentAt: UInt64
        /// The arrival of the reply, or of a pull's job.
        var repliedAt: UInt64?
        var outcome: AnswerOutcome?
        /// Whether the outcome may be that of a copy, which a node sends when it loses its leader.
        var mayBeRepeated = false

        init(_ answer: JobAnswer?, sentAt: UInt64) {
            self.answer = answer
            self.sentAt = sentAt
        }

        var mayHaveEffect: Bool { outcome != .stale || mayBeRepeated }

        var setsLease: Bool {
            if case .extend = answer { true } else { answer == nil }
        }
    }

    unowned let job: JobRecord
    let sequence: UInt64
    let count: UInt64
    let attempt: UInt64
    let reservedAt: UInt64
    /// The time from which the delivery must not be sent.
    let jobDeadline: UInt64?
    /// Known from the first arrival on, or from the log if the pull has a long lease.
    var pull: JobPull?
    private(set) var requests: [Request] = []

    /// The length of the first lease according to the log.
    var loggedLease = PlannedQueue.ackWait
    /// The time at which the log first counted the delivery as sent.
    var countedAt: UInt64?
    /// The end of the lease in the log, and the time of its last change.
    var deadline = (value: UInt64(0), changedAt: UInt64(0))
    /// Whether the log has ever shown the lease as ended.
    var hasEnded = false
    /// The time since which the log shows the lease as ended.
    var endedAt: UInt64?
    var isReleased = false
    var isTerminated = false
    /// The time at which the next delivery was reserved.
    var followedAt: UInt64?

    init(of job: JobRecord, count: UInt64, at now: UInt64) {
        self.job = job
        self.count = count
        sequence = job.sequence
        attempt = job.phase.attempts
        reservedAt = now
        jobDeadline = job.deadline
    }

    var hasArrived: Bool { requests.contains { $0.answer == nil } }
    /// Whether the log has this delivery as the running one of its job.
    var isRunning: Bool { job.delivery === self && job.phase.isRunning }

    /// Whether a node may hand the job back, because no copy of its pull has reached a subscriber.
    var mayBeReturned: Bool { !hasArrived }

    func add(_ answer: JobAnswer?, sentAt: UInt64) -> Request {
        let request = Request(answer, sentAt: sentAt)
        requests.append(request)
        return request
    }

    /// Returns whether such an answer was sent, and was not reported as stale.
    func mayHaveApplied(_ event: JobMachine.Event) -> Bool {
        requests.contains { $0.mayHaveEffect && $0.answer?.event == event }
    }

    // MARK: Bounds

    /// The lengths that the lease may have had.
    private var lengths: [UInt64] {
        [pull?.lease ?? loggedLease]
            + requests.compactMap {
                if $0.mayHaveEffect, case .extend(let length, _) = $0.answer { length } else { nil }
            }
    }

    private var policyDelays: ClosedRange<UInt64> { PlannedQueue.delays(afterAttempt: attempt) }

    /// Returns the earliest time at which the lease may end, or at which its job may be due again.
    func earliestEnd(withDelay: Bool) -> UInt64 {
        guard !isReleased || !mayBeReturned else { return 0 }
        let policy = withDelay ? policyDelays.lowerBound : 0
        let first = pull?.lease ?? loggedLease
        guard hasArrived else { return reservedAt + first + policy }
        // A success, or a lease of 0, is also confirmed if the lease has already ended.
        let confirmed = requests.filter {
            $0.outcome == .applied && ![.done, .terminate, .endLease].contains($0.answer?.event)
        }
        let ends = requests.filter(\.mayHaveEffect).compactMap { request -> UInt64? in
            let start = max(request.sentAt, reservedAt)
            // A confirmed request replaces each lease that was confirmed before it was sent.
            let isReplaced = confirmed.contains {
                $0 !== request && $0.sentAt >= request.repliedAt ?? .max
            }
            switch request.answer {
            case nil: return isReplaced ? nil : start + first + policy
            case .extend(let length, _):
                return isReplaced ? nil : start + (length ?? lengths.min() ?? 0) + policy
            case .failed(let delay, _): return start + (withDelay ? delay ?? policy : 0)
            case .release(let delay, _, _): return start + (withDelay ? delay : 0)
            case .terminate: return withDelay ? nil : start
            case .done: return nil
            }
        }
        return ends.min() ?? 0
    }

    /// The latest time at which the lease may end; `nil` while the delivery is only reserved.
    var latestEnd: UInt64? {
        guard let countedAt else { return nil }
        let first = pull?.lease ?? loggedLease
        // A request without a reply may have taken effect whenever the log has changed.
        let start = pull?.isRepeated == false ? countedAt : max(countedAt, deadline.changedAt)
        return requests.filter { $0.mayHaveEffect && $0.setsLease }.reduce(start + first) {
            var length = first
            if case .extend(let chosen, _) = $1.answer { length = chosen ?? lengths.max() ?? 0 }
            return max($0, ($1.repliedAt ?? max($1.sentAt, deadline.changedAt)) + length)
        }
    }

    /// The longest delay that may follow the lease.
    var delayMax: UInt64 {
        requests.filter(\.mayHaveEffect).reduce(policyDelays.upperBound) {
            switch $1.answer {
            case .failed(let delay, _): max($0, delay ?? 0)
            case .release(let delay, _, _): max($0, delay)
            case .done, .terminate, .extend, nil: $0
            }
        }
    }
}
