import WiberLog
import WiberShardContext

extension LogStatistics {
    var metrics: [Metric] { fileMetrics + compactionMetrics }

    private var fileMetrics: [Metric] {
        [
            .counter(
                "wiber_log_flushes_total",
                "Write-ahead log batches flushed, each with one fdatasync.",
                jobs
            ),
            .gauge(
                "wiber_data_bytes",
                "Size of write-ahead log and segment files, including files awaiting deletion.",
                fileBytes
            ),
            .counter("wiber_log_entries_total", "WAL entries written.", entries),
            .counter("wiber_log_bytes_total", "WAL bytes written.", bytes),
            .counter(
                "wiber_segment_flushes_total",
                "Flushes of committed entries to segments.",
                flushes
            ),
            .counter("wiber_segment_bytes_total", "Bytes flushed to segments.", flushedBytes),
            .counter("wiber_log_syncs_total", "File syncs.", syncs),
            .gauge(
                "wiber_log_queue_entries",
                "Entries queued for the next write-ahead log batch.",
                queuedEntries
            ),
            .gauge(
                "wiber_log_queue_bytes",
                "Bytes queued for the next write-ahead log batch.",
                queuedBytes
            ),
            .gauge(
                "wiber_memtable_bytes",
                "Bytes of entries not yet flushed to a segment.",
                memtableBytes
            ),
            .gauge(
                "wiber_retained_bytes",
                "Bytes of entries cached in memory for readers.",
                retainedBytes
            ),
            .gauge("wiber_wal_files", "Write-ahead log files.", walFiles),
            .gauge("wiber_segments", "Segment files.", segments),
            .gauge("wiber_log_groups", "Raft groups in the log.", groups),
        ]
    }

    private var compactionMetrics: [Metric] {
        [
            .counter(
                "wiber_segment_rewrites_total",
                "Segments rewritten to drop deleted messages or to compress them.",
                compactions
            ),
            .counter(
                "wiber_segment_rewritten_bytes_total",
                "Bytes of segments that were rewritten.",
                compactedBytes
            ),
            .counter(
                "wiber_segment_freed_bytes_total",
                "Bytes freed by segment rewrites.",
                freedBytes
            ),
            .gauge(
                "wiber_segment_compressed_files",
                "Compressed segment files.",
                compressedSegments
            ),
            .gauge(
                "wiber_segment_compressed_bytes",
                "Size of compressed segment files on disk, in bytes.",
                compressedBytes
            ),
            .gauge(
                "wiber_segment_expanded_bytes",
                "Uncompressed size of compressed segment files, in bytes.",
                expandedBytes
            ),
            .counter(
                "wiber_overwritten_bytes_total",
                "Bytes overwritten with zeros to erase messages.",
                overwrittenBytes
            ),
            .gauge(
                "wiber_overwrite_files_pending",
                "Files waiting to be overwritten with zeros.",
                filesToOverwrite
            ),
        ]
    }
}
