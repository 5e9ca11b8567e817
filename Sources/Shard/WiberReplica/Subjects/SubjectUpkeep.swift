import WiberBase
import WiberIndexFiles
import WiberShardContext
import WiberStorage
import WiberSubject
import WiberTopic

/// Decides when index files are written, rebuilt, merged and rewritten
/// (docs/design/subject-index.md#index-files).
package final class SubjectUpkeep {
    /// A kind of work.
    ///
    /// The steps of all kinds take turns, so a long task holds up only others of its own kind.
    private enum Kind: CaseIterable {
        /// Writes a file for the start of a gap.
        case rebuild
        case smallMerge
        case largeMerge
        /// Copies a file without its erased or deleted rows.
        case rewrite
        /// Loads a filter into memory.
        case filter

        /// A rebuild can wait long for a repair of the log, or for the archive.
        var tasksMax: Int { self == .rebuild ? 4 : 1 }
    }

    private final class Lane {
        let kind: Kind
        var topics = TopicQueue()
        var running = 0
        var dueAt = Instant.zero

        init(_ kind: Kind) { self.kind = kind }
    }

    /// The time without lookups after which a topic's filters give way to those of others.
    private static let filterIdleTime = Instant.Span.seconds(10)
    private static let retryPause = Instant.Span.milliseconds(250)

    private let shard: ShardContext
    private let diskReads: DiskReads
    private let groups: GroupTable
    private let store: SubjectStore
    private let writer: IndexWriter
    private let spills: IndexSpills
    private let scrub: IndexScrub
    private let lanes = Kind.allCases.map(Lane.init)
    /// The earliest time of the next search for idle filters.
    private var reclaimAt = Instant.zero

    init(_ lower: ReplicaDependencies, _ groups: GroupTable, _ store: SubjectStore) {
        shard = lower.shard
        diskReads = lower.storage.diskReads
        self.groups = groups
        self.store = store
        writer = IndexWriter(lower, groups, store)
        spills = IndexSpills(lower, groups, store, writer)
        scrub = IndexScrub(lower, store)
    }

    /// Starts the reads and the tasks that are due, at the end of a turn.
    package func advance() {
        guard store.isInUse || groups.subjectBudget.needsWrite else { return }
        if !shard.isStopping { shard.work.perform(.topics) { startTasks() } }
        store.reads.startJobs()
    }

    /// Continues the work that depends on time, about ten times a second.
    package func sweep() {
        guard store.isInUse, !shard.isStopping else { return }
        store.sweep()
        spills.sweep()
        scrub.sweep()
    }

    private func startTasks() {
        while let topic = store.changed.next() {
            spills.check(topic)
            for lane in lanes where topic.set.end > .zero { lane.topics.add(topic) }
        }
        spills.advance()
        for lane in lanes {
            while lane.running < lane.kind.tasksMax, lane.dueAt <= shard.now,
                let topic = lane.topics.next()
            {
                guard topic.isAttached else { continue }
                switch lane.kind {
                case .rebuild: rebuild(topic, lane)
                case .smallMerge, .largeMerge: merge(topic, lane)
                case .rewrite: rewrite(topic, lane)
                case .filter: loadFilter(topic, lane)
                }
            }
        }
        writer.advance()
        store.trash.startJobs()
    }

    /// Counts a new task, and returns the function that ends it.
    private func begin(_ topic: TopicFiles, _ lane: Lane) -> (IndexWriter.Outcome) -> Void {
        lane.running += 1
        return { [unowned self, start = shard.now] outcome in
            lane.running -= 1
            store.changed.add(topic)
            if outcome != .written {
                lane.dueAt = shard.now + Self.retryPause
            } else if lane.kind == .rewrite {
                // Frequent erasures then share a rewrite, and leave the disk to others.
                lane.dueAt = shard.now + min(shard.now.since(start), .seconds(10))
            }
        }
    }

    // MARK: Files

    private func rebuild(_ topic: TopicFiles, _ lane: Lane) {
        let bytes = store.tuning.gapBytes
        // On a full disk, the read may be that of a purge, and the damaged file has freed space.
        guard !topic.isRebuilding, let gap = topic.set.gaps.first,
            writer.hasSpace(for: bytes) || topic.reads.needsGap
        else { return }
        topic.isRebuilding = true
        let end = { [end = begin(topic, lane)] (outcome: IndexWriter.Outcome) in
            topic.isRebuilding = false
            end(outcome)
        }
        let reader = GapReader(gap, of: topic, bytesMax: bytes, groups, diskReads) {
            [writer] index in
            guard let index else { return end(.abandoned) }
            let source: IndexWriter.Source = { index.extract(&$0, most: $1) { _ in false } }
            writer.write(gap.lowerBound..<index.next, of: topic, from: source, completion: end)
        }
        reader.read()
    }

    private func merge(_ topic: TopicFiles, _ lane: Lane) {
        guard topic.parts.count >= MergePlan.inputCounts.lowerBound else { return }
        let bytesMax = store.tuning.fileBytesMax
        let busy = Set(topic.parts.filter(\.isBusy).map(\.file.path))
        let merges = topic.set.merges(bytesMax: bytesMax) { busy.contains($0.path) }
        let fitting = merges.filter { inputs in
            let bytes = inputs.reduce(0) { $0 + $1.byteCount }
            return (bytes > bytesMax / 8) == (lane.kind == .largeMerge)
                && writer.hasSpace(for: bytes)
        }
        guard let inputs = fitting.max(by: { $0.count < $1.count }) else { return }
        writer.merge(inputs, of: topic, completion: begin(topic, lane))
    }

    private func rewrite(_ topic: TopicFiles, _ lane: Lane) {
        let parts = topic.parts.filter { !$0.isBusy && writer.hasSpace(for: $0.file.byteCount) }
        // The file that was written first has the oldest erasure, which must not starve.
        let erased = parts.filter(\.hasErased).min { $0.file.last.index < $1.file.last.index }
        guard let part = erased ?? parts.first(where: \.isHalfDead) else { return }
        writer.merge([part.file], of: topic, completion: begin(topic, lane))
    }

    // MARK: Filters

    /// Loads the newest missing filter that fits, also on a follower, which may soon lead.
    private func loadFilter(_ topic: TopicFiles, _ lane: Lane) {
        let share = groups.subjectBudget.filterShare
        let missing = topic.parts.filter { $0.filter == nil && $0.file.filterByteCount <= share }
        if let newest = missing.last, !isIdle(topic) { dropIdleFilters(for: newest) }
        guard let part = missing.last(where: store.hasSpaceForFilter) else { return }
        load(IndexPass(loadingFilterOf: part.file), topic, completion: begin(topic, lane))
    }

    private func load(
        _ pass: IndexPass,
        _ topic: TopicFiles,
        completion: @escaping (IndexWriter.Outcome) -> Void
    ) {
        store.jobs.run(.step(pass)) { [unowned self] result in
            guard topic.isAttached, !shard.isStopping, let part = topic.part(at: pass.path) else {
                return completion(.abandoned)
            }
            if case .advanced = result { return load(pass, topic, completion: completion) }
            if case .damaged(let path) = result { store.didFindDamage(in: path, of: topic) }
            guard case .finished(_, let filter?) = result else { return completion(.abandoned) }
            store.setFilter(filter, of: part)
            completion(.written)
        }
    }

    private func isIdle(_ topic: TopicFiles) -> Bool {
        !topic.wasProbed && topic.probedAt.map { $0 + Self.filterIdleTime <= shard.now } ?? true
    }

    private func dropIdleFilters(for part: TopicFiles.Part) {
        guard !store.hasSpaceForFilter(of: part), reclaimAt <= shard.now else { return }
        reclaimAt = shard.now + .milliseconds(100)
        let idle = store.topics.values.filter(isIdle).sorted { $0.slot < $1.slot }
        for other in idle.flatMap(\.parts) where !store.hasSpaceForFilter(of: part) {
            store.setFilter(nil, of: other)
        }
    }

    var metrics: [Metric] {
        [
            .counter(
                "wiber_index_files_written_total",
                "Index files written, including the results of merges.",
                writer.written.files
            ),
            .counter(
                "wiber_index_written_bytes_total",
                "Size of all index files written.",
                writer.written.bytes
            ),
        ]
    }
}
