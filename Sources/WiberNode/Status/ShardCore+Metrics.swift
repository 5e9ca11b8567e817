import WiberBase
import WiberLog
import WiberMeta
import WiberRaft
import WiberSubject
import WiberTopic

/// The figures of `/metrics`: every queue has one.
extension ShardCore {
    /// All figures of this shard, in a fixed order.
    public func metrics() -> [Metric] {
        counters.clientMetrics(connections: sessions.count) + clientMemory.metrics
            + natsMetrics() + publishMetrics() + removalMetrics() + clusterMetrics()
            + levelMetrics() + timeStatus.metrics + clock.metrics
            + backupMetrics() + archiveMetrics() + queueMetrics()
            + topicMetrics() + healthMetrics() + counters.latencies.metrics
            + logMetrics()
    }

    private func counter(_ name: String, _ help: String, _ value: UInt64) -> Metric {
        Metric(name: name, help: help, kind: .counter, labels: [], value: Double(value))
    }

    private func gauge(
        _ name: String,
        _ help: String,
        _ value: Int,
        _ labels: [(String, String)] = []
    ) -> Metric {
        Metric(name: name, help: help, kind: .gauge, labels: labels, value: Double(value))
    }

    private func natsMetrics() -> [Metric] {
        [
            gauge("wiber_nats_connections", "Open NATS client connections.", nats.clients.count),
            gauge(
                "wiber_nats_subscriptions",
                "NATS subscriptions, including those registered by other nodes.",
                nats.listenerCount
            ),
            counter(
                "wiber_nats_messages_received_total",
                "Messages received from NATS clients.",
                counters.natsMessagesIn
            ),
            counter(
                "wiber_nats_bytes_received_total",
                "Message bytes received from NATS clients.",
                counters.natsBytesIn
            ),
            counter(
                "wiber_nats_messages_sent_total",
                "Messages sent to NATS clients.",
                counters.natsMessagesOut
            ),
            counter(
                "wiber_nats_bytes_sent_total",
                "Message bytes sent to NATS clients.",
                counters.natsBytesOut
            ),
            counter(
                "wiber_nats_messages_routed_total",
                "Core NATS messages routed to other nodes.",
                counters.natsRouted
            ),
            counter(
                "wiber_nats_messages_unrouted_total",
                "Core NATS messages dropped because the destination node was unreachable or frozen.",
                counters.natsRoutedLost
            ),
            counter(
                "wiber_nats_match_hits_total",
                "Subject match cache hits.",
                nats.table.cacheHits
            ),
            counter(
                "wiber_nats_match_misses_total",
                "Subject match cache misses.",
                nats.table.cacheMisses
            ),
        ]
    }

    private func publishMetrics() -> [Metric] {
        [
            counter(
                "wiber_publishes_total",
                "Publishes received by this node.",
                counters.publishes
            ),
            counter(
                "wiber_dedup_hits_total",
                "Publishes recognized as duplicates.",
                counters.duplicates
            ),
            counter(
                "wiber_forwarded_total",
                "Publishes forwarded to the topic leader.",
                counters.forwarded
            ),
            counter(
                "wiber_refused_without_leader_total",
                "Publishes refused because their topic had no leader.",
                counters.refusedWithoutLeader
            ),
            counter(
                "wiber_refused_disk_full_total",
                "Publishes refused because this node's disk was full.",
                counters.refusedDiskFull
            ),
            counter(
                "wiber_unknown_outcomes_total",
                "Publishes whose outcome was reported to the client as unknown.",
                counters.unknownOutcomes
            ),
            counter(
                "wiber_messages_applied_total",
                "Messages committed and applied on this node.",
                counters.messagesApplied
            ),
            counter("wiber_chunks_applied_total", "Log entries applied.", counters.chunksApplied),
            counter(
                "wiber_chunks_appended_total",
                "Log entries appended.",
                counters.chunksAppended
            ),
            counter("wiber_delivered_total", "Text protocol MSG lines sent.", counters.delivered),
            counter("wiber_histories_total", "HISTORY requests.", counters.histories),
            counter(
                "wiber_message_reads_total",
                "Single-message lookups.",
                counters.messageReads
            ),
            gauge(
                "wiber_message_reads_open",
                "Single-message lookups in progress.",
                messageReads.count
            ),
            counter("wiber_trims_total", "Retention trims proposed by this node.", counters.trims),
            counter(
                "wiber_snapshots_sent_total",
                "Snapshots sent to followers that were behind the start of the log.",
                counters.snapshotsSent
            ),
            counter(
                "wiber_snapshots_installed_total",
                "Snapshots installed from a leader.",
                counters.snapshotsInstalled
            ),
        ]
    }

    private func backupMetrics() -> [Metric] {
        [
            counter("wiber_backups_total", "Backups started on this node.", counters.backups),
            gauge("wiber_backups_open", "Backups in progress.", backups.count),
            counter(
                "wiber_restored_blocks_total",
                "Backup blocks restored into topics led by this node.",
                counters.importedBlocks
            ),
        ]
    }

    /// What leaves topics from the middle, and what knows of it.
    private func removalMetrics() -> [Metric] {
        [
            gauge(
                "wiber_removals_waiting",
                "Message deletions inside topics that are not yet written to the log.",
                groups.reduce(0) { $0 + $1.topic.removalQueueCount }
            ),
            gauge(
                "wiber_removals_bytes",
                "Memory used to track deleted messages, in bytes.",
                groups.reduce(0) { $0 + $1.topic.removalByteCount }
            ),
            gauge(
                "wiber_subjects_bytes",
                "Memory used by subject indexes, in bytes.",
                subjectBudget.used
            ),
            gauge(
                "wiber_subjects_bytes_limit",
                "Maximum memory for subject indexes, in bytes.",
                subjectBudget.limit
            ),
            counter(
                "wiber_messages_expired_total",
                "Messages whose TTL this node expired as leader.",
                counters.messagesExpired
            ),
            gauge(
                "wiber_ttl_messages",
                "Messages with a TTL tracked by this node.",
                groups.reduce(0) { $0 + $1.topic.deadlineCount }
            ),
            gauge(
                "wiber_ttl_bytes",
                "Memory used by the TTL table, in bytes.",
                deadlineBudget.used
            ),
            gauge(
                "wiber_ttl_bytes_limit",
                "Maximum size of the TTL table, in bytes.",
                deadlineBudget.limit
            ),
        ]
    }

    private func clusterMetrics() -> [Metric] {
        [
            counter(
                "wiber_admin_commands_total",
                "Admin commands received by this node.",
                counters.adminCommands
            ),
            gauge(
                "wiber_admin_commands_under_way",
                "Admin commands in progress.",
                adminTasks.count
            ),
            counter("wiber_topics_deleted_total", "Topics deleted.", counters.topicsDeleted),
            counter(
                "wiber_purges_total",
                "Purges of topics led by this node.",
                counters.purges
            ),
            counter(
                "wiber_publishes_refused_total",
                "Publishes that this node rejected as leader for their content or conditions.",
                counters.refusedPublishes
            ),
            counter(
                "wiber_replicas_removed_total",
                "Replicas removed from this node.",
                store.counters.removals
            ),
            gauge(
                "wiber_replicas_leaving",
                "Replicas being removed from this node, until their files are deleted.",
                departures.count
            ),
            counter(
                "wiber_raft_elections_total",
                "Elections won by this node.",
                counters.elections
            ),
            counter("wiber_raft_role_changes_total", "Raft role changes.", counters.roleChanges),
            counter(
                "wiber_raft_truncations_total",
                "Log truncations that replaced uncommitted entries.",
                counters.truncations
            ),
            counter("wiber_raft_appends_sent_total", "Raft appends sent.", counters.appendsSent),
            counter("wiber_peer_frames_sent_total", "Frames sent to peers.", counters.framesSent),
            counter(
                "wiber_peer_bytes_sent_total",
                "Bytes sent to other nodes.",
                counters.peerBytesSent
            ),
            counter(
                "wiber_peer_bad_frames_total",
                "Invalid peer frames dropped.",
                counters.badFrames
            ),
            counter(
                "wiber_peer_beats_received_total",
                "Heartbeats received.",
                counters.beatsReceived
            ),
            counter(
                "wiber_peer_lanes_opened_total",
                "Peer connections opened.",
                counters.lanesOpened
            ),
        ]
    }

    private func queueMetrics() -> [Metric] {
        let waiting = sessions.values.reduce(0) { $0 + $1.replies.requestCount }
        let inboxes = sessions.values.reduce(0) { $0 + $1.inbox.count }
        let outbox = groups.reduce(0) { $0 + $1.outboxBytes }
        let waiters = groups.reduce(0) { $0 + $1.waiters.count }
        let pendingReads = groups.reduce(0) { $0 + $1.reads.count }
        return [
            gauge("wiber_replies_waiting", "Requests waiting for a reply.", waiting),
            gauge("wiber_inbox_bytes", "Client bytes received but not yet parsed.", inboxes),
            gauge("wiber_outbox_bytes", "Bytes of publishes waiting for a leader.", outbox),
            gauge("wiber_commit_waiters", "Replies waiting for a commit.", waiters),
            gauge(
                "wiber_forwards_outstanding",
                "Forwarded batches waiting for the leader's reply.",
                forwards.count
            ),
            gauge(
                "wiber_read_index_waiting",
                "Reads waiting for the leader's confirmation.",
                pendingReads
            ),
            gauge("wiber_disk_reads_outstanding", "Disk reads in progress.", reads.count),
            gauge(
                "wiber_relays",
                "Requests and subscriptions proxied to another node.",
                relays.count
            ),
            gauge("wiber_topics_pending", "Topics being created.", pendingTopics.count),
            gauge(
                "wiber_topic_lookups",
                "Pending requests for topics unknown to this node.",
                lookups.count
            ),
            gauge(
                "wiber_topics_wanted",
                "Topics queued for creation by the meta leader.",
                wantedTopics.count
            ),
            gauge(
                "wiber_topics_misplaced",
                "Topics that violate their placement rules and are not yet being moved.",
                meta.misplacedCount
            ),
            counter(
                "wiber_refused_quota_total",
                "Publishes that this node rejected as leader because of a topic quota.",
                counters.refusedQuota
            ),
        ]
    }

    private func topicMetrics() -> [Metric] {
        var metrics: [Metric] = []
        for group in groups where group.raft != nil {
            // No topic can have this name.
            let name = group.id == .meta ? "$meta" : group.configuration.name
            let labels = [("topic", name)]
            let term = Int(clamping: group.raft?.currentTerm.rawValue ?? 0)
            metrics.append(
                gauge("wiber_raft_term", "Current Raft term of the group.", term, labels)
            )
            metrics.append(
                gauge(
                    "wiber_raft_is_leader",
                    "1 if this node leads the group, otherwise 0.",
                    group.isLeader ? 1 : 0,
                    labels
                )
            )
            metrics.append(
                gauge(
                    "wiber_raft_commit_index",
                    "Index of the last committed entry.",
                    Int(clamping: group.applied.rawValue),
                    labels
                )
            )
            guard group.id != .meta else { continue }
            metrics.append(
                gauge(
                    "wiber_stream_messages",
                    "Messages in the topic.",
                    Int(clamping: group.topic.liveMessages),
                    labels
                )
            )
            metrics.append(
                gauge(
                    "wiber_stream_bytes",
                    "Bytes of messages in the topic.",
                    Int(clamping: group.topic.liveBytes),
                    labels
                )
            )
            metrics.append(
                gauge(
                    "wiber_topic_subscribers",
                    "Connections on this node that are subscribed to the topic.",
                    group.subscribers.count,
                    labels
                )
            )
        }
        return metrics.sorted { $0.name < $1.name }
    }
}
