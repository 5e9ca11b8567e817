import WiberBase
import WiberLog
import WiberReplica
import WiberShard
import WiberStorage
import WiberTopic

/// Overwrites erased messages on this node's disk.
///
/// Erases bodies from this node's disk that the log wants erased (docs/decisions/0015).
///
/// Each replica does it for itself once it has applied the entry: what is in memory goes to segments,
/// segments that have such a body are written anew, the old files and the write-ahead log are
/// overwritten. A start finds in the log what there is to erase, and in the segments what is done.
package final class Eraser {
    private let shard: ShardContext
    private let log: LogScheduler
    private let groups: GroupTable

    /// What is to be erased from the write-ahead log.
    private var erasing = Erasing()
    /// The state of each group, by slot.
    private var states: ContiguousArray<State> = []

    private final class State {
        /// What this replica is to erase from its disk.
        var erasures: [PendingErasure] = []
    }
    private var counters = Counters()

    private struct Counters {
        var erasures: UInt64 = 0
    }

    init(_ lower: RepairDependencies) {
        shard = lower.shard
        log = lower.storage.log
        groups = lower.replicas.groups
    }

    /// Whether something is to be erased, or overwritten.
    var isErasing: Bool { log.store.hasOverwrites || erasing.isPending }

    /// What is to be erased and is not yet: messages in a row.
    package var totalPendingCount: Int {
        groups.indices.reduce(0) { $0 + pendingCount($1) }
    }

    func sweep() {
        allowOverwriting()
        finishPass()
        erasing.isPending = false
        for slot in groups.indices where groups.isActive(slot) {
            takeErasures(slot)
            guard !states[slot].erasures.isEmpty else { continue }
            erasing.isPending = true
            advanceErasures(slot)
        }
        guard erasing.isWanted, erasing.begun == erasing.done, erasing.due <= shard.now else {
            return
        }
        erasing.isWanted = false
        erasing.begun += 1
        erasing.due = shard.now + shard.limits.erasePause
        log.store.overwriteLog()
    }

    /// Hands out as many bytes as may have been overwritten since the last time.
    private func allowOverwriting() {
        guard log.store.hasOverwrites, shard.limits.compactionBytesPerSecond > 0 else {
            erasing.allowedAt = shard.now
            return log.store.allowOverwriting(0)
        }
        let passed = min(shard.now.since(erasing.allowedAt).nanoseconds, 1_000_000_000)
        erasing.allowedAt = shard.now
        let bytes = UInt64(shard.limits.compactionBytesPerSecond) * passed / 1_000_000_000
        log.store.allowOverwriting(max(4_096, Int(bytes)))
    }

    private func finishPass() {
        guard erasing.begun > erasing.done, !log.store.isOverwritingLog else { return }
        erasing.done = erasing.begun
    }

    func takeErasures(_ slot: Int) {
        guard groups[slot].topic.hasErasures else { return }
        for erasure in groups[slot].topic.takeErasures() {
            if states[slot].erasures.count < PendingErasure.countMax {
                states[slot].erasures.append(PendingErasure(erasure: erasure))
            } else {
                states[slot].erasures[PendingErasure.countMax - 1].erasure.join(erasure)
                states[slot].erasures[PendingErasure.countMax - 1].pass = nil
            }
        }
    }

    /// Goes on with what a topic has to erase, and forgets what is erased.
    private func advanceErasures(_ slot: Int) {
        let group = groups[slot].id
        let looked = min(states[slot].erasures.count, PendingErasure.lookedAtMax)
        var done: [Int] = []
        for place in 0..<looked {
            let pending = states[slot].erasures[place]
            guard log.store.flushForErasure(group, through: pending.erasure.entry) else { continue }
            if let pass = pending.pass {
                if erasing.done >= pass, isErased(pending.erasure, group) { done.append(place) }
            } else {
                states[slot].erasures[place].pass = erasing.begun + 1
                erasing.isWanted = true
            }
        }
        guard !done.isEmpty, !log.store.isOverwriting(group) else { return }
        for place in done.reversed() { states[slot].erasures.remove(at: place) }
        counters.erasures += UInt64(done.count)
        shard.trace(
            .info,
            "messages erased from disk",
            [
                ("topic", groups[slot].configuration.name), ("runs", "\(done.count)"),
                ("left", "\(states[slot].erasures.count)"),
            ]
        )
    }

    private func isErased(_ erasure: Erasure, _ group: GroupID) -> Bool {
        log.store.closedSegments(group, from: erasure.first, to: erasure.end).allSatisfy {
            log.store.isErased($0, through: erasure.entry)
        }
    }

    /// Up to which entry everything can be erased from a segment that is written anew now.
    ///
    /// What the topic remembers the ids of stays until it does not: a start reads them again.
    func erasable(_ segment: SegmentSummary, _ slot: Int) -> LogIndex {
        var through = groups[slot].applied
        for pending in states[slot].erasures {
            let first = max(pending.erasure.first, segment.baseSequence)
            let end = min(pending.erasure.end, segment.nextSequence)
            guard first < end, groups[slot].topic.remembersIDs(from: first, to: end) else {
                continue
            }
            through = min(through, pending.erasure.entry.previous)
        }
        return through
    }

    /// Forgets the state of a slot, which now holds another group or none.
    package func reset(_ slot: Int) { states.store(State(), at: slot) }

    /// The ranges of messages that a replica has yet to erase, oldest first.
    func erasures(_ slot: Int) -> [PendingErasure] { states[slot].erasures }

    /// The number of such ranges, including any that the next sweep will collect from the topic.
    package func pendingCount(_ slot: Int) -> Int {
        states[slot].erasures.count + (groups[slot].topic.hasErasures ? 1 : 0)
    }

    /// Whether a replica has erasures in progress.
    package func isErasing(_ slot: Int) -> Bool { !states[slot].erasures.isEmpty }

    /// Schedules an overwrite of the write-ahead log for a retired replica.
    ///
    /// The log that replaces it may start after erasures that this replica never saw.
    package func didRetire(_ slot: Int) { states[slot].erasures = [PendingErasure.ofLog] }

    /// Prepares a trim, so that deleted files are overwritten if they may hold erased messages.
    package func willTrim(_ slot: Int) {
        takeErasures(slot)
        guard let entry = states[slot].erasures.map(\.erasure.entry).max() else { return }
        _ = log.store.flushForErasure(groups[slot].id, through: entry)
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
