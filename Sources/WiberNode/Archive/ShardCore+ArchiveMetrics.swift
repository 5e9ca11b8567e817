import WiberBase

extension ShardCore {
    func archiveMetrics() -> [Metric] {
        let counts: [(String, String, UInt64)] = [
            ("exports_total", "Objects written to the archive.", counters.archiveExports),
            ("bytes_total", "Message bytes sent to the archive.", counters.archiveBytes),
            (
                "failures_total", "Failed archive exports. Each is retried.",
                counters.archiveFailures
            ),
            ("void_total", "Archive exports abandoned and restarted.", counters.archiveVoid),
            ("reads_total", "Archive reads.", counters.archiveReads),
            ("read_failures_total", "Failed archive reads.", counters.archiveReadFailures),
        ]
        let gauges: [(String, String, Int)] = [
            ("exports_pending", "Archive objects being written.", archiving.export == nil ? 0 : 1),
            (
                "topics_waiting", "Topics whose retention is waiting for the archive.",
                archiving.dueSince.count
            ),
            (
                "topics_without",
                "Topics led by this node that need an archive when none is configured.",
                archiving.withoutArchive.count
            ),
            ("reads_pending", "Archive reads in progress.", archiving.readsUnderWay),
        ]
        return counts.map { name, help, value in
            Metric(
                name: "wiber_archive_" + name,
                help: help,
                kind: .counter,
                labels: [],
                value: Double(value)
            )
        }
            + gauges.map { name, help, value in
                Metric(
                    name: "wiber_archive_" + name,
                    help: help,
                    kind: .gauge,
                    labels: [],
                    value: Double(value)
                )
            }
    }
}
