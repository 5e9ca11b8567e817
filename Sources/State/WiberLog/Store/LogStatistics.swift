/// Counters and gauges of the log, for `/metrics`.
public struct LogStatistics: Equatable, Sendable {
    /// Completed log jobs, each of which syncs the write-ahead log at most once.
    public var jobs: UInt64 = 0
    /// Entries made durable.
    public var entries: UInt64 = 0
    /// Bytes of entries made durable.
    public var bytes: UInt64 = 0
    /// Completed flushes of entries to segments.
    public var flushes: UInt64 = 0
    /// Bytes of entries written to segments.
    public var flushedBytes: UInt64 = 0
    /// Flushes that synced all modified segment files.
    public var syncs: UInt64 = 0
    /// Snapshots installed from other replicas.
    public var installs: UInt64 = 0
    /// Completed segment compactions.
    public var compactions: UInt64 = 0
    /// Bytes of the segment files that compaction produced.
    public var compactedBytes: UInt64 = 0
    /// Bytes of disk space that compaction freed.
    public var freedBytes: UInt64 = 0
    /// Bytes that were overwritten with zeros.
    public var overwrittenBytes: UInt64 = 0
    /// Segment and write-ahead log files that wait to be overwritten with zeros.
    public var filesToOverwrite = 0
    /// Replicas that were removed.
    public var removals: UInt64 = 0
    /// Entries that wait for a log job.
    public var queuedEntries = 0
    /// Bytes of entries that wait for a log job.
    public var queuedBytes = 0
    /// Bytes of entries in memory that are not in a segment yet.
    public var memtableBytes = 0
    /// Bytes of entries that are cached in memory although a segment has them.
    public var retainedBytes = 0
    /// Write-ahead log files, including free ones.
    public var walFiles = 0
    /// Write-ahead log files that are full and still needed.
    public var walFilesFull = 0
    /// Segment files, both closed and active.
    public var segments = 0
    /// Registered groups, including removed ones.
    public var groups = 0
    /// Bytes of the write-ahead log's files.
    public var walBytes = 0
    /// Bytes of the write-ahead log files that are free for reuse.
    public var walFreeBytes = 0
    /// Bytes of the segment files, including those that await deletion.
    public var segmentBytes = 0
    /// Segment files that are compressed.
    public var compressedSegments = 0
    /// Bytes of the compressed segment files.
    public var compressedBytes = 0
    /// Bytes that the compressed segment files would take uncompressed.
    public var expandedBytes = 0
    /// Bytes of the write-ahead log and segment files together.
    public var fileBytes: Int { walBytes + segmentBytes }

    /// Creates statistics with all values zero.
    public init() {}
}
