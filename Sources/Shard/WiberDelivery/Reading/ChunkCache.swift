package import WiberBase
import WiberLog
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTopic

/// Provides committed messages to consumers and direct gets, and keeps those from recent disk reads.
///
/// Consumers at nearby positions share one read, and a consumer that reads in order finds its next
/// chunks already loaded. A reader of scattered messages loads only the page around each.
package final class ChunkCache: Routine {
    private let shard: ShardContext
    private let diskReads: DiskReads
    private let groups: GroupTable
    private let scheduler: Scheduler

    private static let readsMax = ReadScheduler.threadCount
    /// The share of a key below which its pages are cut, in bytes.
    private static let wholePageBytes = 64 << 10
    /// The further reads that may wait for the archive, which must not hold up those from the disk.
    private static let archiveReadsMax = 64
    private static let readAheadBytes = 1 << 20
    /// The time between two checks for unused extents, and before a failed read is repeated.
    private static let patience = Instant.Span.seconds(1)

    private final class Read {
        let group: GroupID
        let start: Sequence
        let isPage: Bool
        let isArchived: Bool
        /// The bytes of the page that the cache keeps, or `nil` for all.
        var keptBytes: Int?
        var waiters: [Routine] = []

        init(_ plan: ReadPlan, start: Sequence) {
            group = plan.group
            self.start = start
            isPage = plan.readsPage
            isArchived = plan.archived != nil
        }

        /// Whether the read is likely to return a message.
        func mayCover(_ sequence: Sequence, of group: GroupID) -> Bool {
            self.group == group && start <= sequence
                && sequence.rawValue - start.rawValue < (isPage ? 64 : UInt64(ChunkHeader.countMax))
        }
    }

    private var extents: ExtentTable
    private var nextExpiry = Instant.zero
    private var reads: [Read] = []
    /// The routines that wait until fewer reads are in progress.
    private let blocked = FairQueue<Routine>()
    /// The routines that are in `blocked` or wait for a read.
    private var waiting: Set<ObjectIdentifier> = []

    var byteCount: Int { extents.byteCount }

    init(_ lower: DeliveryDependencies, _ scheduler: Scheduler) {
        shard = lower.shard
        extents = ExtentTable(bytesMax: lower.shard.configuration.memory.buffer(64 << 20))
        diskReads = lower.storage.diskReads
        groups = lower.replicas.groups
        self.scheduler = scheduler
    }

    /// Returns the chunk with a message that exists, or `nil` if it must be read first.
    ///
    /// In that case `routine` is woken later, and must ask again.
    package func chunk(
        containing sequence: Sequence,
        _ slot: GroupSlot,
        readsAhead: Bool,
        for routine: Routine
    ) -> Chunk? {
        cached(sequence, slot, readsAhead: readsAhead)?.chunk(containing: sequence)
            ?? load(sequence, slot, byteBudget: readsAhead ? Self.readAheadBytes : 1, for: routine)
    }

    /// Returns a cursor that can reach a message that exists, or `nil` if it must be read first.
    ///
    /// In that case `routine` is woken later, and must ask again. If `keyCount` keys take turns, each
    /// keeps only its share of the cache. Whole pages would evict each other in every round.
    func cursor(
        at sequence: Sequence,
        _ slot: GroupSlot,
        readsAhead: Bool,
        keyCount: Int = 0,
        for routine: Routine
    ) -> MessageCursor? {
        let found = cached(sequence, slot, readsAhead: readsAhead)?.cursor(containing: sequence)
        if let found { return found }
        let budget = readsAhead ? Self.readAheadBytes : nil
        if let chunk = load(sequence, slot, byteBudget: budget, for: routine) {
            return MessageCursor(chunk)
        }
        let share = extents.bytesMax / 2 / max(1, keyCount)
        if keyCount > 1, share < Self.wholePageBytes, let read = reads.last, read.isPage,
            read.group == groups[slot].id, read.start == sequence
        {
            read.keptBytes = share
        }
        return nil
    }

    /// Wakes a routine after a pause, because its message cannot be read now.
    func retryLater(_ routine: Routine) { scheduler.wake(routine, by: shard.now + Self.patience) }

    /// Drops the chunks of a group, which may contain erased messages or belong to an old replica.
    func drop(_ group: GroupID) { extents.removeAll(of: group) }

    /// Drops unused extents, and lets blocked routines try again.
    package override func run() {
        if nextExpiry <= shard.now {
            extents.removeUnused(now: shard.now)
            nextExpiry = shard.now + Self.patience
        }
        if !extents.isEmpty { scheduler.wake(self, by: nextExpiry) }
        guard hasSpaceForDiskRead else { return }
        for _ in 0..<16 { if let routine = blocked.popFirst() { resume(routine) } }
        if !blocked.isEmpty { scheduler.yield(self) }
    }

    // MARK: Reading

    private func cached(_ sequence: Sequence, _ slot: GroupSlot, readsAhead: Bool) -> Extent? {
        guard let extent = extents.use(groups[slot].id, sequence, now: shard.now) else {
            return nil
        }
        if readsAhead, !extent.hasReadAhead { readAhead(after: extent, slot) }
        return extent
    }

    /// Returns a chunk that the log has in memory, or reads `byteBudget` bytes or else a page.
    private func load(
        _ sequence: Sequence,
        _ slot: GroupSlot,
        byteBudget: Int?,
        for routine: Routine
    ) -> Chunk? {
        switch groups.locate(of: sequence, slot, byteBudget: byteBudget ?? 1) {
        case .chunk(let chunk) where chunk.header.baseSequence <= sequence: return chunk
        case .plan(var plan):
            plan.readsPage = byteBudget == nil
            wait(routine, for: plan, sequence, of: groups[slot].id)
        case .chunk, .gap, .end: retryLater(routine)
        }
        return nil
    }

    private func wait(
        _ routine: Routine,
        for plan: ReadPlan,
        _ sequence: Sequence,
        of group: GroupID
    ) {
        guard waiting.insert(ObjectIdentifier(routine)).inserted else { return }
        // A reader of the disk must not wait for the archive.
        let isArchived = plan.archived != nil
        let nearby = reads.first { $0.isArchived == isArchived && $0.mayCover(sequence, of: group) }
        guard let read = nearby ?? start(plan, sequence, of: group) else {
            guard isArchived else { return blocked.append(routine, for: routine.owner) }
            waiting.remove(ObjectIdentifier(routine))
            return scheduler.wake(routine, by: shard.now + .milliseconds(50))
        }
        read.waiters.append(routine)
    }

    private func readAhead(after extent: Extent, _ slot: GroupSlot) {
        extent.hasReadAhead = true
        // The next message is probably large too, and would evict this one.
        guard extent.byteCount <= MessageSize.large else { return }
        let next = groups.withTopic(slot) { $0.firstKept(from: extent.sequences.upperBound) }
        guard extents.use(extent.group, next, now: shard.now) == nil,
            !reads.contains(where: { $0.group == extent.group && $0.start == next }),
            case .plan(let plan) = groups.locate(of: next, slot, byteBudget: Self.readAheadBytes)
        else { return }
        start(plan, next, of: extent.group)
    }

    private var hasSpaceForDiskRead: Bool { reads.count { !$0.isArchived } < Self.readsMax }

    /// Starts a read, unless too many are in progress.
    @discardableResult
    private func start(_ plan: ReadPlan, _ sequence: Sequence, of group: GroupID) -> Read? {
        guard
            plan.archived == nil
                ? hasSpaceForDiskRead : reads.count < Self.readsMax + Self.archiveReadsMax
        else { return nil }
        let read = Read(plan, start: sequence)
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
        var extent = chunks.flatMap { Extent(read.group, $0, isPage: read.isPage, now: shard.now) }
        if let page = extent, let limit = read.keptBytes {
            extent = Extent(page, from: read.start, byteLimit: limit)
        }
        if let extent { extents.insert(extent) }
        let hasFailed = chunks != nil && extent?.cursor(containing: read.start) == nil
        for routine in read.waiters {
            guard hasFailed else {
                resume(routine)
                continue
            }
            waiting.remove(ObjectIdentifier(routine))
            retryLater(routine)
        }
        scheduler.wake(self)
    }

    private func resume(_ routine: Routine) {
        waiting.remove(ObjectIdentifier(routine))
        scheduler.wake(routine)
    }

    // MARK: Invariants

    var checkSize: Int { extents.checkSize + waiting.count }

    /// Checks the extents, and that a routine waits in at most one place.
    func checkConsistency() {
        extents.checkConsistency()
        // The routines whose read waits for a repair are only in `waiting`.
        var unseen = waiting
        for routine in reads.flatMap(\.waiters) {
            let isListed = unseen.remove(ObjectIdentifier(routine)) != nil
            invariant(isListed, "a routine waits for two reads, or is not listed as waiting")
        }
        invariant(blocked.count <= unseen.count, "a blocked routine also waits for a read")
    }
}
