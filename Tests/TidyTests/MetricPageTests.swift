import TestPages
import Testing

/// Generates the tables of `metrics.md` from the names and the help texts in the sources.
@Suite("Tidy: the page of metrics")
struct MetricPageTests {
    /// The starts of the names in each part of the page, without `wiber_`.
    ///
    /// If several starts match a name, the longest one decides.
    private static let parts: [String: String] = [
        "health": "finding peer_up replica_lag replicas_diverged topics",
        "budgets": "budget_",
        "latency": """
        commit_latency fsync_latency publish_latency longest_turn slow_turns event_loop
        """,
        "topics": """
        raft_commit_index raft_is_leader raft_term stream_ topic_refused topic_subscribers
        """,
        "queues": "queue_ job schedule_ timers_",
        "consumers": "consumer dead_letter direct_get jetstream_",
        "copies": "copied copy_ copies_ standby_ remote_ republished",
        "clients": """
        authentication_ permission_ bad_requests client inbox_ peer_subscription large_
        account_refusals account_throttled unverified_ max_connections reading_ replies_ requests_
        slow_consumers stale_
        """,
        "accounts": "account_",
        "nats": "nats_",
        "imports": "imported_ service_",
        "leaves": "leaf_",
        "mqtt": "mqtt_",
        "app": "app_ sqs_",
        "publishing": """
        captured_ chunks_ commit_waiters dedup_ forward messages_applied outbox_ publishes_
        refused_ unknown_
        """,
        "reading": "delivered disk_reads histories message_reads read_index relays topic_lookups",
        "indexes": "index_",
        "retention": """
        erasures_ delete_markers messages_expired overwrit purges relocated removals_ trims ttl_
        """,
        "cluster": """
        admin_ feature_ peer_ heartbeat_ raft_ replicas_ topics_deleted topics_misplaced
        topics_pending topics_wanted meta_ stored_user user_
        """,
        "time": "clock_ reorder_",
        "catch-up": "catch_up snapshots_",
        "disk": "data_ disk_",
        "log": "appends_ log_ memtable_ retained_ segment wal_",
        "repair": "damage_ groups_ removal_ repair scrub",
        "archive": "archive_ backups_ restored_",
        "certificates": "tls_",
        "process": "process_ log_lines thread_",
    ]

    @Test func `the page of metrics is current`() throws {
        var rows: [String: [[String]]] = [:]
        for (name, help) in try helpTexts().sorted(by: { $0.key < $1.key }) {
            let part = try #require(partName(of: name), "Add the start of \(name) to a part.")
            rows[part, default: []].append(["`\(name)`", help])
        }
        let tables = rows.mapValues { Markdown.table(["Metric", "Description"], $0) }
        try GeneratedFile(reference: "metrics.md").check(parts: tables)
    }

    private func partName(of metric: String) -> String? {
        let name = metric.hasPrefix("wiber_") ? String(metric.dropFirst(6)) : metric
        var best: String?
        var length = 0
        for (part, starts) in Self.parts {
            for start in starts.split(whereSeparator: \.isWhitespace)
            where start.count > length && name.starts(with: start) {
                (best, length) = (part, start.count)
            }
        }
        return best
    }

    /// Returns the help text of each metric, by its name.
    private func helpTexts() throws -> [String: String] {
        // `SwiftCode` needs the quotes of a line in pairs, so a single one is `\x22`.
        let name = #/"((?:wiber|process)_[a-z_]*[a-z])"/#
        let helpAfter = #/"((?:wiber|process)_[a-z_]+)",\s*(?:help:\s*)?"([^\x22\\]+)"\s*[,)]/#
        let helpBefore = #/let help = "([^\x22\\]+)"[^\x22]*"(wiber_[a-z_]+)", help/#
        var names: Set<String> = []
        var texts: [String: String] = [:]
        for file in try Project.swiftFiles(under: "Sources")
        where file.mentions("Metric(", "[Metric]", ".counter(", ".gauge(") {
            for match in file.text.matches(of: name) { names.insert(String(match.output.1)) }
            for match in file.text.matches(of: helpAfter) {
                texts[String(match.output.1)] = String(match.output.2)
            }
            for match in file.text.matches(of: helpBefore) {
                texts[String(match.output.2)] = String(match.output.1)
            }
        }
        let unexplained = names.subtracting(texts.keys).sorted()
        #expect(unexplained.isEmpty, "Give each metric one literal as its help, after its name.")
        return texts
    }
}
