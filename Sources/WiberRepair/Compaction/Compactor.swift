import WiberBase
import WiberLog
import WiberReplica
import WiberShard
import WiberStorage
import WiberTopic
import WiberWire

/// Compacts and compresses closed segments.
///
/// Gives the room of messages back that have left the middle of a topic: a closed segment of which less
/// than half is left is written anew without their bodies. In the same way the segments of a topic that
/// asks for it are compressed.
///
/// Each replica does it for itself, and only with what is committed: header and table of each chunk
/// stay, so that it is the same entry as before. A segment that is damaged after it was written anew is
/// written anew once more, with what other replicas have in the damaged places.
final class Compactor {
    private let shard: ShardContext
    private let log: LogScheduler
    private let disk: DiskHealth
    private let diskReads: DiskReads
    private let groups: GroupTable
    private let repairClient: RepairClient
    private let segmentRepair: SegmentRepair
    private let eraser: Eraser
    unowned var delegate: (any RepairDelegate)?

    private var progress = CompactionProgress()
    private var counters = Counters()

    private struct Counters {
        var compactionsAbandoned: UInt64 = 0
    }

    init(
        _ lower: RepairDependencies,
        _ repairClient: RepairClient,
        _ segmentRepair: SegmentRepair,
        _ eraser: Eraser
    ) {
        shard = lower.shard
        log = lower.storage.log
        disk = lower.storage.disk
        diskReads = lower.storage.diskReads
        groups = lower.replicas.groups
        self.repairClient = repairClient
        self.segmentRepair = segmentRepair
        self.eraser = eraser
    }

    /// The next segment that has what is to be erased, and may be written anew.
    private func nextUnerasedSegment() -> (group: GroupID, segment: SegmentSummary)? {
        for slot in groups.indices where eraser.isErasing(slot) && mayCompact(slot) {
            let group = groups[slot].id
            for pending in eraser.erasures(slot).prefix(PendingErasure.lookedAtMax)
            where pending.pass != nil {
                let erasure = pending.erasure
                let segments = log.store.closedSegments(group, from: erasure.first, to: erasure.end)
                let found = segments.first { segment in
                    !log.store.isErased(segment, through: erasure.entry)
                        && progress.avoided[segment.path] ?? .zero <= shard.now
                        && eraser.erasable(segment, slot) >= erasure.entry
                }
                if let found { return (group, found) }
            }
        }
        return nil
    }

    func sweep() {
        guard !shard.isStopping else { return }
        if hasSpaceToCompact, let damaged = segmentRepair.damagedCompactedSegment(),
            progress.task.map({ !$0.isRescue }) ?? true
        {
            begin(damaged.group, damaged.segment, isRescue: true)
        }
        if progress.task != nil { return advance() }
        guard shard.limits.compactionBytesPerSecond > 0, progress.due <= shard.now,
            hasSpaceToCompact,
            !log.isBusy
        else { return }
        guard let found = nextUnerasedSegment() ?? nextSegment() else { return }
        begin(found.group, found.segment, isRescue: false)
        advance()
    }

    /// Whether a file can be there twice for a moment: quota and reserve keep room for what is under way, and
    /// may need the room that this gives back.
    private var hasSpaceToCompact: Bool {
        guard let disk = self.disk.fullDisk else { return true }
        guard disk.waiting.contains(.reserve) else { return disk.isOnlyLow }
        return disk.isOnlyLow && self.disk.diskSpace?.free ?? 0 > CompactionProgress.roomMin
    }

    /// Whether something of a rewrite goes on by itself.
    var isCompacting: Bool { progress.task != nil }

    private func begin(_ group: GroupID, _ segment: SegmentSummary, isRescue: Bool) {
        progress.task = nil
        guard let slot = groups.slotOfGroup[group] else { return }
        eraser.takeErasures(slot)
        let isCompressed = isCompressing(slot)
        guard
            log.store.beginCompaction(
                group,
                segment.path,
                erasedThrough: eraser.erasable(segment, slot),
                isCompressed: isCompressed
            )
        else { return }
        progress.task = CompactionTask(
            group: group,
            segment: segment,
            isRescue: isRescue,
            isCompressed: isCompressed,
            due: shard.now,
            since: shard.now
        )
    }

    /// The next segment of which less than half is left, or that is to be compressed.
    private func nextSegment() -> (group: GroupID, segment: SegmentSummary)? {
        for _ in 0..<CompactionProgress.lookedAtMax {
            guard progress.slot < groups.count else {
                progress.slot = 0
                progress.after = .zero
                progress.due = shard.now + shard.limits.compactionPause
                return nil
            }
            let slot = progress.slot
            let group = groups[slot].id
            let after = progress.after
            guard mayCompact(slot),
                let segment = log.withStore({ $0.closedSegment(group, after: after) })
            else {
                progress.slot += 1
                progress.after = .zero
                continue
            }
            progress.after = segment.indices.lowerBound
            if isSparse(segment, slot) || isWide(segment, slot) { return (group, segment) }
        }
        return nil
    }

    private func mayCompact(_ slot: Int) -> Bool {
        groups[slot].raft != nil && groups[slot].id != .meta
            && (groups[slot].topic.hasGone || isCompressing(slot))
            && !groups[slot].configuration.isRestoring && !isBackedUp(groups[slot].id)
    }

    /// A backup reads what was there when it began.
    private func isBackedUp(_ group: GroupID) -> Bool {
        delegate?.isBackedUp(group) == true
    }

    private func isCompressing(_ slot: Int) -> Bool {
        groups[slot].configuration.compression == .zstd
    }

    /// Whether a segment is to be compressed; one that leaves from the front soon is not worth it.
    private func isWide(_ segment: SegmentSummary, _ slot: Int) -> Bool {
        isCompressing(slot) && !segment.isCompressed
            && groups[slot].topic.liveCount(from: segment.baseSequence, to: segment.nextSequence)
                > 0
    }

    private func isSparse(_ segment: SegmentSummary, _ slot: Int) -> Bool {
        let topic = groups[slot].topic
        // Ids that are still remembered are read again at a restart: their bodies stay.
        guard topic.hasGone, segment.indices.upperBound < topic.oldestIDIndex ?? LogIndex(.max),
            segment.indices.upperBound <= groups[slot].applied
        else { return false }
        let live = topic.liveCount(from: segment.baseSequence, to: segment.nextSequence)
        let gone = topic.goneCount(from: segment.baseSequence, to: segment.nextSequence)
        // What leaves from the front soon takes the whole file along.
        return segment.roomCount > 0 && live <= segment.roomCount / 2 && gone >= max(1, live)
    }

    /// Makes the next step, unless one is under way.
    func advance() {
        guard let task = progress.task else { return }
        guard log.store.isCompacting else { return finishCompaction() }
        let mustEnd = !hasSpaceToCompact || !task.isRescue && isBackedUp(task.group)
        let isVain = shard.now.since(task.since) > repairClient.repairWait
        if isVain { progress.avoid(task.segment.path, at: shard.now) }
        if mustEnd || isVain { return abandonCompaction() }
        guard !task.isReading, task.due <= shard.now else { return }
        if task.request != nil { return requestEntries() }  // No answer came in time.
        let budget =
            task.isCompressed ? CompactionTask.compressedStepBytes : CompactionTask.stepBytes
        guard let plan = log.store.compactionPlan(byteBudget: budget) else { return }
        progress.task?.isReading = true
        diskReads.read(plan, .forCompaction) { [unowned self] chunks in
            guard let chunks else { return readFailed(task.group) }
            finishRead(task.group, chunks)
        }
    }

    private func finishRead(_ group: GroupID, _ chunks: [Chunk]) {
        guard let task = progress.task, task.group == group, task.isReading else { return }
        progress.task?.isReading = false
        if !write(chunks) { requestEntries() }
    }

    /// The old file is damaged at the next entry.
    private func readFailed(_ group: GroupID) {
        guard progress.task?.group == group, progress.task?.isReading == true else { return }
        progress.task?.isReading = false
        requestEntries()
    }

    /// Hands entries to the log without the bodies of what is gone.
    private func write(_ chunks: [Chunk]) -> Bool {
        guard let task = progress.task, let slot = groups.slotOfGroup[task.group] else {
            return false
        }
        let topic = groups[slot].topic
        var bytes = 0
        var erased: UInt64 = 0
        let entries = chunks.map { chunk -> Chunk in
            bytes += chunk.bytes.count
            let isAll = Mutant.rewriteErasesLive.isOn
            guard let rest = chunk.erasing({ topic.mayErase($0) || isAll }) else { return chunk }
            erased += UInt64(rest.header.erasedCount - chunk.header.erasedCount)
            return rest
        }
        guard log.store.appendCompacted(entries) > 0 else { return false }
        progress.task?.erased += erased
        progress.task?.asked = 0
        progress.task?.request = nil
        progress.task?.since = shard.now
        let rate = UInt64(max(1, shard.limits.compactionBytesPerSecond))
        let pause = Instant.Span(nanoseconds: UInt64(bytes) * 1_000_000_000 / rate)
        progress.task?.due = task.isRescue ? shard.now : shard.now + pause
        return true
    }

    /// Asks another replica for the next entries; after each round there is a pause.
    private func requestEntries() {
        guard let task = progress.task else { return }
        guard let next = log.store.compactionNext else { return }
        let holders = repairClient.holders(of: task.group)
        progress.task?.request = nil
        guard !holders.isEmpty else {
            progress.task?.due = shard.now + shard.limits.repairPause
            return
        }
        let request = shard.token()
        progress.task?.request = request
        progress.task?.asked += 1
        progress.task?.due = shard.now + repairClient.repairAnswerWait
        let last = min(
            task.segment.indices.upperBound.rawValue,
            next.rawValue.addingReportingOverflow(CompactionTask.span).partialValue
        )
        repairClient.send(
            .repairRequest(
                RepairRequest(
                    request: request,
                    group: task.group,
                    first: next,
                    last: LogIndex(max(next.rawValue, last)),
                    byteBudget: UInt32(RepairTask.byteBudget)
                )
            ),
            to: holders[task.asked % holders.count]
        )
    }

    /// Whether an answer was for the rewrite.
    func receive(_ reply: RepairReply, _ chunks: [Chunk]) -> Bool {
        guard let task = progress.task, task.request == reply.request else { return false }
        progress.task?.request = nil
        guard task.group == reply.group, write(chunks) else {
            if passOver(task, to: chunks.first) { return true }
            progress.task?.request = reply.request  // Asks the next one when it is due.
            progress.task?.due = shard.now + shard.limits.repairPause
            return true
        }
        advance()
        return true
    }

    /// Whether all that is damaged has left the topic, and the group was waiting for it.
    private func passOver(_ task: CompactionTask, to start: Chunk?) -> Bool {
        guard segmentRepair.skipDamage(in: task.segment.path, before: start) else { return false }
        abandonCompaction()
        return true
    }

    /// Nobody could help, or it must not go on: the old file stays.
    private func abandonCompaction() {
        log.store.cancelCompaction()
        progress.task = nil
        progress.due = shard.now + .seconds(1)
        counters.compactionsAbandoned += 1
    }

    /// The new file is there, or the old one is not needed any more.
    private func finishCompaction() {
        guard let task = progress.task else { return }
        let base = task.segment.indices.lowerBound
        guard log.store.closedSegment(task.group, holding: base)?.path != task.segment.path else {
            return abandonCompaction()
        }
        progress.task = nil
        shard.trace(
            .info,
            "segment rewritten",
            [
                ("path", task.segment.path), ("erased", "\(task.erased)"),
                ("compressed", "\(task.isCompressed)"),
            ]
        )
        segmentRepair.didCompact(task.segment.path)
    }

    var metrics: [Metric] {
        [
            .counter(
                "wiber_segment_rewrites_given_up_total",
                "Segment rewrites that were abandoned. Each is retried.",
                counters.compactionsAbandoned
            )
        ]
    }
}
