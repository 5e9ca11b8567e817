import WiberBase
import WiberLog
import WiberReplica
import WiberShard
import WiberStorage
import WiberTopic

/// Provides committed chunks to consumers, and keeps those from recent disk reads.
///
/// Consumers at nearby positions share one read, and a consumer that reads in order finds its next
/// chunks already loaded.
final class ChunkCache: Job {
    private let shard: ShardContext
    private let diskReads: DiskReads
    private let groups: GroupTable
    private let scheduler: Scheduler

    private static let bytesMax = 64 << 20
    private static let extentsMax = 256
    private static let readsMax = 4
    private static let readAheadBytes = 1 << 20
    /// The time after which an unused extent is dropped, and a failed read is repeated.
    private static let patience = Instant.Span.seconds(1)

    /// The chunks with messages that one read has returned.
    private final class Extent {
        let group: GroupID
        let chunks: [Chunk]
        let sequences: Range<Sequence>
        let byteCount: Int
        var lastUsed: Instant
        var hasReadAhead = false

        init?(_ group: GroupID, _ read: [Chunk], now: Instant) {
            chunks = read.filter { $0.header.count > 0 }
            guard let first = chunks.first, let last = chunks.last else { return nil }
            self.group = group
            sequences = first.header.baseSequence..<last.header.nextSequence
            byteCount = chunks.reduce(0) { $0 + $1.bytes.count + 160 }
            lastUsed = now
        }

        func chunk(containing sequence: Sequence) -> Chunk? {
            var (low, high) = (0, chunks.count - 1)
            while low < high {
                let middle = (low + high) / 2
                if chunks[middle].header.nextSequence <= sequence {
                    low = middle + 1
                } else {
                    high = middle
                }
            }
            return chunks[low].header.baseSequence <= sequence ? chunks[low] : nil
        }
    }

    private final class Read {
        let group: GroupID
        let start: Sequence
        var waiters: [Job] = []

        init(_ group: GroupID, start: Sequence) {
            self.group = group
            self.start = start
        }
    }

    /// The cached extents, newest last.
    private var extents: [Extent] = []
    private var reads: [Read] = []
    /// The jobs that wait until fewer reads are in progress.
    private var blocked = RingBuffer<Job>()
    /// The jobs that are in `blocked` or wait for a read.
    private var waiting: Set<ObjectIdentifier> = []
    private(set) var byteCount = 0

    init(_ lower: DeliveryDependencies, _ scheduler: Scheduler) {
        shard = lower.shard
        diskReads = lower.storage.diskReads
        groups = lower.replicas.groups
        self.scheduler = scheduler
    }

    /// Returns the chunk with a message that exists, or `nil` if it must be read first.
    ///
    /// In that case `job` is woken later, and must ask again.
    func chunk(containing sequence: Sequence, _ slot: Int, readsAhead: Bool, for job: Job) -> Chunk?
    {
        let id = groups[slot].id
        if let extent = extent(of: id, containing: sequence),
            let chunk = extent.chunk(containing: sequence)
        {
            extent.lastUsed = shard.now
            if readsAhead, !extent.hasReadAhead { readAhead(after: extent, slot) }
            return chunk
        }
        switch groups.locate(of: sequence, slot, byteBudget: readsAhead ? Self.readAheadBytes : 1) {
        case .chunk(let chunk) where chunk.header.baseSequence <= sequence: return chunk
        case .plan(let plan): wait(job, for: plan, sequence, of: id)
        case .chunk, .gap, .end: retryLater(job)
        }
        return nil
    }

    /// Wakes a job after a pause, because its message cannot be read now.
    func retryLater(_ job: Job) { scheduler.wake(job, by: shard.now + Self.patience) }

    /// Drops the chunks of a group, which may contain erased messages or belong to an old replica.
    func drop(_ group: GroupID) { drop { $0.group == group } }

    /// Drops unused extents, and lets blocked jobs try again.
    override func run() {
        drop { $0.lastUsed + Self.patience <= shard.now }
        if !extents.isEmpty { scheduler.wake(self, by: shard.now + Self.patience) }
        guard reads.count < Self.readsMax else { return }
        for _ in 0..<16 { if let job = blocked.popFirst() { resume(job) } }
        if !blocked.isEmpty { scheduler.yield(self) }
    }

    // MARK: Reading

    private func wait(_ job: Job, for plan: ReadPlan, _ sequence: Sequence, of group: GroupID) {
        guard waiting.insert(ObjectIdentifier(job)).inserted else { return }
        let nearby = reads.first { read in
            read.group == group && read.start <= sequence
                && sequence.rawValue - read.start.rawValue < ChunkHeader.countMax
        }
        guard let read = nearby ?? start(plan, sequence, of: group) else {
            return blocked.append(job)
        }
        read.waiters.append(job)
    }

    private func readAhead(after extent: Extent, _ slot: Int) {
        extent.hasReadAhead = true
        let next = groups.withTopic(slot) { $0.firstKept(from: extent.sequences.upperBound) }
        guard self.extent(of: extent.group, containing: next) == nil,
            !reads.contains(where: { $0.group == extent.group && $0.start == next }),
            case .plan(let plan) = groups.locate(of: next, slot, byteBudget: Self.readAheadBytes)
        else { return }
        start(plan, next, of: extent.group)
    }

    /// Starts a read, unless too many are in progress.
    @discardableResult
    private func start(_ plan: ReadPlan, _ sequence: Sequence, of group: GroupID) -> Read? {
        guard reads.count < Self.readsMax else { return nil }
        let read = Read(group, start: sequence)
        reads.append(read)
        diskReads.start(plan, .trimmable) { [unowned self] event in
            switch event {
            case .done(let chunks, _): finish(read, chunks)
            case .trimmed: finish(read, nil)
            case .failed: finish(read, [])
            case .reissued: break
            case .waitingForRepair:
                // A repair can take long, and must not hold up the reads of other topics.
                reads.removeAll { $0 === read }
                scheduler.wake(self)
            }
        }
        return read
    }

    /// Ends a read; `chunks` is `nil` if retention has deleted the file.
    private func finish(_ read: Read, _ chunks: [Chunk]?) {
        reads.removeAll { $0 === read }
        let extent = chunks.flatMap { Extent(read.group, $0, now: shard.now) }
        if let extent { insert(extent) }
        let hasFailed = chunks != nil && extent?.chunk(containing: read.start) == nil
        for job in read.waiters {
            guard hasFailed else {
                resume(job)
                continue
            }
            waiting.remove(ObjectIdentifier(job))
            retryLater(job)
        }
        scheduler.wake(self)
    }

    private func resume(_ job: Job) {
        waiting.remove(ObjectIdentifier(job))
        scheduler.wake(job)
    }

    // MARK: Extents

    private func extent(of group: GroupID, containing sequence: Sequence) -> Extent? {
        extents.last { $0.group == group && $0.sequences.contains(sequence) }
    }

    private func insert(_ extent: Extent) {
        while byteCount + extent.byteCount > Self.bytesMax || extents.count >= Self.extentsMax,
            let oldest = extents.min(by: { $0.lastUsed < $1.lastUsed })
        {
            drop { $0 === oldest }
        }
        extents.append(extent)
        byteCount += extent.byteCount
    }

    private func drop(where isDropped: (Extent) -> Bool) {
        for extent in extents where isDropped(extent) { byteCount -= extent.byteCount }
        extents.removeAll(where: isDropped)
    }
}
