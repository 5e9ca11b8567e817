import WiberBase
import WiberLog
import WiberShardContext
import WiberStorage

/// Lets the lookups of neighbouring messages share a disk read, and keeps its chunks for a second.
final class RecentChunks {
    private final class Read {
        let group: GroupID
        let sequence: Sequence
        /// The lookups of nearby messages, which try again afterwards.
        var followers: [([Chunk]?) -> Void] = []

        init(_ group: GroupID, _ sequence: Sequence) {
            (self.group, self.sequence) = (group, sequence)
        }
    }

    private static let chunksMax = 16
    /// The distance from a message that is being read, up to which a lookup waits for that read.
    private static let reach: UInt64 = 64

    private let shard: ShardContext
    private let diskReads: DiskReads
    private var reads: [Read] = []
    private var kept: [(group: GroupID, chunk: Chunk, until: Instant)] = []

    init(_ lower: BrokerDependencies) {
        (shard, diskReads) = (lower.shard, lower.storage.diskReads)
    }

    /// Returns a kept chunk with a message, which the caller knows to exist.
    func chunk(with sequence: Sequence, of group: GroupID) -> Chunk? {
        kept.last { entry in
            entry.group == group && entry.chunk.header.baseSequence <= sequence
                && sequence < entry.chunk.header.nextSequence
        }?.chunk
    }

    /// Reads a message; `completion` gets no chunks after a failure, and `nil` if it must ask again.
    func read(_ plan: ReadPlan, for sequence: Sequence, completion: @escaping ([Chunk]?) -> Void) {
        if let near = reads.first(where: { read in
            read.group == plan.group && read.sequence <= sequence
                && sequence.rawValue - read.sequence.rawValue < Self.reach
        }) {
            return near.followers.append(completion)
        }
        let read = Read(plan.group, sequence)
        reads.append(read)
        diskReads.read(plan) { [unowned self] chunks in
            reads.removeAll { $0 === read }
            for chunk in chunks ?? [] where !chunk.isLarge && chunk.header.count > 1 {
                kept.append((read.group, chunk, shard.now + .seconds(1)))
            }
            kept.removeFirst(max(0, kept.count - Self.chunksMax))
            completion(chunks ?? [])
            for follower in read.followers { follower(nil) }
        }
    }

    func sweep() { kept.removeAll { $0.until <= shard.now } }
}
