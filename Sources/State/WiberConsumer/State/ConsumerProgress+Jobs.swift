public import WiberBase

/// A consumer's progress with one stored message (docs/design/jobs.md#job-requests).
public struct JobProgress: Equatable, Sendable {
    /// The stage of the message.
    public enum Phase: Sendable {
        /// No attempt has started.
        case waiting
        /// A worker has the message, or a delivery is reserved.
        case running
        /// As ``running``, and no further attempt follows.
        case canceling
        /// The message waits for another attempt.
        case retrying
        /// The message waits for its copy in the dead-letter topic.
        case dead
        /// The consumer is done with the message, whose removal is not committed yet.
        case finished
    }

    /// The stage of the message.
    public var phase = Phase.waiting
    /// The number of deliveries, without a reserved one and those that were handed back.
    public var attempts: UInt64 = 0
    /// The number of deliveries that were handed back.
    public var releases: UInt64 = 0
    /// The end of the lease or of the delay; zero if there is none.
    public var dueAt = Timestamp.zero
    /// Whether the job's last pull has asked for ``PullRequest/diesLate``.
    public var diesLate = false
}

/// The number of a consumer's open messages in each ``JobProgress/Phase``.
public struct OpenJobCounts: Equatable, Sendable {
    /// The jobs of which no attempt has started.
    public private(set) var waiting = 0
    /// The running jobs, also if they were canceled.
    public private(set) var running = 0
    /// The jobs that wait for another attempt.
    public private(set) var retrying = 0
    /// The part of ``retrying`` that is due.
    public private(set) var due = 0
    /// The dead jobs.
    public private(set) var dead = 0

    mutating func add(_ job: OpenMessage, _ step: Int) {
        switch job.phase {
        case .waiting: waiting += step
        case .running, .canceling: running += step
        case .retrying:
            retrying += step
            if job.stage == .due { due += step }
        case .dead: dead += step
        case .finished: break
        }
    }
}

extension OpenMessage {
    var phase: JobProgress.Phase {
        if stage == .dead { return .dead }
        if mark == .canceling { return .canceling }
        if wait == .send { return .running }
        if deliveries == 0 { return .waiting }
        return wait == .delay || stage == .due ? .retrying : .running
    }
}

/// The messages of a consumer without filters, seen as jobs.
extension ConsumerProgress {
    /// Describes a message that the topic stores.
    public func job(_ sequence: Sequence) -> JobProgress {
        guard sequence < marks.cursor, !waiting.contains(sequence) else { return JobProgress() }
        guard let job = unfinished(sequence) else { return JobProgress(phase: .finished) }
        return JobProgress(
            phase: job.phase,
            attempts: UInt64(job.attempts),
            releases: UInt64(job.terms.releases),
            dueAt: job.dueAt,
            diesLate: job.terms.diesLate
        )
    }

    /// Returns the count and the chosen lease of a job's last delivery, which may be only reserved.
    public func lastDelivery(
        of sequence: Sequence
    ) -> (count: UInt64, lease: UInt64?, isReserved: Bool) {
        guard var job = unfinished(sequence) else { return (0, nil, false) }
        if job.wait == .send { job.countDelivery() }
        return (UInt64(job.deliveries), job.terms.lease, job.wait == .send)
    }

    /// Returns a message that is open or waits for a retry.
    func unfinished(_ sequence: Sequence) -> OpenMessage? {
        if let position = open.position(of: sequence) { return open[position] }
        return retryTable[sequence].map { OpenMessage($0) }
    }

    /// Returns the own limit of a job that is open or waits for a retry; 0 if it has none.
    func attemptLimit(of sequence: Sequence) -> UInt16 {
        max(open.attemptLimits[sequence], retryTable.attemptLimits[sequence])
    }

    /// Returns the first messages from `start` up to the cursor that are in one of `phases`.
    public func jobs(in phases: [JobProgress.Phase], from start: Sequence, limit: Int) -> [Sequence]
    {
        var found: [Sequence] = []
        var next = open.position(from: start)
        while let position = next, found.count < limit {
            if phases.contains(open[position].phase) { found.append(open[position].sequence) }
            next = open.position(after: position)
        }
        if phases.contains(.retrying) {
            found += retries(from: start, limit: limit).map(\.sequence)
        }
        var from = start
        for _ in 0..<(phases.contains(.waiting) ? limit : 0) {
            guard let sequence = waiting.first(from: from) else { break }
            found.append(sequence)
            from = sequence.next
        }
        return Array(found.sorted().prefix(limit))
    }

    /// Counts the open messages before `end`, and visits only those from `end` on.
    public func openCounts(before end: Sequence) -> OpenJobCounts {
        var counts = open.phases
        open.visitAll(from: end) { counts.add($0, -1) }
        return counts
    }

    /// The number of dead jobs that have not moved to their dead forms yet, and have not expired.
    public var failedDeadCount: Int { open.deadCount { !$0.isExpiry } }

    /// The number of waiting retries that the leader has found due.
    public var dueWaitingRetryCount: Int { retryTable.listedCount }

    /// Whether any message was canceled while it ran, and has not ended yet.
    var hasCanceling: Bool { open.first(from: .zero) { $0.mark == .canceling } != nil }
}
