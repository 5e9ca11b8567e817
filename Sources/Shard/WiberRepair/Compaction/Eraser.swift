package import WiberBase
import WiberLog
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTopic

/// Overwrites erased messages on this node's disk (docs/design/segments.md#erasure).
///
/// Each replica erases on its own once it has applied the entry. It first flushes the entries in
/// memory to segments. ``Compactor`` then rewrites the affected segments, and the old files and the
/// write-ahead log are overwritten. The files of the subject index are rewritten too.
///
/// The work survives a restart: the log records the erasures, and each segment records the last
/// erasure that it reflects.
package final class Eraser: TopicComponent {
    private let shard: ShardContext
    private let log: LogScheduler
    private let maintenance: SegmentMaintenance
    private let groups: GroupTable
    private let subjects: SubjectStore

    private var overwrite = WALOverwrite()
    /// The state of each group, by slot.
    private var states = TypedArray<GroupSlot, State>()
    private var counters = Counters()

    private final class State {
        /// The ranges that the replica has yet to erase, oldest first.
        var erasures: [PendingErasure] = []
    }

    private struct Counters {
        var erasures: UInt64 = 0
    }

    init(_ lower: RepairDependencies) {
        shard = lower.shard
        maintenance = lower.maintenance
        log = lower.storage.log
        groups = lower.replicas.groups
        subjects = lower.replicas.subjects
        // A trim or a snapshot may have removed the entry that requested an erasure.
        let logs = log.groups
        overwrite.isInherited = logs.registeredGroups.contains { group in
            group != .meta && (logs.firstIndex(group)?.rawValue ?? 0) > 1
        }
        overwrite.isRequested = overwrite.isInherited
    }

    // MARK: Pending erasures

    /// Whether an erasure or an overwrite is in progress.
    var isErasing: Bool {
        maintenance.hasOverwrites || overwrite.isPending || overwrite.owesFirstPass
    }

    /// Whether a replica has erasures in progress.
    package func isErasing(_ slot: GroupSlot) -> Bool { !states[slot].erasures.isEmpty }

    /// The ranges of messages that a replica has yet to erase, oldest first.
    func erasures(_ slot: GroupSlot) -> [PendingErasure] { states[slot].erasures }

    /// The last pending erasure of a job queue, through whose entry the log must be deleted.
    ///
    /// The errors of a job are in the consumer's state entries, which no rewrite of a segment drops.
    package func entryToOutlive(_ slot: GroupSlot) -> LogIndex? {
        guard let entry = states[slot].erasures.lazy.map(\.erasure.entry).max(),
            keepsErrors(through: entry, slot)
        else { return nil }
        return entry
    }

    private func keepsErrors(through entry: LogIndex, _ slot: GroupSlot) -> Bool {
        groups.withSettings(slot) { JobReader($0) != nil } && groups.mayRelocate(slot)
            && log.groups.firstIndex(groups[slot].id).map { $0 <= entry } == true
    }

    /// The number of ranges left to erase, including any that the next sweep will collect.
    package func pendingCount(_ slot: GroupSlot) -> Int {
        states[slot].erasures.count + (groups[slot].topic.hasErasures ? 1 : 0)
    }

    /// The number of message ranges that all replicas on this node have yet to erase.
    ///
    /// An overwrite of the write-ahead log after a start counts as one, and so does the work on index
    /// files for erasures that the log no longer lists.
    package var totalPendingCount: Int {
        let isInherited = overwrite.owesFirstPass || subjects.owesErasures
        return groups.indices.reduce(isInherited ? 1 : 0) { $0 + pendingCount($1) }
    }

    /// The closed segments that may hold the messages of an erasure, or relocated copies of them.
    func segments(holding erasure: Erasure, _ slot: GroupSlot) -> [SegmentSummary] {
        let group = groups[slot].id
        var segments = log.groups.closedSegments(group, from: erasure.first, to: erasure.end)
        if Mutant.relocatedNotErased.isOn { return segments }
        for index in groups[slot].topic.relocations.indices(from: erasure.first, to: erasure.end)
        where index < erasure.entry && segments.last?.indices.contains(index) != true {
            if let segment = log.groups.closedSegment(group, holding: index) {
                segments.append(segment)
            }
        }
        return segments
    }

    // MARK: Events

    /// Advances all erasures, and starts overwriting the write-ahead log if one needs it.
    func sweep() {
        allowOverwriting()
        finishPass()
        overwrite.isPending = false
        for slot in groups.activeSlots {
            takeErasures(slot)
            guard !states[slot].erasures.isEmpty else { continue }
            overwrite.isPending = true
            advance(slot)
        }
        guard overwrite.isRequested, overwrite.passesBegun == overwrite.passesDone,
            overwrite.due <= shard.now
        else {
            return
        }
        overwrite.isRequested = false
        overwrite.passesBegun += 1
        overwrite.due = shard.now + shard.limits.erasePause
        maintenance.overwriteLog()
    }

    /// Collects newly applied erasures from a topic.
    ///
    /// Those beyond the limit are merged into the last.
    func takeErasures(_ slot: GroupSlot) {
        guard groups.withTopic(slot, { $0.hasErasures }) else { return }
        for erasure in groups.takeErasures(slot) {
            if states[slot].erasures.count < PendingErasure.countMax {
                states[slot].erasures.append(PendingErasure(erasure: erasure))
            } else {
                states[slot].erasures[PendingErasure.countMax - 1].erasure.join(erasure)
                states[slot].erasures[PendingErasure.countMax - 1].pass = nil
            }
        }
    }

    /// Prepares a trim, so that deleted files are overwritten if they may hold erased messages.
    package func willTrim(_ slot: GroupSlot) {
        takeErasures(slot)
        guard var entry = states[slot].erasures.map(\.erasure.entry).max() else { return }
        // A rewritten segment of a job queue still has the errors, so it counts as not erased.
        if keepsErrors(through: entry, slot) { entry = groups[slot].applied.next }
        _ = maintenance.flushForErasure(groups[slot].id, through: entry)
    }

    /// Schedules an overwrite of the write-ahead log for a retired replica.
    ///
    /// The log that replaces it may start after erasures that this replica never saw.
    package func didRetire(_ slot: GroupSlot) {
        states[slot].erasures = [PendingErasure.walOnly]
        groups.requestSweep(of: slot)
    }

    /// Forgets the state of a slot, which now holds another group or none.
    package func reset(_ slot: GroupSlot) { states.store(State(), at: slot) }

    // MARK: Helpers

    /// Grants the log store the bytes that the rate limit has accrued since the last sweep.
    private func allowOverwriting() {
        guard maintenance.hasOverwrites, shard.limits.compactionBytesPerSecond > 0 else {
            overwrite.allowedAt = shard.now
            return maintenance.allowOverwriting(0)
        }
        let elapsed = min(shard.now.since(overwrite.allowedAt).nanoseconds, 1_000_000_000)
        overwrite.allowedAt = shard.now
        let bytes = UInt64(shard.limits.compactionBytesPerSecond) * elapsed / 1_000_000_000
        maintenance.allowOverwriting(max(4_096, Int(bytes)))
    }

    private func finishPass() {
        guard overwrite.passesBegun > overwrite.passesDone, !maintenance.isOverwritingLog else {
            return
        }
        overwrite.passesDone = overwrite.passesBegun
    }

    /// Advances the erasures of a topic, and drops the completed ones.
    private func advance(_ slot: GroupSlot) {
        let group = groups[slot].id
        let scanCount = min(states[slot].erasures.count, PendingErasure.scanMax)
        var done: [Int] = []
        for index in 0..<scanCount {
            let pending = states[slot].erasures[index]
            guard maintenance.flushForErasure(group, through: pending.erasure.entry) else {
                continue
            }
            let isUnindexed = subjects.erase(widened(pending.erasure, slot), slot)
            if let pass = pending.pass {
                if overwrite.passesDone >= pass, isUnindexed, isErased(pending.erasure, slot) {
                    done.append(index)
                }
            } else {
                states[slot].erasures[index].pass = overwrite.passesBegun + 1
                overwrite.isRequested = true
            }
        }
        guard !done.isEmpty, !maintenance.isOverwriting(group) else { return }
        for index in done.reversed() { states[slot].erasures.remove(at: index) }
        counters.erasures += UInt64(done.count)
        shard.trace(
            .info,
            "messages erased from disk",
            [
                ("topic", groups[slot].qualifiedName), ("runs", "\(done.count)"),
                ("left", "\(states[slot].erasures.count)"),
            ]
        )
    }

    /// Extends an erasure to the start of its segment or relocation.
    ///
    /// A standby logs one erasure for all deleted messages there
    /// (docs/design/standby.md#reconciliation).
    private func widened(_ erasure: Erasure, _ slot: GroupSlot) -> Erasure {
        guard erasure.first < erasure.end else { return erasure }
        let segments = log.groups.closedSegments(
            groups[slot].id,
            from: erasure.first,
            to: erasure.first.next
        )
        let relocated = groups.withTopic(slot) { $0.relocations.boundary(upTo: erasure.first) }
        var erasure = erasure
        erasure.first = max(segments.first?.baseSequence ?? .zero, relocated)
        return erasure
    }

    private func isErased(_ erasure: Erasure, _ slot: GroupSlot) -> Bool {
        guard !keepsErrors(through: erasure.entry, slot) else { return false }
        return segments(holding: erasure, slot).allSatisfy {
            log.groups.isErased($0, through: erasure.entry)
        }
    }

    var metrics: [Metric] {
        [
            .gauge(
                "wiber_erasures_pending",
                "Message ranges waiting to be erased from this node's disk.",
                totalPendingCount
            ),
            .counter(
                "wiber_erasures_total",
                "Message ranges erased from this node's disk.",
                counters.erasures
            ),
        ]
    }
}
