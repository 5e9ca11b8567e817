import WiberBase
import WiberDedup
import WiberLog
import WiberShardContext
import WiberStorage
import WiberTopic

/// Writes, merges and rebuilds the files of message IDs, and sizes their filters (decision 57).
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
        var next: LogIndex
        var records: [IDRecord] = []

        init(_ older: OlderIDs, _ gap: ClosedRange<Timestamp>, from next: LogIndex) {
            self.older = older
            self.gap = gap
            self.next = next
        }
    }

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
            let topics = store.topics.values.sorted { $0.slot < $1.slot }
            let hasStarted = lane == .rebuild ? rebuild(topics) : tidy(topics)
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
    private func tidy(_ topics: [OlderIDs]) -> Bool {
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

    private func rebuild(_ topics: [OlderIDs]) -> Bool {
        for older in topics {
            guard let gap = older.files.gaps.first else { continue }
            let first = log.groups.firstIndex(groups[older.slot].id, since: gap.lowerBound)
            dueAt[Lane.rebuild.rawValue] = .distantFuture
            read(Rebuild(older, gap, from: first ?? LogIndex(1)))
            return true
        }
        return false
    }

    /// Reads the log until the gap ends, or until there are enough IDs for a file.
    private func read(_ task: Rebuild) {
        let id = groups[task.older.slot].id
        task.next = max(task.next, log.groups.firstIndex(id) ?? task.next)
        while let chunk = log.groups.chunk(id, at: task.next) {
            if take(chunk, task) { return }
        }
        guard task.next <= log.groups.lastIndex(id) ?? .zero else {
            return finish(task, through: task.gap.upperBound)
        }
        guard let plan = log.groups.plan(id, from: task.next, byteBudget: 256 << 10) else {
            return end(.rebuild, pause: .seconds(1))
        }
        diskReads.read(plan, .trimmable) { [unowned self] chunks in
            guard store.isCurrent(task.older), let chunks, !chunks.isEmpty else {
                return end(.rebuild, pause: .milliseconds(100))
            }
            if !chunks.contains(where: { take($0, task) }) { read(task) }
        }
    }

    /// Collects the IDs of a chunk, and returns whether that has finished the reading.
    private func take(_ chunk: Chunk, _ task: Rebuild) -> Bool {
        let rule = DedupRule(groups[task.older.slot].configuration)
        rule.forEachRecord(in: chunk, since: task.gap.lowerBound, shard.digester) {
            if $0.time <= task.gap.upperBound { task.records.append($0) }
        }
        shard.work.charge(bytes: chunk.bytes.count)
        task.next = chunk.header.index.next
        if chunk.lastTime >= task.gap.upperBound {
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
