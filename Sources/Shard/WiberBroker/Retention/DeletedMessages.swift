import WiberBase
import WiberLog
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTopic

/// Logs the erasure of a topic's deleted messages, as its leader
/// (docs/design/segments.md#erasing-copies).
final class DeletedMessages {
    /// The maximum number of erasures that are uncommitted at a time.
    private static let batchMax = 256

    /// The start of the range in which deleted messages are erased.
    let first: Sequence
    /// The last message that is erased, or `nil` if the range has no deleted message.
    let last: Sequence?

    private let lower: BrokerDependencies
    /// The end of the log before the first erasure.
    private let start: LogIndex
    private var walk: ErasureWalk
    /// The latest batch of erasures; `nil` before the first.
    private var batch: [Sequence]?

    /// - Precondition: No chunk is open.
    init(from first: Sequence, in slot: GroupSlot, _ lower: BrokerDependencies) {
        let group = lower.replicas.groups[slot]
        var walk = ErasureWalk([first..<max(first, group.topic.tail.nextSequence)])
        last = walk.next(most: 1, of: group.topic) { _ in [] }.first
        start = group.lastEntry.index
        self.first = first
        self.walk = walk
        self.lower = lower
    }

    /// Takes the next step, and returns whether all erasures are committed.
    func erase(_ slot: GroupSlot) -> Bool {
        guard let last else { return true }
        guard let batch else { return queue([last], slot) }
        let group = lower.replicas.groups[slot]
        let logs = lower.storage.log.groups
        guard !batch.contains(where: { group.topic.isErasureOpen($0) }) else { return false }
        guard !walk.isDone else { return true }
        // The walk needs the ends of the segments. The first erasure makes the replica write them.
        guard logs.syncedIndex(group.id) >= start else { return false }
        let next = walk.next(most: Self.batchMax, of: group.topic) { range in
            logs.closedSegments(group.id, from: range.lowerBound, to: range.upperBound)
                .flatMap { [$0.baseSequence, $0.nextSequence] }
        }
        return queue(next, slot)
    }

    /// Queues a batch, and returns whether it is empty.
    private func queue(_ sequences: [Sequence], _ slot: GroupSlot) -> Bool {
        batch = sequences
        lower.shard.work.charge(steps: 32 * sequences.count)
        for sequence in sequences { lower.topics[slot].erase(sequence, length: 0) }
        return sequences.isEmpty
    }
}
