import WiberBase
import WiberIndexFiles
import WiberLog
import WiberShardContext
import WiberStorage
import WiberTopic

/// Keeps the rows in memory within their budget, by writing them to files and then evicting them.
final class IndexSpills {
    private static let runningMax = 4
    /// The most messages in a new file, all of whose rows are copied before they are written.
    private static let messagesMax: UInt64 = 1 << 20
    /// The number of small files at which a topic's next file waits for its merges.
    private static let unmergedMax = 48
    /// The number of closed segments that share a file if most of their messages are deleted.
    ///
    /// A small, busy bucket would otherwise write all of its keys for every segment.
    private static let sparseSegmentsMax = 4

    private let shard: ShardContext
    private let log: LogScheduler
    private let groups: GroupTable
    private let budget: SubjectBudget
    private let store: SubjectStore
    private let writer: IndexWriter

    private var running = 0
    /// The topics that may have rows of a closed segment in memory only.
    private var unchecked = TopicQueue()
    /// The end of the pause after a failed write.
    private var retryAt = Instant.zero
    /// The earliest time at which all topics are compared again.
    private var searchAt = Instant.zero
    /// The topics to evict from, the largest last; `nil` if they must be ranked again.
    private var victims: [TopicFiles]?

    init(
        _ lower: ReplicaDependencies,
        _ groups: GroupTable,
        _ store: SubjectStore,
        _ writer: IndexWriter
    ) {
        shard = lower.shard
        log = lower.storage.log
        budget = groups.subjectBudget
        self.groups = groups
        self.store = store
        self.writer = writer
    }

    func check(_ topic: TopicFiles) { unchecked.add(topic) }

    func sweep() {
        victims = nil
        if !budget.needsWrite { budget.isDiskFull = false }
    }

    /// Starts the writes that are due and evicts rows, at the end of a turn.
    func advance() {
        if budget.needsWrite, mayStart, searchAt <= shard.now { spillLargest() }
        while mayStart, let topic = unchecked.next() {
            if topic.isAttached, hasClosedSegments(topic) { spill(topic) }
        }
        if budget.needsEviction { evict() }
    }

    // MARK: Writing

    private var mayStart: Bool { running < Self.runningMax && retryAt <= shard.now }

    /// Writes the topics with at least an equal share of the rows at which writing begins.
    private func spillLargest() {
        // This keeps the search to a few percent of the time, however many topics there are.
        searchAt = shard.now + Instant.Span(nanoseconds: UInt64(groups.count / 32) * 100_000)
        let sizes = groups.indices.map { slot in
            (slot: slot, bytes: groups.withTopic(slot) { $0.unwrittenIndexBytes })
        }.filter { $0.bytes > 0 }
        let large = sizes.filter { $0.bytes * sizes.count >= budget.unwrittenShare / 2 }
        shard.work.charge(steps: groups.count)
        for (slot, _) in large.sorted(by: { $0.bytes > $1.bytes }) where mayStart {
            store.prepare(slot)
            if let topic = store.topics[slot] { spill(topic) }
        }
    }

    /// Whether a start would have to read too many closed segments for the index.
    private func hasClosedSegments(_ topic: TopicFiles) -> Bool {
        let (range, isComplete, isTiered) = groups.withTopic(topic.slot) {
            ($0.unwrittenSequences, $0.isIndexComplete, $0.archive.last != nil)
        }
        guard isComplete else { return false }
        let id = topic.group.id
        let count = log.groups.closedSegments(id, from: range.lowerBound, to: range.upperBound)
            .count
        guard count > 0, count < Self.sparseSegmentsMax, !isTiered else { return count > 0 }
        return store.liveCount(in: range, topic)
            > (range.upperBound.rawValue - range.lowerBound.rawValue) / 2
    }

    private func awaitsMerges(_ topic: TopicFiles) -> Bool {
        let smallBytes = store.tuning.fileBytesMax / MergePlan.inputCounts.lowerBound
        let newest = topic.parts.suffix(Self.unmergedMax)
        return newest.count { $0.file.byteCount <= smallBytes } == Self.unmergedMax
            && topic.parts.contains(where: \.isBusy)
    }

    private func spill(_ topic: TopicFiles) {
        guard !topic.isSpilling, !awaitsMerges(topic) else { return }
        let slot = topic.slot
        var range = groups.withTopic(slot) { $0.unwrittenSequences }
        // This renews the estimate of the unwritten bytes, which a truncation can leave too high.
        if range.isEmpty { return topic.group.topic.useStoredRows(topic, before: range.upperBound) }
        guard writer.hasSpace(for: groups.withTopic(slot) { $0.unwrittenIndexBytes } / 4) else {
            return didFail(.noSpace)
        }
        while store.liveCount(in: range, topic) > Self.messagesMax {
            let length = range.upperBound.rawValue - range.lowerBound.rawValue
            range = range.lowerBound..<Sequence(range.lowerBound.rawValue + length / 2)
        }
        topic.isSpilling = true
        running += 1
        writer.write(range, of: topic) { [groups] extraction, most in
            groups.withTopic(slot) { $0.extractRows(&extraction, most: most) }
        } completion: { [unowned self] outcome in
            topic.isSpilling = false
            running -= 1
            searchAt = .zero
            if outcome == .written { return didStore(topic) }
            check(topic)
            if topic.isAttached { didFail(outcome) }
        }
    }

    private func didFail(_ outcome: IndexWriter.Outcome) {
        retryAt = shard.now + .milliseconds(250)
        if outcome == .noSpace { budget.isDiskFull = true }
    }

    private func didStore(_ topic: TopicFiles) {
        func waits(_ slot: GroupSlot) -> Bool { groups.withTopic(slot) { $0.awaitsIndexWrite } }
        let isShort = budget.unwrittenBytes > budget.unwrittenShare
        let others = isShort ? groups.indices.filter { $0 != topic.slot && waits($0) } : []
        budget.isDiskFull = false
        topic.group.topic.didStoreRows(before: topic.set.end)
        if victims?.isEmpty == true { victims = nil }
        for slot in others + [topic.slot] where slot == topic.slot || !waits(slot) {
            groups.markDirty(slot)
            store.onSpace(slot)
        }
    }

    // MARK: Evicting

    private func evict() {
        if victims == nil { victims = rankVictims() }
        var left = store.tuning.turnSteps
        while left > 0, budget.needsEviction, let topic = victims?.last {
            let before = budget.cacheBytes
            let steps = topic.isAttached ? topic.group.topic.evictSubjects(most: left) : 0
            shard.work.charge(steps: steps)
            left -= steps
            guard budget.needsEviction else { return }
            if budget.cacheBytes < before {
                groups.markDirty(topic.slot)  // The next turn follows at once.
            } else {
                // A topic with many unwritten subjects would otherwise take the steps of every turn.
                victims?.removeLast()
            }
        }
    }

    private func rankVictims() -> [TopicFiles] {
        let sizes = store.topics.values.filter { $0.set.end > .zero }.map { topic in
            (topic, groups.withTopic(topic.slot) { $0.indexBytes - $0.unwrittenIndexBytes })
        }
        shard.work.charge(steps: 4 * sizes.count)
        return sizes.sorted { ($0.1, $0.0.slot) < ($1.1, $1.0.slot) }.map(\.0)
    }
}
