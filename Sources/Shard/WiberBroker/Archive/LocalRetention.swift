import WiberBase
import WiberCluster
import WiberLog
import WiberRaft
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTopic
import WiberTransport

/// Decides which segments of a tiered topic leave this replica's disk
/// (docs/design/backups.md#the-archive).
struct LocalRetention {
    private let log: LogScheduler
    private let disk: DiskHealth
    private let peers: PeerTable
    private let groups: GroupTable
    private let clocks: TopicClocks
    private let quotas: AccountQuotas

    init(_ lower: BrokerDependencies) {
        log = lower.storage.log
        disk = lower.storage.disk
        peers = lower.transport.peers
        groups = lower.replicas.groups
        clocks = lower.replicas.clocks
        quotas = lower.cluster.quotas
    }

    /// Returns the segments beyond the local limits, or all closed ones if space is short.
    ///
    /// A full account counts as short of space, because nothing else frees the outdated records of
    /// a tiered topic's consumers, and those records are never refused.
    func surplus(_ slot: GroupSlot) -> SurplusSegments? {
        let group = groups[slot]
        guard group.configuration.isTiered, !groups.withTopic(slot, { $0.limitsWait }) else {
            return nil
        }
        let limits = group.configuration.localRetention
        let lacksSpace =
            disk.lacksSpace || quotas.space(slot)?.isFull == true
            || peers.isAnyShortOfSpace && group.members.contains(where: peers.lacksSpace)
        let now = clocks.expiryTime(slot).rawValue
        return log.groups.surplus(
            group.id,
            maxBytes: lacksSpace ? 0 : Int(clamping: limits.maxBytes ?? .max),
            before: Timestamp(now - min(now, limits.maxAge ?? .max))
        )
    }

    /// Returns whether the archive lets a surplus segment go that ends at `index` or later.
    func canRelease(from index: LogIndex, _ slot: GroupSlot) -> Bool {
        guard groups[slot].configuration.isTiered, let (end, keptFrom) = bounds(slot),
            let oldest = log.groups.closedSegment(groups[slot].id, holding: index)
                ?? log.groups.closedSegment(groups[slot].id, after: index)
        else { return false }
        return oldest.nextSequence <= end && oldest.indices.upperBound < keptFrom
    }

    /// Deletes the surplus segments before `limit` whose messages are in the archive.
    ///
    /// The archive has no digests, so those in the deduplication window keep their segments.
    func release(before limit: LogIndex, _ slot: GroupSlot) {
        guard let (end, keptFrom) = bounds(slot) else { return }
        let first = groups.withTopic(slot) { $0.ids.oldestSequence } ?? end
        log.segments.trim(groups[slot].id, below: min(end, first), index: min(limit, keptFrom))
    }

    /// Returns the sequence and the index before which a segment must end to be released.
    private func bounds(_ slot: GroupSlot) -> (end: Sequence, keptFrom: LogIndex)? {
        guard let surplus = surplus(slot) else { return nil }
        let (table, end) = groups.withTopic(slot) { ($0.archive, $0.archiveEnd) }
        guard !table.isEmpty, table.lastIndex <= groups[slot].raft?.durableIndex ?? .zero else {
            return nil
        }
        if Mutant.archiveEntriesTrimmed.isOn { return (end, surplus.lastIndex.next) }
        return (end, min(table.keptFrom, surplus.lastIndex.next))
    }
}
