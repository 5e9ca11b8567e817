import WiberLog

extension Metric {
    static func counter(_ name: String, _ help: String, _ value: some BinaryInteger) -> Metric {
        Metric(name: name, help: help, kind: .counter, labels: [], value: Double(value))
    }

    static func gauge(_ name: String, _ help: String, _ value: some BinaryInteger) -> Metric {
        Metric(name: name, help: help, kind: .gauge, labels: [], value: Double(value))
    }
}

extension LogStatistics {
    var metrics: [Metric] { fileMetrics + rewriteMetrics }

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

    private var rewriteMetrics: [Metric] {
        [
            .counter(
                "wiber_segment_rewrites_total",
                "Segments rewritten to drop deleted messages or to compress them.",
                rewrites
            ),
            .counter(
                "wiber_segment_rewritten_bytes_total",
                "Bytes of segments that were rewritten.",
                rewrittenBytes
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

extension Counters {
    var storageMetrics: [Metric] { writeMetrics + repairMetrics }

    private var writeMetrics: [Metric] {
        [
            .counter(
                "wiber_log_slow_flushes_total",
                "Write-ahead log flushes that took more than 200 ms.",
                slowFlushes
            ),
            .counter(
                "wiber_appends_emptied_total",
                "Leader appends whose entries were deferred because segment writes are behind.",
                appendsEmptied
            ),
            .counter(
                "wiber_segment_rewrites_given_up_total",
                "Segment rewrites that were abandoned. Each is retried.",
                rewritesGivenUp
            ),
            .counter(
                "wiber_erasures_total",
                "Message ranges erased from this node's disk.",
                erasures
            ),
        ]
    }

    private var repairMetrics: [Metric] {
        [
            .counter(
                "wiber_catch_up_offers_total",
                "Catch-up offers that told a follower to fetch closed segments.",
                catchUpOffers
            ),
            .counter(
                "wiber_catch_up_paced_offers_total",
                "Catch-up offers that were throttled because clients were publishing.",
                catchUpPacedOffers
            ),
            .counter(
                "wiber_catch_ups_total",
                "Catch-ups from closed segments that this node started.",
                catchUps
            ),
            .counter(
                "wiber_catch_up_bytes_total",
                "Bytes that this node fetched during catch-up.",
                catchUpBytes
            ),
            .counter(
                "wiber_scrubbed_bytes_total",
                "Segment bytes verified by the background scrub.",
                scrubbedBytes
            ),
            .counter(
                "wiber_scrub_passes_total",
                "Completed background scrubs of all segments.",
                scrubPasses
            ),
            .counter("wiber_damage_found_total", "Corrupt disk regions found.", damageFound),
            .counter("wiber_repairs_total", "Corrupt disk regions repaired.", repairs),
            .counter(
                "wiber_repairs_failed_total",
                "Corrupt disk regions that could not be repaired from another node in time.",
                repairsFailed
            ),
            .counter(
                "wiber_repairs_served_total",
                "Repair replies that sent entries to another node.",
                repairsServed
            ),
            .counter(
                "wiber_groups_repaired_total",
                "Raft groups that were corrupt at start-up and have been repaired.",
                groupsHealed
            ),
        ]
    }
}
