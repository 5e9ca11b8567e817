import WiberShardContext

extension RaftDriver {
    var metrics: [Metric] {
        [
            .counter(
                "wiber_messages_applied_total",
                "Messages committed and applied on this node.",
                counters.messagesApplied
            ),
            .counter("wiber_chunks_applied_total", "Log entries applied.", counters.chunksApplied),
            .counter(
                "wiber_chunks_appended_total",
                "Log entries appended.",
                counters.chunksAppended
            ),
            .counter(
                "wiber_raft_elections_total",
                "Elections won by this node.",
                counters.elections
            ),
            .gauge(
                "wiber_raft_campaigns_waiting",
                "Topics without a leader whose campaign waits for its turn on this node.",
                pacer.waitingCount
            ),
            .gauge(
                "wiber_raft_messages_deferred",
                "Raft messages of idle topics that wait for a later turn of the event loop.",
                deferred.count
            ),
            .counter("wiber_raft_role_changes_total", "Raft role changes.", counters.roleChanges),
            .counter(
                "wiber_raft_truncations_total",
                "Log truncations that replaced uncommitted entries.",
                counters.truncations
            ),
            .counter("wiber_raft_appends_sent_total", "Raft appends sent.", counters.appendsSent),
            .counter(
                "wiber_appends_emptied_total",
                "Leader appends whose entries were deferred because segment writes are behind.",
                counters.appendsEmptied
            ),
        ]
            + commitLatency.histogram.metrics(
                name: "wiber_commit_latency_seconds",
                help: "Time from the append of a log entry to its commit, on the leader."
            )
    }
}
