public import WiberBase

/// The Raft logs and hard states of all groups of a shard, stored in one data directory.
///
/// The store makes no system calls after ``open(_:options:identity:)``
/// (docs/design/code.md#pure-core). It returns pending writes as a ``LogJob`` or a ``FlushJob``.
/// The caller runs the job and passes it back to `complete(_:)`. At most one job of each kind is in
/// flight.
///
/// All groups share one write-ahead log (WAL). Committed entries later move to the segment files of
/// their group. The owner of the store hands each of its parts to the components that need it.
public final class LogStore {
    /// Answers questions about the logs.
    public let logs: GroupLogs
    /// Appends entries, and records terms and votes.
    public let writer: LogWriter
    /// Flushes, trims and removes logs.
    public let segments: SegmentWriter
    /// Repairs, compacts and erases segments.
    public let maintenance: SegmentMaintenance

    init(superblock: Superblock, options: LogOptions, wal: WriteAheadLog) {
        logs = GroupLogs(options: options)
        writer = LogWriter(logs, superblock: superblock, wal: wal)
        segments = SegmentWriter(writer)
        maintenance = SegmentMaintenance(segments)
    }

    /// Takes the pending writes as one job, or returns `nil` if it has none or a job is in flight.
    public func nextJob() -> LogJob? {
        guard writer.jobInFlight == nil,
            writer.hasWork || !segments.written.isEmpty || !logs.removed.ended.isEmpty
        else { return nil }
        // A snapshot or a removal replaces a log once its last flush is done.
        let installed = segments.takeWritten()
        let completions = segments.completions(ofInstalls: installed) + segments.takeEnded()
        return writer.nextJob(installed: installed, completions: completions)
    }

    /// Records that a job has succeeded, and returns the writes that are now durable.
    public func complete(_ job: LogJob) -> [LogCompletion] {
        writer.complete(job)
        segments.installed(job.installed)
        segments.remove(job.removals)
        return job.completions
    }

    /// Takes the pending background work, unless there is none or a flush is in flight.
    ///
    /// The job also writes the subject summary of the closed segment that `summarizing` reads.
    public func nextFlush(summarizing: ReadPlan? = nil) -> FlushJob? {
        segments.nextFlush(summarizing: summarizing)
    }

    /// Records that a flush has succeeded.
    public func complete(_ job: FlushJob) { segments.complete(job) }

    /// The groups of which a flush has closed a segment.
    public func groupsWithNewSegments(after job: FlushJob) -> [GroupID] {
        job.parts.filter { !$0.closed.isEmpty }.map { logs.groups[$0.slot].id }
    }

    /// Prepares the retry of a flush that failed on a full disk and is not running.
    ///
    /// The retry first deletes the files that have become obsolete. It skips the writes of groups
    /// that are being removed, and leaves the creation of a WAL file to a later flush.
    public func renew(_ job: FlushJob) -> FlushJob { segments.renew(job) }

    /// The current counters and gauges, computed in O(segments) time.
    public var statistics: LogStatistics {
        var now = logs.counters
        now.queuedEntries = writer.queue.count
        now.queuedBytes = writer.queue.byteCount
        now.memtableBytes = logs.unflushedBytes
        now.retainedBytes = logs.retainedBytes
        now.walFiles = writer.wal.fileCount
        now.walFilesFull = writer.wal.full.count
        now.filesToOverwrite = segments.overwrites.count { $0.file == nil } + writer.wal.stale.count
        now.segments = logs.groups.reduce(0) { $0 + $1.closed.count + ($1.active == nil ? 0 : 1) }
        now.groups = logs.groups.count
        now.measure(self)
        return now
    }
}
