import WiberBase
import WiberBroker
import WiberConsumer
import WiberReplica
import WiberShardContext
import WiberTopic

/// Follows the messages that a topic stores and deletes, from the time that its leader takes over.
struct TopicFlow {
    /// The messages that the topic has stored.
    private(set) var storedCount: UInt64 = 0
    /// The recent arrivals, which the consumers without filters share.
    private(set) var inflow = Inflow()
    private(set) var deletions = DeletionHistory()
    private(set) var firstSequence: Sequence
    private var nextSequence: Sequence
    private var liveCount: UInt64

    init(_ groups: GroupTable, _ slot: GroupSlot) {
        (firstSequence, nextSequence, liveCount) = groups.withTopic(slot) {
            ($0.firstSequence, $0.appliedNextSequence, $0.liveMessages)
        }
        let settings = groups[slot].configuration
        deletions.explainsGaps =
            settings.stream.retentionPolicy == .limits && !settings.isMirror
            && settings.stream.queue == nil
    }

    /// Takes an applied chunk, and returns the number of messages that it deletes.
    mutating func apply(
        _ chunk: Chunk,
        _ slot: GroupSlot,
        _ context: DeliveryContext
    ) -> UInt64 {
        let header = chunk.header
        let groups = context.lower.replicas.groups
        let hasRemnants = header.removalCount > 0 && groups[slot].configuration.stream.queue != nil
        let remnants = hasRemnants ? chunk.remnantCount : 0
        let forms: UInt64 = Self.keptFormCount(in: chunk, hasRemnants: remnants > 0)
        let count = UInt64(header.count) - remnants - forms
        deletions.skippedCount &+= remnants + forms
        let goneCount = liveCount &+ count &+ forms &- header.liveMessages
        if goneCount > 0, !context.lower.broker.purger.hasPurges(slot),
            let end = Self.expiredEnd(of: chunk, goneCount: goneCount, groups[slot].configuration)
        {
            deletions.lastExpiry = context.shard.clock.estimate
            deletions.expiredEnd = max(deletions.expiredEnd, end)
        }
        if header.nextSequence > nextSequence, groups[slot].configuration.isMirror {
            let (start, end) = (nextSequence, header.nextSequence)
            let added = groups.withTopic(slot) { $0.liveCount(from: start, to: end) }
            deletions.skippedCount &+= end.rawValue &- start.rawValue &- added
        }
        let passed =
            header.firstSequence.rawValue - min(firstSequence, header.firstSequence).rawValue
        inflow.add(arrived: count, deleted: passed, at: context.shard.now)
        storedCount &+= count
        (firstSequence, nextSequence) = (header.firstSequence, header.nextSequence)
        liveCount = header.liveMessages
        return goneCount
    }

    /// Counts the forms of jobs, without those that a later message of the same chunk replaces.
    private static func keptFormCount(in chunk: Chunk, hasRemnants: Bool) -> UInt64 {
        guard chunk.header.kind == .messages, chunk.header.hasForms else { return 0 }
        let base: Sequence = chunk.header.baseSequence
        let removed: [Removal] =
            hasRemnants ? chunk.removals.filter { $0.end > base }.sorted { $0.end < $1.end } : []
        var count: UInt64 = 0
        chunk.forEachForm { sequence, _, _, _ in
            let index: Int = removed.partitionPoint { $0.end <= sequence }
            if index == removed.count || removed[index].first > sequence { count += 1 }
        }
        return count
    }

    /// Returns the sequence after the messages that expire in a chunk, or `nil` if none does.
    ///
    /// The limits on age, size and count move the first sequence. All other deletions are listed.
    private static func expiredEnd(
        of chunk: Chunk,
        goneCount: UInt64,
        _ settings: TopicConfiguration
    ) -> Sequence? {
        let (header, removals) = (chunk.header, chunk.removals)
        if settings.allowsTimeToLive, settings.retention.maxPerSubject == nil,
            !settings.allowsRollup
        {
            return max(header.firstSequence, removals.lazy.map(\.end).max() ?? .zero)
        }
        // A rollup of all subjects also moves the first sequence, into its own chunk.
        let isRollup =
            settings.allowsRollup && header.count > 0 && header.firstSequence >= header.baseSequence
        let listed = removals.reduce(0) { $0 + UInt64($1.count) }
        return goneCount > listed && !isRollup ? header.firstSequence : nil
    }
}
