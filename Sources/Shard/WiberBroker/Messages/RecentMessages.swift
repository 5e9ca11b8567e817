import WiberBase
import WiberLog
import WiberRaft
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTopic

/// Loads and keeps the stored messages that a leader needs in order to write new ones.
///
/// These are the values of counters, schedules, delayed messages, and jobs that move.
final class RecentMessages {
    /// A message that has been loaded.
    struct Found {
        let body: OwnedBody
        let time: Timestamp
    }

    /// The term is part of the key, because another leader can reuse an uncommitted sequence.
    private struct Key: Hashable {
        let group: GroupID
        let term: Term
        let sequence: Sequence
    }

    private let diskReads: DiskReads
    private let groups: GroupTable

    /// The memory of one generation of messages, of which two are kept, in bytes.
    private let generationBytes: Int
    /// The size of the messages after which loading pauses until they are asked for again.
    private static let loadBytes = 4 << 20
    private static let wantedMax = 4_096
    private static let overhead = 160

    private var newer: [Key: Found] = [:]
    private var older: [Key: Found] = [:]
    private var newerBytes = 0
    /// The messages to load, for each group that has a read in progress.
    private var wanted: [GroupID: Set<Sequence>] = [:]

    init(_ lower: BrokerDependencies) {
        diskReads = lower.storage.diskReads
        groups = lower.replicas.groups
        generationBytes = max(2 * Self.loadBytes, lower.shard.configuration.memory.buffer(16 << 20))
    }

    /// Returns a message that exists, or `nil` if it must be loaded first.
    ///
    /// In that case, the topic is marked as dirty later.
    func message(_ sequence: Sequence, _ slot: GroupSlot) -> Found? {
        let key = key(sequence, slot)
        if let found = newer[key] { return found }
        if let found = older.removeValue(forKey: key) {
            insert(found, for: key)
            return found
        }
        switch groups.locate(of: sequence, slot, byteBudget: 1) {
        case .chunk(let chunk): _ = keep([sequence], from: chunk, key)
        case .plan(let plan):
            let isReading = wanted[key.group] != nil
            if wanted[key.group]?.count ?? 0 < Self.wantedMax {
                wanted[key.group, default: []].insert(sequence)
            }
            if !isReading { read(plan, key, bytesLeft: Self.loadBytes) }
            return nil
        case .gap, .end: break  // It is not committed yet, or is being repaired.
        }
        if newer[key] == nil { groups.retryLater(slot) }
        return newer[key]
    }

    /// Starts to load the first of some messages, so that they share their disk reads.
    func prefetch(_ sequences: some Collection<Sequence>, _ slot: GroupSlot) {
        var bytes = 0
        keepFromMemory(sequences, slot)
        for sequence in sequences
        where bytes < Self.loadBytes && groups.withTopic(slot, { $0.isLive(sequence) }) {
            bytes += message(sequence, slot)?.body.length ?? 0
        }
    }

    /// Copies messages whose chunks are in memory, with one pass over each chunk.
    private func keepFromMemory(_ sequences: some Collection<Sequence>, _ slot: GroupSlot) {
        guard sequences.count > 1 else { return }
        var rest: ArraySlice<Sequence> = sequences.filter { sequence in
            newer[key(sequence, slot)] == nil && groups.withTopic(slot) { $0.isLive(sequence) }
        }.sorted()[...]
        var bytes: Int = 0
        while bytes < Self.loadBytes, let first = rest.first,
            case .chunk(let chunk) = groups.locate(of: first, slot, byteBudget: 1)
        {
            let end: Sequence = max(first.next, chunk.header.nextSequence)
            let own: ArraySlice<Sequence> = rest.prefix { $0 < end }
            bytes += keep(Array(own), from: chunk, key(first, slot))
            rest.removeFirst(own.count)
        }
    }

    /// Keeps a message that this leader has just admitted.
    func remember(_ body: MessageBody, _ sequence: Sequence, at time: Timestamp, _ slot: GroupSlot)
    {
        insert(Found(body: OwnedBody(body), time: time), for: key(sequence, slot))
    }

    /// Frees a message that is no longer needed.
    func forget(_ sequence: Sequence, _ slot: GroupSlot) {
        guard let found = newer.removeValue(forKey: key(sequence, slot)) else { return }
        newerBytes -= found.body.length + Self.overhead
    }

    private func key(_ sequence: Sequence, _ slot: GroupSlot) -> Key {
        let term = groups[slot].raft?.currentTerm ?? .zero
        return Key(group: groups[slot].id, term: term, sequence: sequence)
    }

    private func insert(_ found: Found, for key: Key) {
        if newerBytes > generationBytes { (older, newer, newerBytes) = (newer, [:], 0) }
        guard newer.updateValue(found, forKey: key) == nil else { return }
        newerBytes += found.body.length + Self.overhead
    }

    /// Keeps the messages of a chunk that are among `sequences`, and returns their size in bytes.
    private func keep(_ sequences: [Sequence], from chunk: Chunk, _ like: Key) -> Int {
        var (rest, bytes) = (sequences[...], 0)
        chunk.forEachMessage(from: rest.first ?? .zero) { message in
            rest = rest.drop { $0 < message.sequence }
            if rest.first == message.sequence {
                let key = Key(group: like.group, term: like.term, sequence: message.sequence)
                insert(Found(body: OwnedBody(message.body), time: message.time), for: key)
                bytes += message.length
                rest.removeFirst()
            }
            return !rest.isEmpty
        }
        return bytes
    }

    /// Returns the size of the next read, which has several chunks if the messages are close together.
    private static func budget(for sorted: [Sequence]) -> Int {
        sorted.count > 16 && sorted[16].rawValue - sorted[0].rawValue < 256 ? 512 << 10 : 1
    }

    /// Reads the chunk with the message `first`, and then those with the other wanted ones.
    private func read(_ plan: ReadPlan, _ first: Key, bytesLeft: Int) {
        diskReads.read(plan, .trimmable) { [unowned self] chunks in
            var rest = wanted.removeValue(forKey: first.group)?.sorted() ?? []
            guard let slot = groups.slotOfGroup[first.group] else { return }
            var bytes = 0
            for chunk in chunks ?? [] {
                let start: Int = rest.partitionPoint { $0 < chunk.header.baseSequence }
                let end: Int = max(start, rest.partitionPoint { $0 < chunk.header.nextSequence })
                guard start < end else { continue }
                bytes += keep(Array(rest[start..<end]), from: chunk, first)
                rest.removeSubrange(start..<end)
            }
            guard bytes > 0 else { return groups.retryLater(slot) }
            guard bytes < bytesLeft, let next = rest.first, key(first.sequence, slot) == first,
                case .plan(let plan) = groups.locate(
                    of: next,
                    slot,
                    byteBudget: Self.budget(for: rest)
                )
            else { return groups.markDirty(slot) }
            wanted[first.group] = Set(rest)
            read(plan, key(next, slot), bytesLeft: bytesLeft - bytes)
        }
    }
}
