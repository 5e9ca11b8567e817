package import WiberBase
package import WiberDedup
import WiberLog
import WiberShardContext
import WiberStorage
package import WiberTopic

/// Keeps the message IDs that do not fit into memory in files, and looks them up
/// (docs/design/deduplication.md#files-of-ids).
///
/// Every replica does this on its own, and only with committed IDs. ``IDUpkeep`` writes the files.
package final class IDStore: TopicComponent {
    private let shard: ShardContext
    private let log: LogScheduler
    private let disk: DiskHealth
    private let groups: GroupTable
    private let readIndex: ReadIndex

    /// The topics that have IDs outside memory.
    private(set) var topics: [GroupSlot: OlderIDs] = [:]
    /// The files of replicas that are not active.
    private var inactiveFiles: [GroupID: [IDFile]] = [:]
    private var obsoletePaths: [String] = []
    private var scheduledLookups: [OlderIDs] = []
    private var completions: [UInt64: (IDJob.Result) -> Void] = [:]
    private var counters = Counters()
    /// Grows whenever a file or a gap comes or goes.
    private(set) var version = 0

    private struct Counters {
        var lookups: UInt64 = 0
        var falseMatches: UInt64 = 0
        var damagedFiles: UInt64 = 0
    }

    init(_ lower: ReplicaDependencies, _ groups: GroupTable, _ readIndex: ReadIndex) {
        shard = lower.shard
        log = lower.storage.log
        disk = lower.storage.disk
        self.groups = groups
        self.readIndex = readIndex
    }

    /// A topic's IDs outside memory, or `nil` if it has none.
    package subscript(slot: GroupSlot) -> OlderIDs? { topics.isEmpty ? nil : topics[slot] }

    /// The size of a topic's files, in bytes.
    package func fileBytes(_ slot: GroupSlot) -> Int {
        self[slot]?.files.files.reduce(0) { $0 + $1.byteCount } ?? 0
    }

    // MARK: Activation

    /// Takes the files that the last process has left, before any replica is activated.
    package func load(_ directory: IDDirectory) {
        for file in directory.files { inactiveFiles[file.group, default: []].append(file) }
        obsoletePaths = directory.leftovers
    }

    /// Adopts the files that match a replica's log, before the log is replayed.
    ///
    /// `start` is the start of the deduplication window.
    func adoptFiles(_ slot: GroupSlot, since start: Timestamp) {
        let id = groups[slot].id
        guard let all = inactiveFiles.removeValue(forKey: id) else { return }
        let first = log.groups.firstIndex(id) ?? .zero
        let valid = all.filter {
            $0.last.index < first || log.groups.term(id, at: $0.last.index) == $0.last.term
        }
        let older = OlderIDs(fileSet(valid, since: start, slot), slot, self)
        obsoletePaths += all.filter { !older.files.contains([$0]) }.map(\.path)
        change(older) { _ in }
    }

    /// Records a gap for the IDs before the log's `first` entry, which later entries repeat.
    ///
    /// `start` is the start of the deduplication window.
    func didFindStart(_ first: ChunkHeader, since start: Timestamp, _ slot: GroupSlot) {
        if Mutant.relocatedDigestsForgotten.isOn { return }
        let since = max(start, groups.withTopic(slot) { $0.ids.recentSince })
        guard first.followsDigests, first.index > LogIndex(1), since <= first.baseTime else {
            return
        }
        change(olderIDs(slot)) { $0.addGap(since...first.baseTime) }
    }

    /// Records that a replica has deleted segments, perhaps before it got their relocations.
    func didFollowTrim(_ slot: GroupSlot) { self[slot]?.completeness = .unknown }

    /// Makes sure that a replica has applied the relocations of all segments that it lacks.
    ///
    /// Those were committed before any replica deleted the segments, so a read index covers them.
    private func confirm(_ older: OlderIDs) {
        let slot = older.slot
        guard older.completeness == .unknown, groups[slot].raft != nil else { return }
        if log.groups.firstIndex(groups[slot].id) == LogIndex(1), groups[slot].skippedTo == .zero {
            return didConfirm(older)
        }
        guard groups[slot].leader != nil else { return }
        older.completeness = .requested
        readIndex.request(slot) { [unowned self] result in
            guard isCurrent(older), older.completeness == .requested else { return }
            older.completeness = .unknown
            if case .applied = result { didConfirm(older) }
        }
    }

    private func didConfirm(_ older: OlderIDs) {
        older.completeness = .confirmed
        version += 1
    }

    /// Keeps a replay within the budget, by leaving the IDs so far to be read again later.
    func didReplay(through index: LogIndex, _ slot: GroupSlot) {
        guard !groups.withTopic(slot, { $0.ids.hasSpace }) else { return }
        let (since, last) = groups.withTopic(slot) {
            ($0.ids.recentSince, $0.ids.oldest($0.ids.recentCount(through: index)).last?.last?.time)
        }
        if let last { change(olderIDs(slot)) { $0.addGap(since...last) } }
    }

    /// Sets a replica's files aside, until it is activated again or removed.
    package func didRetire(_ slot: GroupSlot) {
        guard let older = topics.removeValue(forKey: slot) else { return }
        for file in older.files.files { inactiveFiles[file.group, default: []].append(file) }
        account(for: older.files, sign: -1)
    }

    package func reset(_ slot: GroupSlot) { didRetire(slot) }

    // MARK: Changing the files

    /// Returns a topic's IDs outside memory, which are new and empty if it has none.
    func olderIDs(_ slot: GroupSlot) -> OlderIDs {
        if let older = topics[slot] { return older }
        let older = OlderIDs(fileSet([], since: .zero, slot), slot, self)
        topics[slot] = older
        // A spill can choose a sleeping topic, and each topic in this table needs its sweeps.
        groups.requestSweep(of: slot)
        return older
    }

    /// Changes a topic's files, and updates the topic and the budgets.
    func change(_ older: OlderIDs, _ body: (inout IDFileSet) -> Void) {
        if topics.updateValue(older, forKey: older.slot) != nil {
            account(for: older.files, sign: -1)
        }
        body(&older.files)
        account(for: older.files, sign: 1)
        groups[older.slot].topic.ids.didSpill(
            through: older.files.through,
            older.files.spans,
            isIncomplete: !older.files.gaps.isEmpty
        )
        groups.markDirty(older.slot)
        if !older.files.gaps.isEmpty { groups.markActive(older.slot) }
    }

    /// Has a file deleted that no topic uses.
    func remove(_ path: String) { obsoletePaths.append(path) }

    /// Replaces a damaged file with a gap, unless it has been deleted on purpose.
    func didFindDamage(in path: String, of older: OlderIDs) {
        var wasInUse = false
        change(older) { wasInUse = $0.discard(path: path) }
        guard wasInUse else { return }
        counters.damagedFiles += 1
        remove(path)
        let metadata = [("path", path), ("action", "rebuilding it from the log")]
        shard.trace(.warning, "file of message IDs is damaged", metadata)
    }

    /// Forgets a topic that has neither files nor gaps.
    func dropIfEmpty(_ older: OlderIDs) { if older.files.isEmpty { topics[older.slot] = nil } }

    /// Prepares the reading of gaps, and drops the files whose IDs have expired.
    package func sweep(_ slot: GroupSlot) {
        guard let older = self[slot] else { return }
        groups.requestSweep(of: slot)
        if !older.files.gaps.isEmpty { confirm(older) }
        let limit = groups.withTopic(slot) { $0.ids.expiredBefore }
        guard older.files.hasExpired(before: limit) else { return }
        change(older) { obsoletePaths += $0.expire(before: limit) }
        guard older.files.isEmpty else { return }
        topics[slot] = nil
        // A start measures the window from the end of the segments, and would replay these IDs.
        log.segments.flush(groups[slot].id)
    }

    /// Deletes obsolete files, and those of replicas that this node no longer has.
    package func removeFiles() {
        for id in inactiveFiles.keys.sorted() where !log.groups.isRegistered(id) {
            obsoletePaths += inactiveFiles.removeValue(forKey: id)?.map(\.path) ?? []
        }
        guard !obsoletePaths.isEmpty else { return }
        run(.remove(obsoletePaths)) { _ in }
        obsoletePaths = []
    }

    private func fileSet(_ files: [IDFile], since: Timestamp, _ slot: GroupSlot) -> IDFileSet {
        let (store, seed) = (log.superblock.storeID, groups.dedupBudget.seed)
        return IDFileSet(files, since: since, store: store, group: groups[slot].id, seed: seed)
    }

    private func account(for files: IDFileSet, sign: Int) {
        groups.dedupBudget.filterBytes += sign * files.filterBytes
        disk.idFileBytes += sign * files.files.reduce(0) { $0 + $1.byteCount }
        version += 1
    }

    // MARK: Jobs

    /// Whether this is still the state of an active replica.
    func isCurrent(_ older: OlderIDs) -> Bool { topics[older.slot] === older }

    func scheduleLookup(_ older: OlderIDs) { scheduledLookups.append(older) }

    /// Starts the lookups that this turn's publishes wait for.
    package func startLookups() {
        while let older = scheduledLookups.popLast() {
            let (queries, through) = (older.takeQueries(), older.files.through)
            guard isCurrent(older), !queries.isEmpty else { continue }
            older.isLookingUp = true
            // Several jobs overlap on a slow disk. The topic goes on when all of them have ended.
            let size = max(16, queries.count / ReadScheduler.threadCount)
            var unfinished = (queries.count + size - 1) / size
            for start in stride(from: 0, to: queries.count, by: size) {
                let part = Array(queries[start...].prefix(size))
                lookUp(.lookup(part), older.slot) { [unowned self] result in
                    unfinished -= 1
                    if unfinished == 0 { older.isLookingUp = false }
                    guard isCurrent(older) else { return }
                    if unfinished == 0 { groups.markDirty(older.slot) }
                    if case .damaged(let path) = result { didFindDamage(in: path, of: older) }
                    guard case .found(let records) = result else { return }
                    for (query, record) in zip(part, records) {
                        older.didLookUp(query.digest, found: record, through: through)
                    }
                    counters.lookups += UInt64(records.count)
                    counters.falseMatches += UInt64(records.count { $0 == nil })
                }
            }
        }
    }

    /// Finds the newest record of each digest among the entries that are applied now.
    ///
    /// `completion` may be called at once. It gets `nil` if a file is unavailable for the moment.
    package func find(
        _ digests: [Digest128],
        _ slot: GroupSlot,
        completion: @escaping ([IDRecord?]?) -> Void
    ) {
        let applied = groups[slot].applied
        let recent = groups.withTopic(slot) { topic in
            digests.map { topic.ids.recentRecord(of: $0, through: applied) }
        }
        guard let older = self[slot] else { return completion(recent) }
        guard older.files.gaps.isEmpty else { return completion(nil) }
        let queries = digests.map {
            (digest: $0, files: older.files.candidates(for: $0, after: .zero))
        }
        guard queries.contains(where: { !$0.files.isEmpty }) else { return completion(recent) }
        lookUp(.lookup(queries), slot) { [unowned self] result in
            if case .damaged(let path) = result, isCurrent(older) {
                didFindDamage(in: path, of: older)
            }
            guard case .found(let stored) = result else { return completion(nil) }
            completion(zip(recent, stored).map { $0 ?? $1 })
        }
    }

    func run(_ job: IDJob, completion: @escaping (IDJob.Result) -> Void) {
        let token = shard.token()
        completions[token] = completion
        shard.emit(.runIDs(token: token, job))
    }

    /// Runs a lookup, once its topic has its turn among all reads.
    private func lookUp(
        _ job: IDJob,
        _ slot: GroupSlot,
        completion: @escaping (IDJob.Result) -> Void
    ) {
        let token = shard.token()
        completions[token] = completion
        let effect = ShardEffect.runIDs(token: token, job)
        shard.emit(read: effect, token: token, of: groups[slot].id, in: groups[slot].account)
    }

    /// Takes the host's result for a `.runIDs` effect.
    package func jobCompleted(_ token: UInt64, _ result: IDJob.Result) {
        shard.didFinishRead(token)
        completions.removeValue(forKey: token)?(result)
    }

    // MARK: Metrics

    var metrics: [Metric] {
        let files = topics.values.flatMap(\.files.files)
        return [
            .gauge(
                "wiber_dedup_ids_in_memory",
                "Message IDs that this node keeps in memory.",
                groups.dedupBudget.recentCount
            ),
            .gauge(
                "wiber_dedup_ids_on_disk",
                "Message IDs that this node keeps in files.",
                files.reduce(0) { $0 + $1.count }
            ),
            .gauge("wiber_dedup_file_bytes", "Size of the files of message IDs.", disk.idFileBytes),
            .counter(
                "wiber_dedup_disk_lookups_total",
                "Message IDs that were looked up in files.",
                counters.lookups
            ),
            .counter(
                "wiber_dedup_false_matches_total",
                "Lookups in files that found nothing. Raise dedup_memory to reduce them.",
                counters.falseMatches
            ),
            .counter(
                "wiber_dedup_damaged_files_total",
                "Files of message IDs that were damaged, and were rebuilt from the log.",
                counters.damagedFiles
            ),
        ]
    }
}
