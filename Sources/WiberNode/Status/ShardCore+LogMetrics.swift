import WiberLog

/// The storage metrics of `/metrics`.
extension ShardCore {
    func logMetrics() -> [Metric] {
        store.statistics.metrics + counters.storageMetrics + diskMetrics + repairMetrics
    }

    private var diskMetrics: [Metric] {
        [
            Metric(
                name: "wiber_log_flush_seconds_total",
                help: "Time spent flushing the write-ahead log, in seconds.",
                kind: .counter,
                labels: [],
                value: Double(counters.flushNanoseconds) / 1e9
            ),
            .gauge(
                "wiber_disk_full",
                "1 while publishes are refused because the disk is full, nearly full or hung.",
                fullDisk == nil ? 0 : 1
            ),
            .gauge(
                "wiber_disk_free_bytes",
                "Free space on the file system of the data directory, in bytes.",
                diskSpace?.free ?? 0
            ),
            .gauge(
                "wiber_disk_reserve_bytes",
                "Free space below which publishes are refused, in bytes.",
                diskReserve
            ),
            .gauge(
                "wiber_disk_quota_bytes",
                "Maximum size of the data directory, in bytes. 0 means no limit.",
                configuration.diskQuota ?? 0
            ),
            .gauge(
                "wiber_erasures_pending",
                "Message ranges waiting to be erased from this node's disk.",
                erasuresPending
            ),
        ]
    }

    private var repairMetrics: [Metric] {
        [
            Metric(
                name: "wiber_catch_up_pace_ratio",
                help: "Throttled catch-up rate, 0.2 to 16, in units of 512 KiB per 20 ms.",
                kind: .gauge,
                labels: [],
                value: Double(catchUpPace.percent) / 100
            ),
            .gauge("wiber_catch_ups", "Topics that are catching up on this node.", pulls.count),
            .gauge(
                "wiber_catch_up_bytes_left",
                "Estimated bytes that this node still has to fetch to catch up.",
                pulls.values.reduce(0) { $0 &+ $1.bytesLeft }
            ),
            .gauge(
                "wiber_groups_impaired",
                "Raft groups that are unavailable because of corruption.",
                store.impairedGroups.count
            ),
            .gauge("wiber_repairs", "Repairs in progress.", repairs.count),
            .gauge(
                "wiber_repair_reads",
                "Reads in progress to repair other nodes.",
                repairsServing
            ),
        ]
    }
}
