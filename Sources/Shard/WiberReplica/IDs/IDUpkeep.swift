import WiberBase
import WiberDedup
import WiberLog
import WiberShardContext
import WiberStorage
import WiberTopic

/// Writes, merges and rebuilds the files of message IDs, and sizes their filters
/// (docs/design/deduplication.md#files-of-ids).
package final class IDUpkeep {
    private let shard: ShardContext
    private let log: LogScheduler
    private let disk: DiskHealth
    private let diskReads: DiskReads
    private let groups: GroupTable
    private let store: IDStore

    /// A kind of work.
    ///
    /// One task of each kind runs at a time, and their steps take turns.
    private enum Lane: Int, CaseIterable {
        /// Moves IDs from memory to a file.
        case spill
        /// Writes a file for a gap, from the log.
        case rebuild
        /// Merges files, or builds a filter.
        case tidy
    }

    /// The filter of a pass in progress.
    private final class PassState {
        let lane: Lane
        let older: OlderIDs
        var filter: BloomFilter

        init(_ lane: Lane, _ older: OlderIDs, _ filter: BloomFilter) {
            self.lane = lane
            self.older = older
            self.filter = filter
        }
    }

    /// The IDs of a gap that have been read from the log so far.
    private final class Rebuild {
        let older: OlderIDs
        let gap: ClosedRange<Timestamp>
        /// The sequence to read next, or `nil` until the start of the gap has been found.
        var next: Sequence?
        var records: [IDRecord] = []

        init(_ older: OlderIDs, _ gap: ClosedRange<Timestamp>, from next: Sequence?) {
            self.older = older
            self.gap = gap
            self.next = next
        }
    }

    /// The size of one read of a gap, in bytes.
    private static let readBytes = 256 << 10

    /// The most IDs in a new file.
    ///
    /// Each step of its pass scans all of them.
    private static let newFileCountMax = 512 << 10
    private static let filterBitsMax = 32

    /// The time from which each lane may start a task; the distant future while one runs.
    private var dueAt = [Instant](repeating: .zero, count: Lane.allCases.count)
    /// The version of the store at which each lane last found nothing to do.
    private var idleAt = [Int](repeating: 0, count: Lane.allCases.count)

    private var budget: DedupBudget { groups.dedupBudget }
    private var newFileCount: Int { min(Self.newFileCountMax, budget.spillCount / 2) }

    init(_ lower: ReplicaDependencies, _ groups: GroupTable, _ store: IDStore) {
        shard = lower.shard
        log = lower.storage.log
        disk = lower.storage.disk
        diskReads = lower.storage.diskReads
        self.groups = groups
        self.store = store
    }

    /// Starts the tasks that are due, at the end of a turn.
    package func advance() {
        if budget.recentCount > budget.spillCount, mayStart(.spill) { spill() }
        guard !store.topics.isEmpty else { return }
        for lane in [Lane.rebuild, .tidy] where idleAt[lane.rawValue] != store.version {
            guard mayStart(lane) else { continue }
            let hasStarted = lane == .rebuild ? rebuild() : tidy()
            if !hasStarted { idleAt[lane.rawValue] = store.version }
        }
    }

    private func mayStart(_ lane: Lane) -> Bool {
        dueAt[lane.rawValue] <= shard.now && !shard.isStopping
    }

    // MARK: Choosing the work

    /// Moves the oldest committed IDs of the topic that has the most.
    private func spill() {
        var largest = (slot: GroupSlot.meta, count: 0)
        for slot in groups.indices {
            let applied = groups[slot].applied
            let count = groups.withTopic(slot) { $0.ids.recentCount(through: applied) }
            if count > largest.count { largest = (slot, count) }
        }
        let (since, records) = groups.withTopic(largest.slot) {
            ($0.ids.recentSince, $0.ids.oldest(min(largest.count, newFileCount)))
        }
        guard let last = records.last?.last else {
            dueAt[Lane.spill.rawValue] = shard.now + .milliseconds(10)
            return
        }
        write(records, since...last.time, .spill, store.olderIDs(largest.slot))
    }

    /// Builds a missing filter, resizes one, or merges files, and returns whether any was needed.
    private func tidy() -> Bool {
        let topics = store.topics.values.sorted { $0.slot < $1.slot }
        let isOver = budget.filterBytes > budget.limit / 2
        let total = idsOnDisk
        for older in topics {
            for (file, bytes) in older.files.filterSizes {
                let fitting = filterBytes(for: file.count, among: total)
                guard bytes < fitting / 2 || isOver && bytes > fitting else { continue }
                begin(IDPass(reading: file), .tidy, older)
                return true
            }
        }
        for older in topics where !disk.lacksSpace {
            let window = groups[older.slot].configuration.dedupWindow
            guard let inputs = older.files.mergeInputs(window: window) else { continue }
            begin(older.files.pass(merging: inputs, number: shard.token()), .tidy, older)
            return true
        }
        return false
    }

    private var idsOnDisk: Int {
        store.topics.values.reduce(0) { $1.files.files.reduce($0) { $0 + $1.count } }
    }

    /// The size of a new filter for `count` of the `total` IDs on disk.
    ///
    /// All filters of this size fill three quarters of their budget, so that the IDs can grow by a
    /// third before any filter must be rebuilt.
    private func filterBytes(for count: Int, among total: Int) -> Int {
        let share = Double(budget.limit) * 3 / 8 * Double(count) / Double(max(count, total, 1))
        let bytes = min(Int(share), count * Self.filterBitsMax / 8, budget.limit / 4)
        return max(32, bytes)
    }

    // MARK: Reading a gap from the log

    private func rebuild() -> Bool {
        let waiting = store.topics.values.lazy.filter {
            $0.completeness == .confirmed && !$0.files.gaps.isEmpty
        }
        guard let older = waiting.min(by: { $0.slot < $1.slot }), let gap = older.files.gaps.first
        else { return false }
        let start = groups.withTopic(older.slot) { $0.relocations.start(since: gap.lowerBound) }
        dueAt[Lane.rebuild.rawValue] = .distantFuture
        read(Rebuild(older, gap, from: start))
        return true
    }

    /// Reads the log until the gap ends, or until there are enough IDs for a file.
    private func read(_ task: Rebuild) {
        let slot = task.older.slot
        while true {
            let location =
                task.next.map { groups.locateRows(from: $0, slot, byteBudget: Self.readBytes) }
                ?? groups.locateEntry(at: task.gap.lowerBound, slot)
            switch location {
            case .chunk(let chunk): if take(chunk, task) { return }
            case .gap(let next): task.next = next
            case .plan(let plan): return read(plan, task)
            case .end: return finish(task, through: task.gap.upperBound)
            }
        }
    }

    private func read(_ location: ReadPlan, _ task: Rebuild) {
        var plan = location
        plan.bodiesFrom = LogIndex(.max)
        diskReads.read(plan, .trimmable) { [unowned self] chunks in
            guard store.isCurrent(task.older), task.older.completeness == .confirmed, let chunks,
                !chunks.isEmpty
            else { return end(.rebuild, pause: .milliseconds(100)) }
            if !chunks.contains(where: { take($0, task) }) { read(task) }
        }
    }

    /// Collects the IDs of an entry, and returns whether that has finished the reading.
    private func take(_ chunk: Chunk, _ task: Rebuild) -> Bool {
        let next = task.next ?? .zero
        var isPast = false
        chunk.forEachStoredRow(from: next) { row in
            isPast = row.time >= task.gap.upperBound
            if task.gap.contains(row.time), let record = IDRecord(row, in: chunk.header.index) {
                task.records.append(record)
            }
            return !isPast
        }
        shard.work.charge(bytes: chunk.bytes.count)
        task.next = chunk.end(ofRowsFrom: next)
        if isPast {
            finish(task, through: task.gap.upperBound)
        } else if task.records.count >= newFileCount, let last = task.records.last {
            finish(task, through: last.time)
        } else {
            return false
        }
        return true
    }

    private func finish(_ task: Rebuild, through: Timestamp) {
        let times = task.gap.lowerBound...through
        guard !task.records.isEmpty else {
            store.change(task.older) { $0.closeGap(times) }
            store.dropIfEmpty(task.older)
            return end(.rebuild)
        }
        let slices = stride(from: 0, to: task.records.count, by: 1_024).map {
            task.records[$0...].prefix(1_024)
        }
        write(slices, times, .rebuild, task.older)
    }

    // MARK: Passes

    private func write(
        _ records: [ArraySlice<IDRecord>],
        _ times: ClosedRange<Timestamp>,
        _ lane: Lane,
        _ older: OlderIDs
    ) {
        let index = records.last?.last?.index ?? .zero
        let term = log.groups.term(groups[older.slot].id, at: index) ?? .zero
        let last = EntryID(index: index, term: term)
        let number = shard.token()
        begin(
            older.files.pass(writing: records, times: times, last: last, number: number),
            lane,
            older
        )
    }

    private func begin(_ pass: IDPass, _ lane: Lane, _ older: OlderIDs) {
        dueAt[lane.rawValue] = .distantFuture
        let total = idsOnDisk + (pass.inputs.isEmpty ? pass.file.count : 0)
        let filter = BloomFilter(byteCount: filterBytes(for: pass.file.count, among: total))
        step(pass, PassState(lane, older, filter))
    }

    private func step(_ pass: IDPass, _ state: PassState) {
        store.run(.step(pass)) { [unowned self] result in
            let older = state.older
            guard store.isCurrent(older), older.files.contains(pass.inputs), !shard.isStopping
            else { return abandon(pass, state) }
            guard case .advanced(let next, let hashes) = result else {
                if case .damaged(let path) = result { store.didFindDamage(in: path, of: older) }
                return abandon(pass, state)
            }
            state.filter.insert(hashes)
            guard next.isFinished else { return step(next, state) }
            store.change(older) { $0.finish(next, filter: state.filter) }
            for input in next.inputs where next.isWriting { store.remove(input.path) }
            end(state.lane)
        }
    }

    private func abandon(_ pass: IDPass, _ state: PassState) {
        if pass.isWriting { store.remove(pass.file.path) }
        end(state.lane, pause: .milliseconds(100))
    }

    private func end(_ lane: Lane, pause: Instant.Span = .seconds(0)) {
        dueAt[lane.rawValue] = shard.now + pause
    }
}
