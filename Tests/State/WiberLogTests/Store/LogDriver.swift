import TestDisk
import Testing
import WiberBase

@testable import WiberLog

/// Drives a small log as a shard does, and keeps a model of its expected contents.
struct LogDriver {
    static let groups: [(id: GroupID, name: String)] = [
        (.meta, ""), (GroupID(7), "orders"), (GroupID(9), "notes-2"),
    ]

    /// One group's state that was reported as durable, and the writes requested since.
    struct Model {
        /// Chunks as appended, from index 1.
        var log: [Chunk] = []
        /// The bytes of every entry that was ever appended.
        var ever: [EntryID: [UInt8]] = [:]
        /// The last entry that was reported as durable, which a truncation lowers.
        var durable = LogIndex.zero
        var commit = LogIndex.zero
        var hard = Hard()
        /// Hard states that were requested after the last durable one.
        var hardAsked: [Hard] = []
        var term = Term(1)
        var trimmed = LogIndex(1)
    }

    struct Hard: Equatable {
        var term = Term.zero
        var votedFor = NodeID.zero
    }

    static let identity = LogIdentity(
        nodeID: NodeID(2),
        nodeName: "n2",
        newStoreID: UniqueID(high: 1, low: 2),
        bootID: UniqueID(high: 3, low: 4)
    )

    /// Sizes so small that a hundred steps exercise every rule.
    static var options: LogOptions {
        var options = LogOptions()
        options.walFileSize = 48 << 10
        options.firstWALFileSize = 20 << 10
        options.batchTarget = 8 << 10
        options.segmentSize = 6 << 10
        options.flushThreshold = 2 << 10
        options.flushTarget = 4 << 10
        options.sparseInterval = 1 << 10
        options.retainedBytes = 3 << 10
        return options
    }

    let disk: MemoryDisk
    let store: LogStore
    var recovery: Recovery
    var models: [GroupID: Model] = [:]
    var random: RandomSource
    /// The maximum payload of a message, in bytes.
    var payloadMax = 300

    init(_ disk: MemoryDisk, seed: UInt64, options: LogOptions = LogDriver.options) throws {
        self.disk = disk
        random = RandomSource(seed: seed)
        (store, recovery) = try LogStore.open(disk, options: options, identity: Self.identity)
        for (id, name) in Self.groups {
            store.writer.register(id, name: name)
            models[id] = Model()
        }
    }

    /// Builds the chunk that follows `last`.
    static func chunk(
        _ group: GroupID,
        after last: ChunkHeader?,
        term: Term,
        messages: Int,
        size: Int = 40
    ) -> Chunk {
        var header = ChunkHeader()
        header.group = group
        header.index = last?.index.next ?? LogIndex(1)
        header.term = term
        header.previousChecksum = last?.checksum ?? 0
        header.baseSequence = last?.nextSequence ?? Sequence(1)
        header.baseTime = Timestamp((last?.baseTime.rawValue ?? 1_000) + 10)
        guard messages > 0 else { return .control(header) }
        var builder = ChunkBuilder()
        for offset in 0..<messages {
            let byte = UInt8(truncatingIfNeeded: header.index.rawValue &+ UInt64(offset))
            let payload = [UInt8](repeating: byte, count: size)
            payload.withUnsafeBytes { bytes in
                let time = Timestamp(header.baseTime.rawValue + UInt64(offset))
                _ = builder.append(MessageBody(payload: bytes), time: time)
            }
        }
        return builder.finish(header)
    }

    /// Appends `count` chunks, after truncating the log to `keeping` entries if that is given.
    mutating func append(_ group: GroupID, count: Int, keeping: Int? = nil) {
        guard var model = models[group] else { return }
        if let keeping, keeping < model.log.count, UInt64(keeping) >= model.commit.rawValue {
            model.log.removeLast(model.log.count - keeping)
            model.durable = min(model.durable, LogIndex(UInt64(keeping)))
            model.term = model.term.next
        }
        var chunks: [Chunk] = []
        for _ in 0..<count {
            let messages = Int.random(in: 0...4, using: &random)
            let chunk = Self.chunk(
                group,
                after: model.log.last?.header,
                term: model.term,
                messages: messages,
                size: Int.random(in: 0...payloadMax, using: &random)
            )
            model.log.append(chunk)
            model.ever[chunk.id] = chunk.bytes
            chunks.append(chunk)
        }
        models[group] = model
        store.writer.append(group, chunks, tag: model.term)
    }

    mutating func persist(_ group: GroupID) {
        guard var model = models[group] else { return }
        let last = model.hardAsked.last ?? model.hard
        let next = Hard(
            term: last.term.next,
            votedFor: NodeID(UInt64.random(in: 0...3, using: &random))
        )
        model.hardAsked.append(next)
        models[group] = model
        store.writer.persist(group, term: next.term, votedFor: next.votedFor)
    }

    mutating func commit(_ group: GroupID, through index: LogIndex) {
        guard let model = models[group], index > model.commit else { return }
        models[group]?.commit = index
        store.writer.commit(group, through: index)
    }

    /// Runs a log job, and applies its completions to the model.
    mutating func runJob() throws {
        guard let job = store.nextJob() else { return }
        try job.run(on: disk)
        finish(job)
    }

    mutating func finish(_ job: LogJob) {
        for completion in store.complete(job) {
            switch completion {
            case .log(let group, let through, let tag):
                guard let model = models[group], tag == model.term else { continue }
                models[group]?.durable = max(model.durable, through)
            case .hardState(let group, let term, let votedFor):
                let hard = Hard(term: term, votedFor: votedFor)
                models[group]?.hard = hard
                models[group]?.hardAsked.removeAll { $0.term <= hard.term }
            case .superblock, .intact, .installed, .removed: break
            }
        }
    }

    mutating func runFlush() throws {
        guard let job = store.nextFlush() else { return }
        try job.run(on: disk)
        store.complete(job)
    }

    /// Runs all pending jobs.
    mutating func settle() throws {
        for _ in 0..<64 {
            try runJob()
            try runFlush()
        }
    }

    /// Performs one random operation.
    mutating func step() throws {
        let group = Self.groups[Int.random(in: 0..<3, using: &random)].id
        guard let model = models[group] else { return }
        switch Int.random(in: 0..<20, using: &random) {
        case 0..<7: append(group, count: Int.random(in: 1...3, using: &random))
        case 7:
            let keeping = Int.random(in: 0...model.log.count, using: &random)
            append(group, count: 1, keeping: max(keeping, Int(model.commit.rawValue)))
        case 8: persist(group)
        case 9..<12 where !model.log.isEmpty:
            let low = model.commit.rawValue
            let high = UInt64(model.log.count)
            commit(group, through: LogIndex(UInt64.random(in: low...high, using: &random)))
        case 12..<16: try runJob()
        case 16..<19: try runFlush()
        case 19 where model.commit > LogIndex(20):
            store.segments.trim(
                group,
                below: Sequence(UInt64.max / 4),
                index: LogIndex(model.commit.rawValue - 10)
            )
        default: store.writer.writeClosingBatch()
        }
    }
}
