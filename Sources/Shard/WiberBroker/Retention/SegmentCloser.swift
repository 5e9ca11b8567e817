import WiberBase
import WiberLog
import WiberRaft
import WiberRepair
import WiberReplica
import WiberStorage
import WiberTopic

/// Closes a topic's newest segment early, when the ``ReclaimPolicy`` or an erasure wants it gone.
///
/// Only closed segments are deleted or compacted. Neither a topic at rest nor a full disk gets the
/// messages that would fill the newest one (docs/design/disk-space.md#freeing-space-early).
final class SegmentCloser {
    private let log: LogScheduler
    private let disk: DiskHealth
    private let groups: GroupTable
    private let eraser: Eraser
    private let policy: ReclaimPolicy

    /// The state of the groups that have closed a segment early, by slot.
    private var states: [GroupSlot: State] = [:]

    private struct State {
        /// The last applied entry that started a segment.
        var start = LogIndex.zero
        /// The number of messages that had been deleted before that entry.
        var deletedCount: UInt64 = 0
        /// The last such entry that this node has proposed.
        var proposed = EntryID.zero
    }

    init(_ lower: BrokerDependencies, _ policy: ReclaimPolicy) {
        log = lower.storage.log
        disk = lower.storage.disk
        groups = lower.replicas.groups
        eraser = lower.repair.eraser
        self.policy = policy
    }

    /// Returns the last applied entry that closed a segment early, or zero.
    func lastStart(_ slot: GroupSlot) -> LogIndex { states[slot]?.start ?? .zero }

    /// Returns the entry before which an erasure needs all segments deleted, once they are closed.
    func startAfterErasure(_ slot: GroupSlot) -> LogIndex? {
        eraser.entryToOutlive(slot).flatMap { $0 < lastStart(slot) ? lastStart(slot) : nil }
    }

    /// Returns whether the leader should close the newest segment with its next announcement.
    func isDue(_ slot: GroupSlot, stateFrom: LogIndex) -> Bool {
        let isErasing = eraser.entryToOutlive(slot).map { $0 > lastStart(slot) } == true
        let goal = policy.goal(slot)
        let isNeeded = isErasing || policy.needsSegmentForMoves(slot)
        guard isNeeded || goal != nil, !groups[slot].configuration.isRestoring else {
            return false
        }
        let (group, state) = (groups[slot], states[slot] ?? State())
        let isPending =
            state.proposed.term == group.raft?.currentTerm && state.proposed.index > group.applied
        guard !isPending, log.groups.openSegment(group.id)?.start ?? .zero >= state.start,
            stateFrom == .zero || stateFrom >= state.start
        else { return false }
        guard let goal, !isNeeded else { return true }

        // A small gain may be only what the last closing has written itself.
        let deletedCount = groups.withTopic(slot) {
            $0.appliedNextSequence.previous.rawValue &- $0.liveMessages
        }
        guard policy.hasMuchToFree(slot) || deletedCount > state.deletedCount else { return false }

        // Consumer state keeps all segments since its last checkpoint, which a closing makes due.
        let before = log.groups.closedBytes(group.id, from: .zero)
        let pinned = stateFrom > .zero ? log.groups.closedBytes(group.id, from: stateFrom) : 0
        return log.groups.storedBytes(group.id) - before + pinned >= goal.gain / 4
    }

    func didPropose(_ entry: EntryID, _ slot: GroupSlot) {
        states[slot, default: State()].proposed = entry
    }

    /// Records a committed entry that starts a segment.
    func didApply(_ header: ChunkHeader, _ slot: GroupSlot) {
        states[slot, default: State()].start = header.index
        states[slot]?.deletedCount = header.baseSequence.previous.rawValue &- header.liveMessages
    }

    /// Syncs the entries after a closed segment, which cannot be deleted or compacted before that.
    ///
    /// Without messages, no WAL file fills up and causes the sync.
    func syncSuccessor(_ slot: GroupSlot) {
        let id = groups[slot].id
        var needed = lastStart(slot)
        if log.groups.hasClosedSegment(id),
            disk.lacksSpace || !groups.isActive(slot) && policy.hasMuchToFree(slot),
            let closed = log.groups.closedSpan(id, from: .zero)
        {
            needed = max(needed, closed.through.next)
        }
        guard needed > .zero, log.groups.syncedIndex(id) < needed else { return }
        log.segments.flush(id)
        groups.markActive(slot)
    }

    func reset(_ slot: GroupSlot) {
        if !states.isEmpty { states[slot] = nil }
    }
}
