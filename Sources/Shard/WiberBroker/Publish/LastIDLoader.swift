import WiberBase
import WiberLog
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTopic

/// Finds the ID of a topic's last message, which a new leader does not know.
final class LastIDLoader {
    private let shard: ShardContext
    private let log: LogScheduler
    private let diskReads: DiskReads
    private let groups: GroupTable
    private let topics: TopicWriter
    private let commits: CommitQueue

    /// The groups whose last message is being read from disk.
    private var reading: Set<GroupID> = []

    init(_ lower: BrokerDependencies, _ commits: CommitQueue) {
        shard = lower.shard
        log = lower.storage.log
        diskReads = lower.storage.diskReads
        groups = lower.replicas.groups
        topics = lower.topics
        self.commits = commits
    }

    /// Drops the condition on the last ID if a digest proves it, or else loads that ID.
    ///
    /// Only the digest is left once the space of a deleted message is freed
    /// (docs/design/deduplication.md#stored-digests).
    func prepare(_ conditions: inout PublishConditions, _ slot: GroupSlot) {
        let group = groups[slot]
        if let expected = conditions.lastID, let last = group.lastMessage,
            groups.withSettings(slot, { $0.dedupKey == .id }),
            last.sequence.next == groups.withTopic(slot, { $0.admittedNextSequence }),
            last.digest == expected.withUnsafeBytes(shard.digester)
        {
            conditions.lastID = nil
        } else if !groups.withTopic(slot, { $0.knowsLastID }) {
            load(slot)
        }
    }

    /// Loads the ID of the last message, unless it is known or loading.
    private func load(_ slot: GroupSlot) {
        commits.finishChunk(slot)
        guard !groups[slot].topic.knowsLastID, !reading.contains(groups[slot].id) else { return }
        let id = groups[slot].id
        let last = groups[slot].topic.tail.nextSequence.previous
        switch log.groups.index(id, of: last) {
        case .memory(let index):
            noteLastID(log.groups.chunk(id, at: index).map { [$0] } ?? [], slot)
        case .segment(let plan): readLastID(plan, slot)
        case .belowStart where groups[slot].topic.isLive(last):
            switch groups.locate(of: last, slot) {
            case .chunk(let chunk): noteLastID([chunk], slot)
            case .plan(let plan): readLastID(plan, slot)
            case .gap, .end: break  // Its relocation is not applied yet.
            }
        case .belowStart where !groups[slot].isTermCommitted:
            break  // The announcement with its digest may not be applied yet.
        case .belowStart, .beyondEnd: topics[slot].findLastID(in: nil)
        }
    }

    private func readLastID(_ plan: ReadPlan, _ slot: GroupSlot) {
        let id = groups[slot].id
        reading.insert(id)
        diskReads.read(plan) { [unowned self] chunks in finishLastIDRead(id, chunks ?? []) }
    }

    /// Handles the end of the disk read.
    ///
    /// `chunks` is empty if the read failed.
    private func finishLastIDRead(_ group: GroupID, _ chunks: [Chunk]) {
        reading.remove(group)
        guard let slot = groups.slotOfGroup[group] else { return }
        noteLastID(chunks, slot)
    }

    private func noteLastID(_ chunks: [Chunk], _ slot: GroupSlot) {
        let next = groups[slot].topic.tail.nextSequence
        guard let chunk = chunks.first(where: { $0.header.nextSequence == next }) else { return }
        // A restored topic may end with a gap, which is a chunk without messages.
        topics[slot].findLastID(in: chunk.header.count > 0 ? chunk : nil)
    }

    /// Abandons the search for a retired replica.
    func didRetire(_ slot: GroupSlot) { reading.remove(groups[slot].id) }
}
