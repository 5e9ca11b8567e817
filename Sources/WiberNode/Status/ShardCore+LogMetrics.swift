import WiberLog

/// The figures of the log, for `/metrics`.
extension ShardCore {
    func logMetrics() -> [Metric] {
        writeMetrics() + segmentMetrics() + rewriteMetrics() + eraseMetrics() + catchUpMetrics()
            + repairMetrics()
    }

    private func writeMetrics() -> [Metric] {
        let log = store.statistics
        return [
            metric(
                "wiber_log_flushes_total",
                "Write-ahead log batches flushed, each with one fdatasync.",
                .counter,
                Double(log.jobs)
            ),
            metric(
                "wiber_log_flush_seconds_total",
                "Time spent flushing the write-ahead log, in seconds.",
                .counter,
                Double(counters.flushNanoseconds) / 1e9
            ),
            metric(
                "wiber_log_slow_flushes_total",
                "Write-ahead log flushes that took more than 200 ms.",
                .counter,
                Double(counters.slowFlushes)
            ),
            metric(
                "wiber_appends_emptied_total",
                "Leader appends whose entries were deferred because segment writes are behind.",
                .counter,
                Double(counters.appendsEmptied)
            ),
            metric(
                "wiber_disk_full",
                "1 while publishes are refused because the disk is full, nearly full or hung.",
                .gauge,
                fullDisk == nil ? 0 : 1
            ),
            metric(
                "wiber_disk_free_bytes",
                "Free space on the file system of the data directory, in bytes.",
                .gauge,
                Double(diskSpace?.free ?? 0)
            ),
            metric(
                "wiber_disk_reserve_bytes",
                "Free space below which publishes are refused, in bytes.",
                .gauge,
                Double(diskReserve)
            ),
            metric(
                "wiber_disk_quota_bytes",
                "Maximum size of the data directory, in bytes. 0 means no limit.",
                .gauge,
                Double(configuration.diskQuota ?? 0)
            ),
            metric(
                "wiber_data_bytes",
                "Size of write-ahead log and segment files, including files awaiting deletion.",
                .gauge,
                Double(log.fileBytes)
            ),
            metric(
                "wiber_log_entries_total",
                "WAL entries written.",
                .counter,
                Double(log.entries)
            ),
            metric("wiber_log_bytes_total", "WAL bytes written.", .counter, Double(log.bytes)),
        ]
    }

    private func rewriteMetrics() -> [Metric] {
        let log = store.statistics
        return [
            metric(
                "wiber_segment_rewrites_total",
                "Segments rewritten to drop deleted messages or to compress them.",
                .counter,
                Double(log.rewrites)
            ),
            metric(
                "wiber_segment_rewrites_given_up_total",
                "Segment rewrites that were abandoned. Each is retried.",
                .counter,
                Double(counters.rewritesGivenUp)
            ),
            metric(
                "wiber_segment_rewritten_bytes_total",
                "Bytes of segments that were rewritten.",
                .counter,
                Double(log.rewrittenBytes)
            ),
            metric(
                "wiber_segment_freed_bytes_total",
                "Bytes freed by segment rewrites.",
                .counter,
                Double(log.freedBytes)
            ),
            metric(
                "wiber_segment_compressed_files",
                "Compressed segment files.",
                .gauge,
                Double(log.compressedSegments)
            ),
            metric(
                "wiber_segment_compressed_bytes",
                "Size of compressed segment files on disk, in bytes.",
                .gauge,
                Double(log.compressedBytes)
            ),
            metric(
                "wiber_segment_expanded_bytes",
                "Uncompressed size of compressed segment files, in bytes.",
                .gauge,
                Double(log.expandedBytes)
            ),
        ]
    }

    private func eraseMetrics() -> [Metric] {
        let log = store.statistics
        return [
            metric(
                "wiber_erasures_pending",
                "Message ranges waiting to be erased from this node's disk.",
                .gauge,
                Double(erasuresPending)
            ),
            metric(
                "wiber_erasures_total",
                "Message ranges erased from this node's disk.",
                .counter,
                Double(counters.erasures)
            ),
            metric(
                "wiber_overwritten_bytes_total",
                "Bytes overwritten with zeros to erase messages.",
                .counter,
                Double(log.overwrittenBytes)
            ),
            metric(
                "wiber_overwrite_files_pending",
                "Files waiting to be overwritten with zeros.",
                .gauge,
                Double(log.filesToOverwrite)
            ),
        ]
    }

    private func segmentMetrics() -> [Metric] {
        let log = store.statistics
        return [
            metric(
                "wiber_segment_flushes_total",
                "Flushes of committed entries to segments.",
                .counter,
                Double(log.flushes)
            ),
            metric(
                "wiber_segment_bytes_total",
                "Bytes flushed to segments.",
                .counter,
                Double(log.flushedBytes)
            ),
            metric("wiber_log_syncs_total", "File syncs.", .counter, Double(log.syncs)),
            metric(
                "wiber_log_queue_entries",
                "Entries queued for the next write-ahead log batch.",
                .gauge,
                Double(log.queuedEntries)
            ),
            metric(
                "wiber_log_queue_bytes",
                "Bytes queued for the next write-ahead log batch.",
                .gauge,
                Double(log.queuedBytes)
            ),
            metric(
                "wiber_memtable_bytes",
                "Bytes of entries not yet flushed to a segment.",
                .gauge,
                Double(log.memtableBytes)
            ),
            metric(
                "wiber_retained_bytes",
                "Bytes of entries cached in memory for readers.",
                .gauge,
                Double(log.retainedBytes)
            ),
            metric(
                "wiber_wal_files",
                "Write-ahead log files.",
                .gauge,
                Double(log.walFiles)
            ),
            metric("wiber_segments", "Segment files.", .gauge, Double(log.segments)),
            metric("wiber_log_groups", "Raft groups in the log.", .gauge, Double(log.groups)),
        ]
    }

    private func catchUpMetrics() -> [Metric] {
        [
            metric(
                "wiber_catch_up_offers_total",
                "Catch-up offers that told a follower to fetch closed segments.",
                .counter,
                Double(counters.catchUpOffers)
            ),
            metric(
                "wiber_catch_up_paced_offers_total",
                "Catch-up offers that were throttled because clients were publishing.",
                .counter,
                Double(counters.catchUpPacedOffers)
            ),
            metric(
                "wiber_catch_up_pace_ratio",
                "Throttled catch-up rate, 0.2 to 16, in units of 512 KiB per 20 ms.",
                .gauge,
                Double(catchUpPace.percent) / 100
            ),
            metric(
                "wiber_catch_ups_total",
                "Catch-ups from closed segments that this node started.",
                .counter,
                Double(counters.catchUps)
            ),
            metric(
                "wiber_catch_up_bytes_total",
                "Bytes that this node fetched during catch-up.",
                .counter,
                Double(counters.catchUpBytes)
            ),
            metric(
                "wiber_catch_ups",
                "Topics that are catching up on this node.",
                .gauge,
                Double(pulls.count)
            ),
            metric(
                "wiber_catch_up_bytes_left",
                "Estimated bytes that this node still has to fetch to catch up.",
                .gauge,
                Double(pulls.values.reduce(0) { $0 &+ $1.bytesLeft })
            ),
        ]
    }

    private func repairMetrics() -> [Metric] {
        [
            metric(
                "wiber_scrubbed_bytes_total",
                "Segment bytes verified by the background scrub.",
                .counter,
                Double(counters.scrubbedBytes)
            ),
            metric(
                "wiber_scrub_passes_total",
                "Completed background scrubs of all segments.",
                .counter,
                Double(counters.scrubPasses)
            ),
            metric(
                "wiber_damage_found_total",
                "Corrupt disk regions found.",
                .counter,
                Double(counters.damageFound)
            ),
            metric(
                "wiber_repairs_total",
                "Corrupt disk regions repaired.",
                .counter,
                Double(counters.repairs)
            ),
            metric(
                "wiber_repairs_failed_total",
                "Corrupt disk regions that could not be repaired from another node in time.",
                .counter,
                Double(counters.repairsFailed)
            ),
            metric(
                "wiber_repairs_served_total",
                "Repair replies that sent entries to another node.",
                .counter,
                Double(counters.repairsServed)
            ),
            metric(
                "wiber_groups_repaired_total",
                "Raft groups that were corrupt at start-up and have been repaired.",
                .counter,
                Double(counters.groupsHealed)
            ),
            metric(
                "wiber_groups_impaired",
                "Raft groups that are unavailable because of corruption.",
                .gauge,
                Double(store.impairedGroups.count)
            ),
            metric("wiber_repairs", "Repairs in progress.", .gauge, Double(repairs.count)),
            metric(
                "wiber_repair_reads",
                "Reads in progress to repair other nodes.",
                .gauge,
                Double(repairsServing)
            ),
        ]
    }

    private func metric(
        _ name: String,
        _ help: String,
        _ kind: Metric.Kind,
        _ value: Double
    ) -> Metric {
        Metric(name: name, help: help, kind: kind, labels: [], value: value)
    }
}
