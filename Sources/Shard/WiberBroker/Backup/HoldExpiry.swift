import WiberBase
import WiberCluster
import WiberMeta
import WiberReplica
import WiberShardContext

/// Ends the holds of backups that have stopped renewing them, as the meta leader
/// (docs/design/jobs.md#dead-letter-queues).
///
/// The end is logged, so a backup that returns learns that it cannot be trusted.
struct HoldExpiry {
    private static let timeout = Instant.Span.seconds(60)

    /// The last renewal of each hold that this leader has seen.
    private var seen: [BackupHolds.Hold: (count: UInt64?, at: Instant)] = [:]

    mutating func sweep(_ shard: ShardContext, _ groups: GroupTable, _ cluster: Cluster) {
        let holds = cluster.meta.state.notes.backupHolds
        let old = seen
        seen = [:]
        guard groups.meta.isLeader else { return }
        for hold in holds.all {
            let count = holds.renewalCount(of: hold)
            var last = old[hold].flatMap { $0.count == count ? $0.at : nil } ?? shard.now
            if shard.now.since(last) > Self.timeout {
                cluster.commands.begin(shard.commandToken { _ in }, .note(.hold(hold, .end)))
                last = shard.now
            }
            seen[hold] = (count, last)
        }
    }
}
