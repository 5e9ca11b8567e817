import WiberBase
import WiberLog
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTopic

/// Bounds the disk space that an account's deleted messages keep for deduplication (decision 57).
///
/// A busy queue can pin many times its account's limit. That is refused only once it also exceeds
/// the space that this node has left for the other accounts.
struct PinnedSpace {
    /// The result of one measurement.
    struct Verdict {
        /// The topics that must take no more publishes.
        var blocked: Set<GroupSlot> = []
        /// Whether they must take no dead letters either.
        var isSevere = false
        var expiry = Instant.zero
    }

    private static let validity = Instant.Span.milliseconds(100)
    /// The bytes that a message may take in a segment besides its body.
    private static let messageOverhead: UInt64 = 128

    private let shard: ShardContext
    private let groups: GroupTable
    private let log: LogScheduler
    private let disk: DiskHealth

    init(_ lower: ClusterDependencies) {
        shard = lower.shard
        groups = lower.replicas.groups
        log = lower.storage.log
        disk = lower.storage.disk
    }

    /// Measures the local replicas of an account's topics, unless the last verdict is still valid.
    func verdict(on slots: [GroupSlot], limit: UInt64, after last: Verdict) -> Verdict {
        guard last.expiry <= shard.now else { return last }
        var verdict = Verdict(expiry: shard.now + Self.validity)
        let pinning = slots.map { (slot: $0, bytes: bytes($0)) }.filter { $0.bytes > 0 }
        let (total, free) = (pinning.reduce(UInt64(0)) { $0 &+ $1.bytes }, disk.headroom)
        guard total > max(limit, free), let largest = pinning.max(by: { $0.bytes < $1.bytes })
        else { return verdict }
        verdict.blocked = Set(pinning.map(\.slot))
        // A delayed message that is due passes every limit, so it must be refused earlier.
        for (slot, _) in pinning {
            let name = DelayQueue.name(for: groups[slot].configuration.name)
            guard let queue = groups.slot(named: name.utf8, in: groups[slot].account) else {
                continue
            }
            verdict.blocked.insert(queue)
        }
        verdict.isSevere = total / 3 > free
        if last.blocked.isEmpty {
            let text: StaticString =
                "publishes are refused: the deduplication window keeps too many deleted messages"
            shard.trace(.warning, text, [("topic", groups[largest.slot].qualifiedName)])
        }
        return verdict
    }

    /// Returns a lower bound on the bytes that would be freed if a topic forgot its IDs.
    private func bytes(_ slot: GroupSlot) -> UInt64 {
        // The IDs of a standby or a restore expire only while it goes on importing.
        guard let oldest = groups.withTopic(slot, { $0.ids.oldestIndex }),
            !groups[slot].configuration.isInert
        else { return 0 }
        let kept = UInt64(clamping: log.groups.closedBytes(groups[slot].id, from: oldest))
        let live = groups.withTopic(slot) {
            $0.liveBytes &+ $0.liveMessages &* Self.messageOverhead
        }
        return kept - min(kept, live)
    }
}
