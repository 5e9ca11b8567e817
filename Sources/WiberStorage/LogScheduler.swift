package import WiberBase
package import WiberLog
package import WiberShard

/// Owns the node's ``LogStore``, and hands its jobs to the host's disk threads.
package final class LogScheduler {
    private let shard: ShardContext

    /// Reads from disk where blocking is fine: at the start.
    package let readBlocking: (ReadPlan) throws(LogError) -> [Chunk]
    package var store: LogStore
    /// The time at which the next seal or durable mark is due, as of the end of the last turn.
    package private(set) var sealAt = Instant.distantFuture
    package private(set) var hasLogJob = false
    package private(set) var hasFlushJob = false
    /// When the log thread got its job, or was done with the last one.
    package private(set) var logJobSince = Instant.zero
    /// The time to write and sync one batch of the write-ahead log.
    package private(set) var syncLatency = LatencyHistogram()
    private var counters = Counters()

    private struct Counters {
        var flushNanoseconds: UInt64 = 0
        var slowFlushes: UInt64 = 0
    }

    init(
        _ lower: StorageDependencies,
        store: LogStore,
        reader: @escaping (ReadPlan) throws(LogError) -> [Chunk]
    ) {
        shard = lower.shard
        self.store = store
        readBlocking = reader
    }

    /// When a log that rests says where it ends, so that nothing before that can pass for a torn
    /// tail (docs/invariants.md, "Torn writes"); once after the last write.
    private var sealDeadline: Instant {
        !hasLogJob && withStore { $0.needsSeal }
            ? logJobSince + shard.limits.sealAfter : .distantFuture
    }

    package var isLogJobOverdue: Bool {
        hasLogJob && shard.now.since(logJobSince) > shard.limits.diskStall
    }

    /// The scrubber gives way to a log whose disk does not keep up.
    package var isBusy: Bool {
        store.isOverBudget || hasLogJob && shard.now.since(logJobSince) > shard.limits.sealAfter
    }

    /// What to run in the place of a flush that met a full disk, each time before it is tried again: it
    /// removes first what can go by now.
    package func renew(_ job: FlushJob) -> FlushJob { store.renew(job) }

    /// Asks the logs something where they are: a call on a property would copy all of them first.
    package func withStore<Answer>(_ ask: (inout LogStore) -> Answer) -> Answer { ask(&store) }

    package func submitJobs() {
        if !hasLogJob, let job = store.nextJob() {
            hasLogJob = true
            logJobSince = shard.now
            shard.emit(.runLog(job))
        }
        if !hasFlushJob, let job = store.nextFlush() {
            hasFlushJob = true
            shard.emit(.runFlush(job))
        }
        if let job = store.durableMark.nextJob(at: shard.now) { shard.emit(.runMark(job)) }
    }

    /// Records a finished batch of the write-ahead log, and returns everything that is durable now.
    package func complete(_ job: LogJob) -> [LogCompletion] {
        hasLogJob = false
        let took = shard.now.since(logJobSince)
        logJobSince = shard.now
        counters.flushNanoseconds &+= took.nanoseconds
        syncLatency.record(took)
        if took > shard.limits.diskStall { shard.diskPace.noteFinished(after: took, at: shard.now) }
        if took > shard.limits.slowFlush {
            counters.slowFlushes += 1
            let milliseconds = took.nanoseconds / 1_000_000
            shard.trace(.warning, "slow log flush", [("ms", "\(milliseconds)")])
        }
        return store.complete(job)
    }

    /// Records a finished flush to segments.
    package func complete(_ job: FlushJob) {
        hasFlushJob = false
        store.complete(job)
    }

    /// Seals the write-ahead log if it has been idle for `sealAfter`.
    package func sealIfDue() {
        if sealAt <= shard.now, sealDeadline <= shard.now { store.seal() }
    }

    /// Recomputes ``sealAt`` at the end of a turn.
    package func updateSealDeadline() {
        sealAt = min(sealDeadline, withStore { $0.durableMark.deadline })
    }

    /// Flushes to segments if memory is over budget.
    ///
    /// After a start, one WAL file may hold more than the budget and then never fill up.
    package func flushIfOverBudget() {
        if store.isOverBudget, !hasFlushJob { store.flushAll() }
    }

    var metrics: [Metric] {
        [
            .counter(
                "wiber_log_slow_flushes_total",
                "Write-ahead log flushes that took more than 200 ms.",
                counters.slowFlushes
            ),
            Metric(
                name: "wiber_log_flush_seconds_total",
                help: "Time spent flushing the write-ahead log, in seconds.",
                kind: .counter,
                labels: [],
                value: Double(counters.flushNanoseconds) / 1e9
            ),
        ] + store.statistics.metrics
            + syncLatency.metrics(
                name: "wiber_fsync_latency_seconds",
                help: "Time to write and sync one batch of the write-ahead log."
            )
    }
}
