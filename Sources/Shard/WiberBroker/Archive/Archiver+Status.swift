import WiberBackup
package import WiberBase
import WiberLog
package import WiberPeerProtocol
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTopic

extension Archiver {
    /// The number of full objects by which a restore may run ahead of its uploads.
    private static let restoreLead: UInt64 = 4

    /// Returns whether a restore must wait, so that it cannot fill the disks.
    func holdsRestore(_ slot: GroupSlot) -> Bool {
        guard groups[slot].configuration.isTiered, let settings = shard.configuration.archive else {
            return false
        }
        let backlog = groups.withTopic(slot) { ArchiveBacklog($0) }
        let limit = groups[slot].configuration.localRetention.maxBytes ?? 0
        return backlog.weight > max(limit, Self.restoreLead * UInt64(settings.objectBytes))
    }

    /// Returns the state of a topic's archive, if the topic uses it and has a replica here.
    package func status(_ slot: GroupSlot) -> ArchiveStatus? {
        let group = groups[slot]
        guard group.configuration.isTiered || groups.withTopic(slot, { !$0.archive.isEmpty }),
            group.raft != nil
        else { return nil }
        let (totals, end) = groups.withTopic(slot) { ($0.archive.totals, $0.archiveEnd) }
        var status = ArchiveStatus(objects: totals.objects, bytes: totals.size, end: end)
        status.localBytes = UInt64(log.groups.storedBytes(group.id))
        if group.configuration.isTiered {
            let backlog = groups.withTopic(slot) { ArchiveBacklog($0) }
            (status.backlogMessages, status.backlogBytes) = (backlog.messages, backlog.bytes)
        }
        guard let topic = topics[slot] else { return status }
        status.restorableEnd = topic.manifest.stored.map {
            $0.manifest.ranges.last?.sequences.upperBound ?? $0.manifest.firstSequence
        }
        status.lag = shard.now.since(topic.round?.since ?? shard.now)
        status.failure = topic.failure
        return status
    }

    var metrics: [Metric] {
        let slots = topics.keys.sorted()
        let led = slots.compactMap(status)
        let key = shard.configuration.archive?.key ?? .plain
        let otherKeys = slots.reduce(0) { sum, slot in
            sum
                + groups.withTopic(slot) { $0.archive }.count {
                    $0.messages > 0 && $0.name.key != key
                }
        }
        return [
            .counter(
                "wiber_archive_uploads_total",
                "Objects with messages uploaded.",
                counters.uploads
            ),
            .counter(
                "wiber_archive_uploaded_bytes_total",
                "Bytes of those objects.",
                counters.bytes
            ),
            .counter(
                "wiber_archive_failures_total",
                "Failed uploads and deletions in the archive. Each is retried.",
                counters.failures
            ),
            .counter(
                "wiber_archive_deleted_total",
                "Objects of existing topics deleted from the archive.",
                counters.deleted
            ),
            .gauge(
                "wiber_archive_objects",
                "Objects with messages of the topics that this node leads.",
                led.reduce(0) { $0 + $1.objects }
            ),
            .gauge(
                "wiber_archive_stored_bytes",
                "Size of those objects, in bytes.",
                led.reduce(0) { $0 + Int(clamping: $1.bytes) }
            ),
            .gauge(
                "wiber_archive_objects_with_old_key",
                "Objects that are still to be encrypted with the current key.",
                otherKeys
            ),
            .gauge(
                "wiber_archive_deletions_pending",
                "Topics whose objects may still have an erased or individually deleted message.",
                slots.count { slot in
                    status(slot) != nil
                        && topics[slot]?.manifest.collectedThrough ?? .zero
                            < groups.withTopic(slot) { $0.archive.lastDeletion }
                }
            ),
            .gauge(
                "wiber_archive_backlog_bytes",
                "Bytes of messages that are not in the archive yet, in topics that this node leads.",
                led.reduce(0) { $0 + Int(clamping: $1.backlogBytes) }
            ),
            .gauge(
                "wiber_archive_lag_seconds",
                "Longest time for which a topic's upload has been due.",
                Int(clamping: (led.map(\.lag.nanoseconds).max() ?? 0) / 1_000_000_000)
            ),
            .gauge(
                "wiber_archive_topics_failing",
                "Topics whose last upload failed, or that lack an archive on this node.",
                led.count { $0.failure != nil }
            ),
        ]
    }
}
