package import WiberBase
package import WiberIndexFiles
import WiberLog
import WiberShardContext
import WiberStorage
package import WiberTopic

/// Owns the files of all subject indexes on this node (docs/design/subject-index.md#index-files).
///
/// A file has the rows of exactly those messages in its range that existed at its last entry. Each
/// file waits for its replica, is attached to it, or is in the trash. ``SubjectUpkeep`` writes them.
package final class SubjectStore: TopicComponent {
    /// Less than the time for which a topic stays active, so that a review follows every change.
    private static let reviewInterval = Instant.Span.milliseconds(500)

    private let shard: ShardContext
    private let log: LogScheduler
    private let disk: DiskHealth
    private let groups: GroupTable
    let jobs: IndexJobs
    let reads: IndexReads
    let trash: IndexTrash

    private(set) var topics: [GroupSlot: TopicFiles] = [:]
    /// The topics that may have work for ``SubjectUpkeep``.
    var changed = TopicQueue()
    /// Gets a topic whose index may grow again, because rows have been written.
    package var onSpace: (GroupSlot) -> Void = { _ in }
    /// The files that wait for their replica's activation, entries or settings.
    private var waiting: [GroupID: [IndexFile]] = [:]
    /// The erasures that may have left the log before an earlier process had finished them.
    private var inherited: [GroupSlot: Erasure] = [:]
    private var damageCount: UInt64 = 0
    /// Whether this node has had any index file or lasting index since its start.
    private(set) var isInUse = false

    init(_ lower: ReplicaDependencies, _ groups: GroupTable) {
        shard = lower.shard
        log = lower.storage.log
        disk = lower.storage.disk
        self.groups = groups
        jobs = IndexJobs(shard)
        reads = IndexReads(shard, groups, jobs)
        trash = IndexTrash(shard, disk, jobs)
        reads.onDamage = { [unowned self] in didFindDamage(in: $0, of: $1) }
    }

    /// The size of a topic's index files, in bytes.
    package func fileBytes(_ slot: GroupSlot) -> Int {
        topics[slot]?.parts.reduce(0) { $0 + $1.file.byteCount } ?? 0
    }

    /// A topic and its files refer to each other.
    deinit { for topic in topics.values { topic.group.topic.useStoredRows(nil, before: .zero) } }

    var tuning: IndexTuning {
        IndexTuning(budget: groups.subjectBudget.limit, diskQuota: shard.diskLimits.quota)
    }

    /// Takes the host's result for a `.runIndex` effect.
    package func jobCompleted(_ token: UInt64, _ result: IndexJob.Result) {
        jobs.didComplete(token, result)
    }

    // MARK: Attaching

    /// Takes the files that the last process has left, before any replica is activated.
    package func load(_ directory: IndexDirectory) {
        for file in directory.files {
            waiting[file.group, default: []].append(file)
            disk.indexFileBytes += file.byteCount
        }
        for path in directory.leftovers { trash.add(path, header: nil) }
        isInUse = !waiting.isEmpty || !trash.isEmpty
    }

    /// Attaches a replica's files if it needs an index, and discards them if it needs none.
    ///
    /// - Returns: `false` if the index must not be built yet, because the replica is about to apply
    ///   the entries that its files reflect.
    @discardableResult
    package func prepare(_ slot: GroupSlot) -> Bool {
        let isWanted = groups.withTopic(slot) { $0.wantsLastingIndex }
        guard isWanted || isInUse else { return true }
        if let topic = topics[slot] {
            if isWanted, topic.isAttached { return true }
            detach(topic)
        }
        let group = groups[slot]
        guard isWanted || waiting[group.id] != nil, group.memberID != nil else { return true }
        let files = filesMatchingLog(group)
        guard files.allSatisfy({ $0.last.index <= group.applied }) else { return !isWanted }
        // Settings that this node has yet to replay may need the index.
        guard isWanted || !groups.withTopic(slot, { $0.limitsWait }) else { return true }
        waiting[group.id] = nil
        if files.contains(where: predatesLog) {
            let entry = logStart(group.id).previous
            inherited[slot] = Erasure(first: .zero, end: Sequence(.max), entry: entry)
        }
        let set = IndexFileSet(isWanted ? files : [])
        let used = Set(set.files.map(\.path))
        for file in files where !used.contains(file.path) { trash.add(file) }
        if isWanted { attach(set, slot) }
        return true
    }

    /// Discards the waiting files whose last entry the log has lost, and returns the others.
    private func filesMatchingLog(_ group: Group) -> [IndexFile] {
        guard let all = waiting[group.id] else { return [] }
        var matching: [IndexFile] = []
        for file in all {
            let term = log.groups.term(group.id, at: file.last.index)
            let isKnown = term.map { $0 == file.last.term } ?? predatesLog(file)
            let isAhead = file.last.index > group.applied
            if isKnown, isAhead || file.range.upperBound <= group.topic.appliedNextSequence {
                matching.append(file)
            } else {
                trash.add(file.path, header: nil, countedBytes: file.byteCount)
            }
        }
        waiting[group.id] = matching
        return matching
    }

    private func logStart(_ id: GroupID) -> LogIndex {
        let skipped = groups.slotOfGroup[id].map { groups[$0].skippedTo }
        return max(log.groups.firstIndex(id) ?? LogIndex(1), skipped ?? .zero)
    }

    /// Whether entries after the file's last one have left the log.
    private func predatesLog(_ file: IndexFile) -> Bool {
        file.last.index < logStart(file.group).previous
    }

    private func attach(_ set: IndexFileSet, _ slot: GroupSlot) {
        let topic = TopicFiles(set, slot, groups[slot], seed: groups.subjectBudget.seed, reads)
        topics[slot] = topic
        isInUse = true
        groups[slot].topic.useStoredRows(topic, before: set.end)
        review(topic)
        if set.end > .zero { groups.markDirty(slot) }
    }

    private func detach(_ topic: TopicFiles) {
        topics[topic.slot] = nil
        if topic.isAttached { topic.group.topic.useStoredRows(nil, before: .zero) }
        for part in topic.parts {
            setFilter(nil, of: part)
            waiting[topic.group.id, default: []].append(part.file)
        }
        for file in topic.outputs { abandon(file, of: topic) }
        reads.retry(topic)
    }

    /// Discards the files of a replica that is removed, or replaced by a snapshot.
    package func didRetire(_ slot: GroupSlot) {
        reset(slot)
        discardWaiting(groups[slot].id)
    }

    package func reset(_ slot: GroupSlot) {
        if let topic = topics[slot] { detach(topic) }
        inherited[slot] = nil
    }

    private func discardWaiting(_ id: GroupID) {
        for file in waiting.removeValue(forKey: id) ?? [] { trash.add(file) }
    }

    // MARK: Sweeping

    /// Follows a topic's settings and deletions.
    package func sweep(_ slot: GroupSlot) {
        prepare(slot)
        if let topic = topics[slot], topic.reviewAt <= shard.now { review(topic) }
    }

    /// Discards the files of replicas that this node no longer has, and continues old erasures.
    func sweep() {
        for id in waiting.keys.sorted() where !log.groups.isRegistered(id) { discardWaiting(id) }
        for (slot, erasure) in inherited.sorted(by: { $0.key < $1.key }) where erase(erasure, slot)
        {
            inherited[slot] = nil
        }
    }

    /// Drops the files and gaps without messages, and notes the files that are half dead.
    private func review(_ topic: TopicFiles) {
        topic.reviewAt = shard.now + Self.reviewInterval
        if topic.wasProbed { topic.probedAt = shard.now }
        topic.wasProbed = false
        // A gap stays during its rebuild, so that no merge covers it at the same time.
        var empty = topic.set.gaps.filter { !topic.isRebuilding && liveCount(in: $0, topic) == 0 }
        for part in topic.parts where !part.isBusy {
            let count = liveCount(in: part.file.range, topic)
            part.isHalfDead = count <= part.messageCount / 2
            if count == 0 { empty.append(part.file.range) }
        }
        if !empty.isEmpty { change(topic) { for range in empty { $0.cover(range, with: nil) } } }
        reads.retry(topic)
        changed.add(topic)
    }

    func liveCount(in range: Range<Sequence>, _ topic: TopicFiles) -> UInt64 {
        groups.withTopic(topic.slot) { $0.liveCount(from: range.lowerBound, to: range.upperBound) }
    }

    // MARK: Changing the files

    /// Changes a topic's files, and discards those that it no longer has.
    func change(_ topic: TopicFiles, _ body: (inout IndexFileSet) -> Void) {
        for part in topic.change(body) {
            setFilter(nil, of: part)
            trash.add(part.file)
        }
        reads.retry(topic)
        changed.add(topic)
    }

    /// Discards a file that was being written, unless that has been done.
    func abandon(_ file: IndexFile, of topic: TopicFiles) {
        guard let position = topic.outputs.firstIndex(of: file) else { return }
        trash.add(file.path, header: topic.outputs.remove(at: position))
    }

    /// Replaces a damaged file with a gap, unless the topic no longer uses it.
    func didFindDamage(in path: String, of topic: TopicFiles) {
        guard topic.isAttached, topic.part(at: path) != nil else { return }
        change(topic) { $0.discard(path: path) }
        damageCount += 1
        let metadata = [("path", path), ("action", "rebuilding it from the log")]
        shard.trace(.warning, "file of a subject index is damaged", metadata)
    }

    /// Replaces a file's filter in memory, and keeps none that would exceed the filters' share.
    func setFilter(_ filter: IndexFilter?, of part: TopicFiles.Part) {
        let budget = groups.subjectBudget
        if part.filter.take() != nil { budget.filterBytes -= part.file.filterByteCount }
        guard let filter, hasSpaceForFilter(of: part) else { return }
        part.filter = filter
        budget.filterBytes += part.file.filterByteCount
    }

    func hasSpaceForFilter(of part: TopicFiles.Part) -> Bool {
        let budget = groups.subjectBudget
        return budget.filterBytes + part.file.filterByteCount <= budget.filterShare
    }

    // MARK: Erasure

    /// Whether files of an earlier process may hold subjects whose erasure the log no longer lists.
    package var owesErasures: Bool {
        !inherited.isEmpty || trash.mayHold { _ in false }
            || waiting.values.contains { $0.contains(where: predatesLog) }
    }

    /// Has the files rewritten that may hold erased subjects, and returns whether none is left.
    ///
    /// An empty erasure stands for those that a snapshot has skipped.
    package func erase(_ erasure: Erasure, _ slot: GroupSlot) -> Bool {
        if Mutant.erasedSubjectIndexed.isOn { return true }
        let id = groups[slot].id
        guard erasure.first < erasure.end else { return !trash.mayHold { $0.group == id } }
        func isAffected(_ file: IndexFile) -> Bool {
            file.group == id && file.last.index < erasure.entry
                && file.range.overlaps(erasure.first..<erasure.end)
        }
        var isPending = waiting[id]?.contains(where: isAffected) ?? false
        if let topic = topics[slot] {
            for part in topic.parts where isAffected(part.file) {
                if !part.hasErased, hasDeletions(in: part.file.range, slot) {
                    part.hasErased = true
                    changed.add(topic)
                }
                if part.hasErased { isPending = true }
            }
            if topic.outputs.contains(where: isAffected) { isPending = true }
        }
        return !isPending && !trash.mayHold(where: isAffected)
    }

    private func hasDeletions(in range: Range<Sequence>, _ slot: GroupSlot) -> Bool {
        groups.withTopic(slot) {
            max(range.lowerBound, Sequence(1)) < $0.firstSequence
                || $0.goneCount(from: range.lowerBound, to: range.upperBound) > 0
        }
    }

    // MARK: Metrics

    var metrics: [Metric] {
        [
            .gauge(
                "wiber_index_files",
                "Files of subject indexes in use.",
                topics.values.reduce(0) { $0 + $1.parts.count }
            ),
            .gauge(
                "wiber_index_file_bytes",
                "Size of the files of subject indexes.",
                disk.indexFileBytes
            ),
            .gauge(
                "wiber_index_filter_bytes",
                "Memory used by the filters of index files, in bytes.",
                groups.subjectBudget.filterBytes
            ),
            .gauge(
                "wiber_index_unwritten_bytes",
                "Memory used by index rows that are not in a file yet, in bytes.",
                groups.subjectBudget.unwrittenBytes
            ),
            .gauge(
                "wiber_index_gaps",
                "Ranges of messages whose index file is being rebuilt. Lookups in them wait.",
                topics.values.reduce(0) { $0 + $1.set.gaps.count }
            ),
            .counter(
                "wiber_index_reads_total",
                "Lookups that were answered from index files.",
                reads.answerCount
            ),
            .counter(
                "wiber_index_damaged_files_total",
                "Index files that were damaged, and were rebuilt from the log.",
                damageCount
            ),
        ]
    }
}
