package import WiberBase
import WiberLog
import WiberShardContext
import WiberStorage
import WiberTopic

/// Writes, restores and verifies the checkpoints of the local replicas
/// (docs/design/write-ahead-log.md#short-starts).
package final class TopicCheckpoints: TopicComponent {
    /// The log grows by at least this multiple of a checkpoint's size before the next is taken.
    private static let growthPerByte = 4
    /// The fraction of `reclaimBytesMin` that a file may waste, however small its topic is.
    private static let wasteDivisor = 4

    private let shard: ShardContext
    private let log: LogScheduler
    private let disk: DiskHealth
    private let diskReads: DiskReads
    private let groups: GroupTable

    private var states = TypedArray<GroupSlot, State>()
    private var writtenCount: UInt64 = 0
    private var damagedCount: UInt64 = 0

    private final class State {
        /// The entry that the file reflects, if there is a usable file.
        var stored: EntryID?
        /// The approximate size of that file, in bytes.
        var byteCount = 0
        /// The last entry up to which a start would replay no removals.
        var covered = LogIndex.zero
        /// Whether the file must be replaced, however little the log has grown.
        var isUnusable = false
        /// A checkpoint that waits until a start would count its entry as committed.
        var taken: (checkpoint: TopicCheckpoint, entry: EntryID, wasSynced: Bool)?
    }

    private var files: CheckpointWriter { log.segments.checkpoints }

    init(_ lower: ReplicaDependencies, _ groups: GroupTable) {
        shard = lower.shard
        log = lower.storage.log
        disk = lower.storage.disk
        diskReads = lower.storage.diskReads
        self.groups = groups
    }

    // MARK: Reading

    /// Restores the checkpoint of a replica whose log is about to be replayed from `start` on.
    ///
    /// - Returns: The last entry whose removals need no replay, or zero without a usable file.
    func restore(_ slot: GroupSlot, start: LogIndex) -> LogIndex {
        reset(slot)
        if Mutant.removalsForgotten.isOn { return .zero }
        let group = groups[slot]
        guard group.id != .meta, group.applied > .zero,
            let pages = try? log.readBlocking(files.plan(group.id)), !pages.isEmpty
        else { return .zero }
        let contents = CheckpointFile.contents(of: pages)
        files.account(contents.count, to: group.id)
        guard let entry = CheckpointFile.entry(of: pages),
            let checkpoint = contents.withUnsafeBytes({ try? TopicCheckpoint(decoding: $0) })
        else {
            didFindDamage(slot)
            return .zero
        }
        guard entry.index.next >= start, entry.index <= group.applied,
            log.groups.term(group.id, at: entry.index) == entry.term
        else {
            states[slot].isUnusable = true
            return .zero
        }
        checkpoint.restore(&group.topic, at: entry.index, start: start)
        didStore(checkpoint, at: entry, slot)
        return entry.index
    }

    /// Reads a replica's checkpoint in the background, and has it replaced if it is not intact.
    package func verify(_ slot: GroupSlot) {
        let state = states[slot]
        guard let stored = state.stored, files.isIdle else { return }
        diskReads.read(files.plan(groups[slot].id)) { [unowned self] pages in
            guard states[slot] === state, state.stored == stored, let pages else { return }
            let found = CheckpointFile.entry(of: pages)
            guard found != stored else { return }
            // A full disk leaves an older file, or none.
            if found == nil, !pages.isEmpty { didFindDamage(slot) }
            state.stored = nil
            state.isUnusable = true
            groups.markActive(slot)
        }
    }

    private func didFindDamage(_ slot: GroupSlot) {
        states[slot].isUnusable = true
        damagedCount += 1
        shard.trace(
            .warning,
            "checkpoint of a topic is damaged",
            [("topic", groups[slot].qualifiedName), ("action", "writing it again")]
        )
    }

    // MARK: Writing

    /// Takes a checkpoint if one is due, and writes it once its entry is synced in a segment.
    package func sweep(_ slot: GroupSlot) {
        let state = states[slot]
        let id = groups[slot].id
        if isOversized(slot) { state.isUnusable = true }
        guard id != .meta,
            state.isUnusable || state.taken != nil || log.groups.hasClosedSegment(id),
            groups[slot].memberID != nil
        else { return }
        groups.requestSweep(of: slot)
        guard !shard.isStopping, !disk.lacksSpace else { return }
        if state.taken == nil { takeIfDue(slot) }
        guard let (checkpoint, entry, wasSynced) = state.taken else { return }
        guard log.groups.syncedIndex(id) >= entry.index else { return log.segments.flush(id) }
        // The log thread gets one sweep to record the new end of the segments. If a crash prevents
        // that, the next start ignores the checkpoint.
        state.taken?.wasSynced = true
        guard wasSynced, files.isIdle else { return }
        files.write(id, at: entry) { checkpoint.encoded }
        files.account(checkpoint.byteCountMax, to: id)
        writtenCount += 1
        didStore(checkpoint, at: entry, slot)
    }

    /// Whether most of the file describes messages that have left the topic
    /// (docs/design/disk-space.md#freeing-space-early).
    ///
    /// A topic that has become small may never grow enough for its next checkpoint.
    private func isOversized(_ slot: GroupSlot) -> Bool {
        let waste = Int(clamping: shard.configuration.cleanup.reclaimBytesMin) / Self.wasteDivisor
        guard states[slot].byteCount > waste else { return false }
        let applied = groups[slot].applied
        let needed = groups.withTopic(slot) { TopicCheckpoint(of: $0, at: applied).byteCountMax }
        return states[slot].byteCount - 2 * needed > waste
    }

    private func takeIfDue(_ slot: GroupSlot) {
        let state = states[slot]
        let id = groups[slot].id
        let applied = groups[slot].applied
        if !state.isUnusable {
            let growth = log.groups.estimatedBytes(id, after: state.covered, through: applied)
            guard growth >= max(log.groups.segmentSize, Self.growthPerByte * state.byteCount) else {
                return
            }
            guard log.groups.firstRemovals(id, from: state.covered.next) != nil else {
                state.covered = applied
                return
            }
        }
        guard let term = log.groups.term(id, at: applied) else { return }
        let checkpoint = groups.withTopic(slot) { TopicCheckpoint(of: $0, at: applied) }
        state.taken = (checkpoint, EntryID(index: applied, term: term), false)
        groups.markActive(slot)
    }

    private func didStore(_ checkpoint: TopicCheckpoint, at entry: EntryID, _ slot: GroupSlot) {
        reset(slot)
        states[slot].stored = entry
        states[slot].covered = entry.index
        states[slot].byteCount = checkpoint.byteCountMax
    }

    // MARK: Lifecycle and metrics

    package func reset(_ slot: GroupSlot) { states.store(State(), at: slot) }

    package func didRetire(_ slot: GroupSlot) { reset(slot) }

    var metrics: [Metric] {
        [
            .counter(
                "wiber_removal_checkpoints_total",
                "Checkpoints of deleted messages that this node has written.",
                writtenCount
            ),
            .counter(
                "wiber_removal_checkpoints_damaged_total",
                "Checkpoints of deleted messages that were damaged, and were written again.",
                damagedCount
            ),
        ]
    }
}
