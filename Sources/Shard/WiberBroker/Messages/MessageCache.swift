package import WiberBase
package import WiberLog
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTopic

/// Provides committed messages to all readers of a node, and keeps the results of disk reads
/// (docs/design/reads.md#pages).
///
/// Readers at nearby positions share one read, and a reader that goes in order finds its next chunks
/// already loaded. A reader of scattered messages loads only the page around each, or only the body
/// if its place is known.
package final class MessageCache {
    /// The result of a request for a message that exists.
    package enum Location<Value> {
        case found(Value)
        /// The caller must ``MessageCache/load(_:for:isLimited:keptBytes:completion:)`` the message.
        case stored(ReadPlan)
        /// The message is not applied yet, or is being repaired.
        case unavailable
    }

    /// The end of a read, for one of the messages that have waited for it.
    package enum Outcome {
        /// The cursor is at the message.
        case loaded(MessageCursor)
        /// The read has not returned the message, and the caller must ask again.
        case missed
        /// The read has failed, which was one for another message unless it `isOwn`.
        case failed(isOwn: Bool)
    }

    private final class Read {
        let plan: ReadPlan
        /// The messages that the read is likely to return.
        let sequences: ClosedRange<Sequence>
        /// Whether the read counts against ``MessageCache/readsMax``.
        var isLimited: Bool = true
        /// The estimated size of a read that no reader waits for yet, in bytes.
        var earlyBytes: Int = 0
        /// The bytes of the page that the cache keeps, or `nil` for all.
        var keptBytes: Int?
        var waiters: [(sequence: Sequence, completion: (Outcome) -> Void)] = []

        init(_ plan: ReadPlan, from start: Sequence, through last: Sequence? = nil) {
            let reach: UInt64 = plan.readsPage ? 64 : UInt64(ChunkHeader.countMax)
            self.plan = plan
            sequences = start...(last ?? Sequence(start.rawValue + reach - 1))
        }

        var start: Sequence { sequences.lowerBound }
        var isArchived: Bool { plan.archived != nil }
    }

    /// The number of messages that a caller of ``prefetch(_:_:)`` should name at most.
    package static let prefetchCountMax: Int = 512
    private static let readsMax: Int = ReadScheduler.threadCount
    /// The further reads that may wait for the archive, which must not hold up those from the disk.
    private static let archiveReadsMax: Int = 64
    private static let readAheadBytes: Int = 1 << 20
    /// The number of reads in progress from which no further ones start for later messages.
    private static let prefetchReadsMax: Int = readsMax / 2
    /// The fewest and the most pages that one read for several later messages covers.
    private static let rangePages: ClosedRange<Int> = 4...16

    private let shard: ShardContext
    private let diskReads: DiskReads
    private let groups: GroupTable
    private var extents: ExtentTable
    private var places: ExtentTable
    private var nextExpiry: Instant = .zero
    private var reads: [Read] = []
    /// The early reads that wait for a repair, of which each run of a reader could add more.
    private var heldReads: [Read] = []

    /// Called whenever a limited read no longer counts.
    package var onFreeRead: () -> Void = {}

    init(_ lower: BrokerDependencies) {
        shard = lower.shard
        diskReads = lower.storage.diskReads
        groups = lower.replicas.groups
        extents = ExtentTable(bytesMax: lower.shard.configuration.memory.buffer(64 << 20))
        places = ExtentTable(bytesMax: extents.bytesMax / 3)
    }

    package var byteCount: Int { extents.byteCount + places.byteCount }
    /// The limit of ``byteCount``, which a single large message may exceed.
    package var bytesMax: Int { extents.bytesMax }

    /// Whether a limited read from the disk can start.
    package var hasFreeRead: Bool { diskReadCount < Self.readsMax }

    private var diskReadCount: Int { reads.count { $0.isLimited && !$0.isArchived } }

    // MARK: Finding messages

    /// Returns the whole chunk with a message.
    package func chunk(
        containing sequence: Sequence,
        _ slot: GroupSlot,
        readsAhead: Bool
    ) -> Location<Chunk> {
        let extent: Extent? = cached(sequence, slot, readsAhead: readsAhead)
        if let chunk = extent?.chunk(containing: sequence) { return .found(chunk) }
        return locate(sequence, slot, byteBudget: readsAhead ? Self.readAheadBytes : 1)
    }

    /// Returns a cursor that can reach a message, and is not positioned yet.
    package func cursor(
        at sequence: Sequence,
        _ slot: GroupSlot,
        readsAhead: Bool
    ) -> Location<MessageCursor> {
        let extent: Extent? = cached(sequence, slot, readsAhead: readsAhead)
        if let cursor = extent?.cursor(containing: sequence) { return .found(cursor) }
        switch locate(sequence, slot, byteBudget: readsAhead ? Self.readAheadBytes : 1) {
        case .found(let chunk): return .found(MessageCursor(chunk))
        case .unavailable: return .unavailable
        case .stored(var plan):
            guard !readsAhead else { return .stored(plan) }
            if let known = places.use(plan.group, sequence, now: shard.now)?.places,
                let place = known.place(of: sequence, for: plan),
                let bytes = diskReads.readCached(place)
            {
                return .found(MessageCursor(bytes, of: sequence, from: place))
            }
            plan.readsPage = true
            return .stored(plan)
        }
    }

    private func cached(_ sequence: Sequence, _ slot: GroupSlot, readsAhead: Bool) -> Extent? {
        guard let extent = extents.use(groups[slot].id, sequence, now: shard.now) else {
            return nil
        }
        if readsAhead, !extent.hasReadAhead { readAhead(after: extent, slot) }
        return extent
    }

    private func locate(_ sequence: Sequence, _ slot: GroupSlot, byteBudget: Int) -> Location<Chunk>
    {
        switch groups.locate(of: sequence, slot, byteBudget: byteBudget) {
        case .chunk(let chunk) where chunk.header.baseSequence <= sequence: .found(chunk)
        case .plan(let plan): .stored(plan)
        case .chunk, .gap, .end: .unavailable
        }
    }

    // MARK: Reading

    /// Reads a stored message, or waits for a read that is likely to return it.
    ///
    /// A caller that bounds its reads itself passes `false` for `isLimited`. With `keptBytes`, the
    /// cache keeps only that much of a page, from the message on.
    ///
    /// - Returns: `false` if too many limited reads are in progress. Otherwise `completion` is
    ///   called once, in a later turn.
    @discardableResult
    package func load(
        _ plan: ReadPlan,
        for sequence: Sequence,
        isLimited: Bool,
        keptBytes: Int? = nil,
        completion: @escaping (Outcome) -> Void
    ) -> Bool {
        if let nearby = read(near: sequence, plan) {
            nearby.waiters.append((sequence, completion))
            return true
        }
        guard !isLimited || mayStart(plan) else { return false }
        let read = Read(plan, from: sequence)
        read.isLimited = isLimited
        read.keptBytes = plan.readsPage ? keptBytes : nil
        read.waiters = [(sequence, completion)]
        start(read)
        return true
    }

    /// Starts reads for the sorted messages that a waiting reader needs next, so that they overlap.
    ///
    /// The reads use at most half of the threads, and a quarter of the cache
    /// (docs/design/reads.md#lists-of-messages).
    package func prefetch(_ sequences: some Collection<Sequence>, _ slot: GroupSlot) {
        let size: Int = groups.withTopic(slot) {
            Int(clamping: $0.liveBytes / max(1, $0.liveMessages)) + ChunkHeader.rowSize
        }
        // Large messages would evict the one for which the reader waits.
        guard size <= Self.readAheadBytes / 4 else { return }
        var rest: ArraySlice<Sequence> = Array(sequences)[...]
        shard.work.charge(steps: rest.count)
        while let first = rest.first, mayPrefetch {
            guard extents.find(groups[slot].id, first) == nil,
                case .stored(var plan) = locate(first, slot, byteBudget: 2 * Self.readAheadBytes),
                plan.archived == nil, plan.relocated == nil, read(near: first, plan) == nil
            else {
                rest.removeFirst()
                continue
            }
            let pageCount = UInt64(max(1, plan.sparseInterval / size))
            let (count, isPage): (Int, Bool) = Self.firstRead(of: rest, messagesPerPage: pageCount)
            let last: Sequence = rest[rest.startIndex + count - 1]
            rest.removeFirst(count)
            (plan.readsPage, plan.lastSequence) = (isPage, last)
            let read = Read(plan, from: first, through: last)
            read.earlyBytes = plan.sparseInterval + Int(last.rawValue - first.rawValue + 1) * size
            start(read)
        }
    }

    /// Whether ``prefetch(_:_:)`` could start a read.
    package var mayPrefetch: Bool {
        diskReadCount + heldReads.count < Self.prefetchReadsMax
            && reads.reduce(extents.earlyByteCount) { $0 + $1.earlyBytes } < bytesMax / 4
    }

    /// Returns how many first messages one read covers: those of a page, or of adjacent pages.
    private static func firstRead(
        of sequences: ArraySlice<Sequence>,
        messagesPerPage page: UInt64
    ) -> (count: Int, isPage: Bool) {
        let first: UInt64 = sequences.first?.rawValue ?? 0
        var (last, count): (UInt64, Int) = (first, 0)
        for next in sequences.lazy.map(\.rawValue) {
            guard next - last <= page, next - first < page * UInt64(rangePages.upperBound) else {
                break
            }
            (last, count) = (next, count + 1)
        }
        if last - first >= page * UInt64(rangePages.lowerBound) { return (count, false) }
        return (sequences.prefix { $0.rawValue - first < page }.count, true)
    }

    private func read(near sequence: Sequence, _ plan: ReadPlan) -> Read? {
        // A reader of the disk must not wait for the archive.
        let (group, isArchived): (GroupID, Bool) = (plan.group, plan.archived != nil)
        return reads.first {
            $0.sequences.contains(sequence) && $0.plan.group == group && $0.isArchived == isArchived
        }
    }

    private func readAhead(after extent: Extent, _ slot: GroupSlot) {
        extent.hasReadAhead = true
        // The next message is probably large too, and would evict this one.
        guard extent.byteCount <= MessageSize.large else { return }
        let next = groups.withTopic(slot) { $0.firstKept(from: extent.sequences.upperBound) }
        guard extents.use(extent.group, next, now: shard.now) == nil,
            !reads.contains(where: { $0.plan.group == extent.group && $0.start == next }),
            case .plan(let plan) = groups.locate(of: next, slot, byteBudget: Self.readAheadBytes),
            mayStart(plan)
        else { return }
        start(Read(plan, from: next))
    }

    private func mayStart(_ plan: ReadPlan) -> Bool {
        plan.archived == nil
            ? hasFreeRead : reads.count(where: \.isLimited) < Self.readsMax + Self.archiveReadsMax
    }

    private func start(_ read: Read) {
        reads.append(read)
        diskReads.start(read.plan, .trimmable) { [unowned self] event in
            switch event {
            case .done(let chunks, _): finish(read, chunks)
            case .trimmed: finish(read, nil)
            case .failed: finish(read, [])
            case .reissued: break
            // A repair can take long, and must not hold up the reads of other topics.
            case .waitingForRepair:
                release(read)
                if read.earlyBytes > 0 { heldReads.append(read) }
            }
        }
    }

    private func release(_ read: Read) {
        reads.removeAll { $0 === read }
        heldReads.removeAll { $0 === read }
        if read.isLimited { onFreeRead() }
    }

    /// Ends a read; `chunks` is `nil` if retention has deleted the file.
    private func finish(_ read: Read, _ chunks: [Chunk]?) {
        release(read)
        let extent: Extent? = chunks.flatMap { keep($0, of: read) }
        // The first message of an early read may have been deleted, with no harm to the others.
        let lacksStart: Bool = extent?.cursor(containing: read.start) == nil
        let hasFailed: Bool = chunks != nil && (read.earlyBytes > 0 ? extent == nil : lacksStart)
        for (sequence, completion) in read.waiters {
            if let cursor = extent?.cursor(containing: sequence)?.moved(to: sequence) {
                completion(.loaded(cursor))
            } else {
                completion(hasFailed ? .failed(isOwn: sequence == read.start) : .missed)
            }
        }
    }

    private func keep(_ chunks: [Chunk], of read: Read) -> Extent? {
        let (group, now): (GroupID, Instant) = (read.plan.group, shard.now)
        var extent = Extent(group, chunks, isPage: read.plan.readsPage, now: now)
        if let page = extent, let limit = read.keptBytes {
            extent = Extent(page, from: read.start, byteLimit: limit)
        }
        guard let extent else { return nil }
        if read.plan.readsPage, let found = MessagePlaces(in: chunks, readBy: read.plan) {
            places.insert(Extent(group, found, now: now))
        }
        extent.isEarly = read.earlyBytes > 0 && read.waiters.isEmpty
        extents.insert(extent, reserved: places.byteCount)
        return extent
    }

    // MARK: Forgetting

    /// Drops all that is known of a group, which may have erased messages or a new replica.
    package func drop(_ group: GroupID) {
        extents.removeAll(of: group)
        places.removeAll(of: group)
    }

    /// Drops the extents that are no longer used.
    func sweep() {
        guard nextExpiry <= shard.now else { return }
        extents.removeUnused(now: shard.now)
        places.removeUnused(now: shard.now)
        nextExpiry = shard.now + .milliseconds(500)
    }

    // MARK: Invariants

    package var checkSize: Int { extents.checkSize + places.checkSize }

    /// Checks the extents, and that they share one limit with the places.
    package func checkConsistency() {
        extents.checkConsistency()
        places.checkConsistency()
        invariant(byteCount <= bytesMax || extents.checkSize <= 1, "\(byteCount) bytes cached")
    }
}
