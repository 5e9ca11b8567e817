import WiberBase

/// Moves failed messages into the ``RetryTable`` on the leader, and finds those that are due.
///
/// A failed message first stays open, with a timer. It keeps that form for as long as its key is
/// unknown or memory is short, so nothing depends on the move.
struct RetrySchedule {
    /// The number of messages that one run moves, checks or lists.
    private static let stepsMax = 8_192
    /// The entries that a table may have although the node has no memory to spare.
    private static let entriesMin = 256

    /// The open messages that wait for a delay, and some that no longer do.
    private var failed = SequenceBitmap()
    /// The due messages of a consumer without a scheduler, and some that no longer are.
    private var due = RingBuffer<Sequence>()
    /// The sequence from which inherited entries may belong to deleted messages.
    private var uncheckedFrom: Sequence?
    /// The position of an unfinished search for due entries.
    private var searchFrom: Sequence?
    private var nextSearch = Instant.zero
    /// Whether failed messages stay open, because `consumer_memory` is short.
    private(set) var lacksMemory = false
    /// The time at which `run` is next due.
    private(set) var deadline = Instant.distantFuture

    var memoryBytes: Int { failed.memoryBytes + due.count * 8 }

    /// Notes that an open message waits for a delay.
    mutating func add(failed sequence: Sequence) { failed.insert(sequence) }

    /// Starts to look for the messages that were deleted before the last leader could log that.
    mutating func inherit() { uncheckedFrom = .zero }

    mutating func run(
        _ tracker: inout ProgressTracker,
        _ keys: ReadAhead?,
        _ host: any DispatchHost
    ) {
        deadline = .distantFuture
        lacksMemory = false
        if !due.isEmpty, keys != nil || tracker.progress.retryTable.listedCount == 0 {
            due = RingBuffer()
        }
        guard !failed.isEmpty || !tracker.progress.retryTable.isEmpty else { return }
        moveFailed(&tracker, keys, host)
        dropDeleted(&tracker, host)
        keys?.noteEnded(&tracker, now: host.now)
        if uncheckedFrom == nil { listDue(&tracker, keys, host) } else { deadline = host.now }
    }

    /// Returns the next due message of a consumer without a scheduler.
    mutating func popDue(in table: RetryTable) -> WaitingRetry? {
        while let sequence = due.popFirst() {
            if let retry = table[sequence], retry.isListed { return retry }
        }
        return nil
    }

    private mutating func moveFailed(
        _ tracker: inout ProgressTracker,
        _ keys: ReadAhead?,
        _ host: any DispatchHost
    ) {
        for _ in 0..<Self.stepsMax {
            guard let sequence = failed.first else { return }
            if let position = tracker.progress.open.position(of: sequence),
                case let open = tracker.progress.open[position], open.isTimed, open.wait == .delay
            {
                let key = keys?.scheduler.key(ofInFlight: sequence)
                // A new leader may still be reading the key.
                guard keys == nil || key != nil else { return }
                guard
                    host.hasSpareMemory
                        || host.hasMemory && tracker.progress.retryingCount < Self.entriesMin
                else {
                    lacksMemory = true
                    deadline = host.now + .seconds(1)
                    return
                }
                tracker.moveToTable(at: position, key, dueAt: host.clusterTime(of: open.deadline))
            }
            failed.remove(from: sequence, to: sequence.next)
        }
        deadline = host.now
    }

    private mutating func dropDeleted(_ tracker: inout ProgressTracker, _ host: any DispatchHost) {
        guard let start = uncheckedFrom else { return }
        let retries = tracker.progress.retries(from: start, limit: Self.stepsMax)
        let outcome: Outcome = host.deletions.explainsGaps ? .deleted : .unknown
        var kept = Sequence.zero
        for retry in retries where retry.sequence > kept {
            kept = host.firstKept(from: retry.sequence)
            if kept > retry.sequence {
                _ = tracker.forget(from: retry.sequence, to: kept, as: outcome)
            }
        }
        uncheckedFrom = retries.count < Self.stepsMax ? nil : retries.last?.sequence.next
    }

    private mutating func listDue(
        _ tracker: inout ProgressTracker,
        _ keys: ReadAhead?,
        _ host: any DispatchHost
    ) {
        let now = host.now
        if searchFrom != nil
            || nextSearch <= now && tracker.progress.retryTable.earliest <= host.time
        {
            // A search visits every page, so it may take only a small share of the time.
            let pages = UInt64(tracker.progress.retryingCount / RetryTable.pageLength)
            var pause = Instant.Span(nanoseconds: 10_000 * pages)
            func take(_ retry: WaitingRetry) -> Bool {
                guard let keys else {
                    due.append(retry.sequence)
                    return true
                }
                if keys.add(due: retry, host) { return true }
                pause = .seconds(1)
                return false
            }
            let start = searchFrom ?? .zero
            let listed = tracker.progress.retryTable.listedCount
            searchFrom = tracker.withRetryTable {
                $0.list(dueBy: host.time, from: start, most: Self.stepsMax, take: take)
            }
            nextSearch = max(nextSearch, now + pause)
            if tracker.progress.retryTable.listedCount > listed,
                tracker.progress.retryingCount >= SharedRetries.countMin
            {
                tracker.raise(to: .soon)  // Only a log entry shares the changed pages again.
            }
        }
        let next = max(nextSearch, host.instant(of: tracker.progress.retryTable.earliest))
        deadline = min(deadline, searchFrom == nil ? next : now)
    }
}

extension DispatchHost {
    /// Converts a deadline to cluster time.
    func clusterTime(of deadline: Instant) -> Timestamp {
        let (sum, isOver) = time.rawValue.addingReportingOverflow(deadline.since(now).nanoseconds)
        return Timestamp(isOver ? .max : sum)
    }

    /// Converts a cluster time to a deadline, which is the present if that time has passed.
    func instant(of dueAt: Timestamp) -> Instant {
        guard dueAt.rawValue < .max else { return .distantFuture }
        return dueAt > time ? now.adding(limit: dueAt.rawValue - time.rawValue) : now
    }
}
