import WiberBackup
import WiberBase
import WiberLog
import WiberShardContext

/// Reads chunks from the archive, and keeps the recent indexes and pages in memory.
///
/// Readers of the same page share one request. A reader that goes in order finds its next pages
/// loaded, because requests run ahead of it. They run further ahead the longer it has read, and only
/// into space that no other reader needs.
final class ArchiveCache {
    typealias Completion = (Result<[Chunk], ArchiveError>) -> Void

    private let shard: ShardContext
    private let jobs: ArchiveJobs

    /// The maximum number of requests in progress.
    private static let requestsMax = 8
    /// The maximum number of indexes and pages that wait for a request.
    private static let queuedMax = 1_024
    /// The most pages that are read ahead of one reader.
    private static let pagesAheadMax = 4
    /// The least that an item counts against the cache's size, which limits their number.
    private static let itemBytesMin = 16 << 10
    /// The time after which an unused item is dropped.
    private static let lifetime = Instant.Span.seconds(30)

    private struct Key: Hashable {
        let group: GroupID
        let name: ArchiveName
        /// The position of the page in the index, or `nil` for the index itself.
        let page: Int?
    }

    private struct Waiter {
        let plan: ReadPlan
        let deadline: Instant
        let completion: Completion
    }

    /// An index or a page, which is loaded or will be.
    private final class Item {
        let key: Key
        let job: ArchiveJob
        var answer: ArchiveAnswer?
        var byteCount = 0
        var lastUse: Instant
        /// Whether the item was read ahead, and no reader has reached it yet.
        var isAhead = false
        /// Whether the reader of this page has gone on to the next one.
        var isPassed = false
        /// The number of pages that a reader has read in order, up to and including this one.
        var runLength = 1
        var isRequested = false
        /// The earliest time for the next request, after one has failed.
        var retryAt = Instant.zero
        var waiters: [Waiter] = []

        init(_ key: Key, _ job: ArchiveJob, now: Instant) {
            (self.key, self.job, lastUse) = (key, job, now)
        }

        var isIdle: Bool { !isRequested && waiters.isEmpty }

        /// Passed pages are dropped first.
        ///
        /// Pages that were read ahead are dropped last, because a reader is about to need them.
        var evictionOrder: (Int, Instant) { (isPassed ? 0 : isAhead ? 2 : 1, lastUse) }

        /// The bytes that the item has, or will have once it is loaded.
        var expectedBytes: Int {
            guard answer == nil, case .readPage(_, _, let page) = job else { return byteCount }
            return isIdle ? 0 : max(page.length, ArchiveCache.itemBytesMin)
        }
    }

    /// The items, oldest first.
    private var items: [Item] = []
    private var itemOfKey: [Key: Item] = [:]
    private var byteCount = 0
    private var requestCount = 0
    private var nextWarning = Instant.zero
    private var counters = Counters()
    private(set) var problems = ReadProblems()

    private struct Counters {
        var requests: UInt64 = 0
        var bytes: UInt64 = 0
        var failures: UInt64 = 0
    }

    init(_ shard: ShardContext, _ jobs: ArchiveJobs) {
        self.shard = shard
        self.jobs = jobs
    }

    /// Performs a plan for the archive, and calls `completion` once, possibly before it returns.
    func read(_ plan: ReadPlan, completion: @escaping Completion) {
        let timeout = shard.configuration.archive?.readTimeout ?? .seconds(0)
        let waiter = Waiter(plan: plan, deadline: shard.now + timeout, completion: completion)
        guard shard.configuration.archive != nil else { return fail(waiter, .notConfigured) }
        serve(waiter)
    }

    /// Fails the readers whose deadline has passed, repeats requests, and drops unused items.
    func sweep() {
        guard !items.isEmpty else { return }
        for item in items where item.waiters.contains(where: { $0.deadline <= shard.now }) {
            let late = item.waiters.filter { $0.deadline <= shard.now }
            item.waiters.removeAll { $0.deadline <= shard.now }
            for waiter in late { fail(waiter, .timedOut) }
        }
        drop { $0.isIdle && shard.now.since($0.lastUse) > Self.lifetime }
        startRequests()
    }

    // MARK: Serving readers

    private func serve(_ waiter: Waiter) {
        guard let place = waiter.plan.archived else { return }
        let group = waiter.plan.group
        let indexItem = item(of: place.range, nil, group, place.folder)
        guard case .index(let index) = indexItem.answer else { return wait(waiter, for: indexItem) }
        guard let position = index.pages.firstIndex(where: waiter.plan.mayStart) else {
            return waiter.completion(.success([]))
        }
        let previous = itemOfKey[Key(group: group, name: place.range.name, page: position - 1)]
        let page = item(of: place.range, (position, index.pages[position]), group, place.folder)
        let isSequential = page.isAhead || previous?.answer != nil && page.answer == nil
        if isSequential {
            page.runLength = max(page.runLength, (previous?.runLength ?? 1) + 1)
            previous?.isPassed = true
        }
        (page.isAhead, page.isPassed) = (false, false)
        if case .chunks(let chunks) = page.answer {
            waiter.completion(.success(waiter.plan.select(from: chunks)))
        } else {
            wait(waiter, for: page)
        }
        if isSequential, !waiter.plan.readsPage, !waiter.plan.readsSummary {
            readAhead(of: page, at: position, in: index, place)
        }
    }

    /// Returns the item for an index or a page, which then counts as used.
    private func item(
        of range: ArchivedRange,
        _ page: (position: Int, page: ArchiveIndex.Page)?,
        _ group: GroupID,
        _ folder: String
    ) -> Item {
        let key = Key(group: group, name: range.name, page: page?.position)
        if let item = itemOfKey[key] {
            item.lastUse = shard.now
            return item
        }
        let job: ArchiveJob =
            page.map { .readPage(folder: folder, range.name, $0.page) }
            ?? .readIndex(folder: folder, range)
        let item = Item(key, job, now: shard.now)
        items.append(item)
        itemOfKey[key] = item
        return item
    }

    private func wait(_ waiter: Waiter, for item: Item) {
        if item.isIdle, items.count(where: { !$0.isIdle }) >= Self.queuedMax {
            drop { $0 === item }
            return fail(waiter, .busy)
        }
        item.waiters.append(waiter)
        startRequests()
    }

    private func fail(_ waiter: Waiter, _ error: ArchiveError) {
        counters.failures += 1
        if let range = waiter.plan.archived?.range {
            problems.noteFailure(error, of: range, in: waiter.plan.group, now: shard.now)
        }
        if nextWarning <= shard.now {
            nextWarning = shard.now + .seconds(10)
            shard.trace(.warning, "archive read failed", [("why", "\(error)")])
        }
        waiter.completion(.failure(error))
    }

    /// Requests the next pages with messages, which may be in the following object.
    private func readAhead(
        of current: Item,
        at position: Int,
        in index: ArchiveIndex,
        _ place: ArchivePlace
    ) {
        let group = current.key.group
        // A reader that stops wastes the pages ahead of it, so they grow with those that it has read.
        let count = min(Self.pagesAheadMax, (current.runLength + 1) / 3)
        var (remaining, space) = (count, spaceForReadingAhead)
        func request(_ range: ArchivedRange, _ index: ArchiveIndex, from start: Int) {
            for position in index.pages.indices.dropFirst(start).prefix(remaining)
            where !index.pages[position].isSummary {
                remaining -= 1
                guard index.pages[position].length <= space else { continue }
                let page = item(of: range, (position, index.pages[position]), group, place.folder)
                guard page.answer == nil, page.isIdle else { continue }
                page.isAhead = startIfPossible(page)
                page.runLength = current.runLength + count - remaining
                space -= page.expectedBytes
            }
        }
        request(place.range, index, from: position + 1)
        guard remaining > 0, let following = place.following else { return }
        let next = item(of: following, nil, group, place.folder)
        if case .index(let index) = next.answer {
            request(following, index, from: 0)
        } else {
            startIfPossible(next)
        }
    }

    /// The bytes that may be read ahead without displacing a page that a reader is in.
    ///
    /// An eighth of the cache is always available, because most pages of random reads are never used
    /// again.
    private var spaceForReadingAhead: Int {
        let size = shard.configuration.archive?.cacheBytes ?? 0
        var (ahead, current) = (0, 0)
        for item in items where !item.isPassed {
            if item.isAhead { ahead += item.expectedBytes } else { current += item.expectedBytes }
        }
        return max(size / 8, min(size / 2, size - size / 8 - current)) - ahead
    }

    // MARK: Requests

    private func startRequests() {
        for item in items where !item.waiters.isEmpty { startIfPossible(item) }
    }

    @discardableResult
    private func startIfPossible(_ item: Item) -> Bool {
        guard !item.isRequested, requestCount < Self.requestsMax, item.retryAt <= shard.now else {
            return false
        }
        item.isRequested = true
        requestCount += 1
        counters.requests += 1
        jobs.run(item.job) { [unowned self] in finish(item, $0) }
        return true
    }

    private func finish(_ item: Item, _ result: Result<ArchiveAnswer, ArchiveError>) {
        requestCount -= 1
        let waiters = item.waiters
        (item.isRequested, item.waiters, item.lastUse) = (false, [], shard.now)
        switch result {
        case .success(let answer):
            item.answer = answer
            var bytes = 0
            if case .chunks(let chunks) = answer {
                problems.noteSuccess(of: item.key.name, in: item.key.group)
                bytes = chunks.reduce(0) { $0 + $1.bytes.count }
                // A chunk's decoded header is kept beside its bytes.
                item.byteCount = bytes + chunks.count * MemoryLayout<(ChunkHeader, [UInt8])>.stride
            }
            counters.bytes += UInt64(bytes)
            item.byteCount = max(item.byteCount, Self.itemBytesMin)
            byteCount += item.byteCount
            startRequests()
            for waiter in waiters { serve(waiter) }
            evict(besides: item)
        case .failure(let error):
            item.retryAt = shard.now + (shard.configuration.archive?.retryDelay ?? .seconds(0))
            for waiter in waiters { fail(waiter, error) }
            startRequests()
        }
    }

    /// Drops the least recently used items until the rest fits, which `newest` alone need not.
    private func evict(besides newest: Item) {
        while byteCount > shard.configuration.archive?.cacheBytes ?? 0,
            let oldest = items.lazy.filter({ $0.answer != nil && $0 !== newest })
                .min(by: { $0.evictionOrder < $1.evictionOrder })
        {
            drop { $0 === oldest }
        }
    }

    private func drop(where isUnwanted: (Item) -> Bool) {
        items.removeAll { item in
            guard isUnwanted(item) else { return false }
            itemOfKey[item.key] = nil
            byteCount -= item.byteCount
            return true
        }
    }

    var metrics: [Metric] {
        [
            .counter(
                "wiber_archive_reads_total",
                "Requests for an index or a page of the archive.",
                counters.requests
            ),
            .counter(
                "wiber_archive_read_bytes_total",
                "Bytes of pages read from the archive, after decompression.",
                counters.bytes
            ),
            .counter(
                "wiber_archive_read_failures_total",
                "Reads from the archive that failed or timed out.",
                counters.failures
            ),
            .gauge("wiber_archive_reads_pending", "Archive reads in progress.", requestCount),
            .gauge(
                "wiber_archive_cache_bytes",
                "Memory used for pages of the archive, in bytes.",
                byteCount
            ),
        ]
    }
}

extension ReadPlan {
    /// The bytes that a read for a single message returns, for the reads of its neighbours.
    private static let pageBudget = 64 << 10

    /// Whether a page ends after the start of this read.
    fileprivate func mayStart(in page: ArchiveIndex.Page) -> Bool {
        page.isSummary == readsSummary && mayStart(before: page.end, page.lastTime)
    }

    /// Returns the chunks of a page that this read wants.
    fileprivate func select(from chunks: [Chunk]) -> [Chunk] {
        var budget = readsSummary ? 1 : readsPage ? Self.pageBudget : max(1, wanted.byteBudget)
        return chunks.drop { !mayStart(before: $0.header.nextSequence, $0.lastTime) }
            .prefix { chunk in
                defer { budget -= chunk.bytes.count }
                return budget > 0
            }.map { $0 }
    }

    private func mayStart(before end: Sequence, _ lastTime: Timestamp) -> Bool {
        switch wanted.start {
        case .sequence(let sequence): sequence < end
        case .time(let time): time <= lastTime
        case .index: false
        }
    }
}
