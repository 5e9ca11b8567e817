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

    private var rewriting = Rewriting()
    private var counters = Counters()

    private struct Counters {
        var rewritesGivenUp: UInt64 = 0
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
        for slot in groups.indices where eraser.isErasing(slot) && mayRewrite(slot) {
            let group = groups[slot].id
            for pending in eraser.erasures(slot).prefix(PendingErasure.lookedAtMax)
            where pending.pass != nil {
                let erasure = pending.erasure
                let segments = log.store.closedSegments(group, from: erasure.first, to: erasure.end)
                let found = segments.first { segment in
                    !log.store.isErased(segment, through: erasure.entry)
                        && rewriting.avoided[segment.path] ?? .zero <= shard.now
                        && eraser.erasable(segment, slot) >= erasure.entry
                }
                if let found { return (group, found) }
            }
        }
        return nil
    }

    func sweep() {
        guard !shard.isStopping else { return }
        if hasRoomToRewrite, let damaged = segmentRepair.damagedRewrite(),
            rewriting.task.map({ !$0.isRescue }) ?? true
        {
            begin(damaged.group, damaged.segment, isRescue: true)
        }
        if rewriting.task != nil { return advance() }
        guard shard.limits.rewriteBytesPerSecond > 0, rewriting.due <= shard.now, hasRoomToRewrite,
            !log.isBusy
        else { return }
        guard let found = nextUnerasedSegment() ?? nextSegment() else { return }
        begin(found.group, found.segment, isRescue: false)
        advance()
    }

    /// Whether a file can be there twice for a moment: quota and reserve keep room for what is under way, and
    /// may need the room that this gives back.
    private var hasRoomToRewrite: Bool {
        guard let disk = self.disk.fullDisk else { return true }
        guard disk.waiting.contains(.reserve) else { return disk.isOnlyLow }
        return disk.isOnlyLow && self.disk.diskSpace?.free ?? 0 > Rewriting.roomMin
    }

    /// Whether something of a rewrite goes on by itself.
    var isRewriting: Bool { rewriting.task != nil }

    private func begin(_ group: GroupID, _ segment: SegmentSummary, isRescue: Bool) {
        rewriting.task = nil
        guard let slot = groups.slotOfGroup[group] else { return }
        eraser.takeErasures(slot)
        let isCompressed = isCompressing(slot)
        guard
            log.store.beginRewrite(
                group,
                segment.path,
                erasedThrough: eraser.erasable(segment, slot),
                isCompressed: isCompressed
            )
        else { return }
        rewriting.task = RewriteTask(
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
        for _ in 0..<Rewriting.lookedAtMax {
            guard rewriting.slot < groups.count else {
                rewriting.slot = 0
                rewriting.after = .zero
                rewriting.due = shard.now + shard.limits.rewritePause
                return nil
            }
            let slot = rewriting.slot
            let group = groups[slot].id
            let after = rewriting.after
            guard mayRewrite(slot),
                let segment = log.withStore({ $0.closedSegment(group, after: after) })
            else {
                rewriting.slot += 1
                rewriting.after = .zero
                continue
            }
            rewriting.after = segment.indices.lowerBound
            if isSparse(segment, slot) || isWide(segment, slot) { return (group, segment) }
        }
        return nil
    }

    private func mayRewrite(_ slot: Int) -> Bool {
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
        guard let task = rewriting.task else { return }
        guard log.store.isRewriting else { return endRewrite() }
        let mustEnd = !hasRoomToRewrite || !task.isRescue && isBackedUp(task.group)
        let isVain = shard.now.since(task.since) > repairClient.repairWait
        if isVain { rewriting.avoid(task.segment.path, at: shard.now) }
        if mustEnd || isVain { return giveUpRewrite() }
        guard !task.isReading, task.due <= shard.now else { return }
        if task.request != nil { return askForRewrite() }  // No answer came in time.
        let budget = task.isCompressed ? RewriteTask.compressedStepBytes : RewriteTask.stepBytes
        guard let plan = log.store.rewritePlan(byteBudget: budget) else { return }
        rewriting.task?.isReading = true
        diskReads.read(plan, .forCompaction) { [unowned self] chunks in
            guard let chunks else { return rewriteReadFailed(task.group) }
            finishRewriteRead(task.group, chunks)
        }
    }

    private func finishRewriteRead(_ group: GroupID, _ chunks: [Chunk]) {
        guard let task = rewriting.task, task.group == group, task.isReading else { return }
        rewriting.task?.isReading = false
        if !write(chunks) { askForRewrite() }
    }

    /// The old file is damaged at the next entry.
    private func rewriteReadFailed(_ group: GroupID) {
        guard rewriting.task?.group == group, rewriting.task?.isReading == true else { return }
        rewriting.task?.isReading = false
        askForRewrite()
    }

    /// Hands entries to the log without the bodies of what is gone.
    private func write(_ chunks: [Chunk]) -> Bool {
        guard let task = rewriting.task, let slot = groups.slotOfGroup[task.group] else {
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
        guard log.store.rewrite(entries) > 0 else { return false }
        rewriting.task?.erased += erased
        rewriting.task?.asked = 0
        rewriting.task?.request = nil
        rewriting.task?.since = shard.now
        let rate = UInt64(max(1, shard.limits.rewriteBytesPerSecond))
        let pause = Instant.Span(nanoseconds: UInt64(bytes) * 1_000_000_000 / rate)
        rewriting.task?.due = task.isRescue ? shard.now : shard.now + pause
        return true
    }

    /// Asks another replica for the next entries; after each round there is a pause.
    private func askForRewrite() {
        guard let task = rewriting.task else { return }
        guard let next = log.store.rewriteNext else { return }
        let holders = repairClient.holders(of: task.group)
        rewriting.task?.request = nil
        guard !holders.isEmpty else {
            rewriting.task?.due = shard.now + shard.limits.repairPause
            return
        }
        let request = shard.token()
        rewriting.task?.request = request
        rewriting.task?.asked += 1
        rewriting.task?.due = shard.now + repairClient.repairAnswerWait
        let last = min(
            task.segment.indices.upperBound.rawValue,
            next.rawValue.addingReportingOverflow(RewriteTask.span).partialValue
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
        guard let task = rewriting.task, task.request == reply.request else { return false }
        rewriting.task?.request = nil
        guard task.group == reply.group, write(chunks) else {
            if passOver(task, to: chunks.first) { return true }
            rewriting.task?.request = reply.request  // Asks the next one when it is due.
            rewriting.task?.due = shard.now + shard.limits.repairPause
            return true
        }
        advance()
        return true
    }

    /// Whether all that is damaged has left the topic, and the group was waiting for it.
    private func passOver(_ task: RewriteTask, to start: Chunk?) -> Bool {
        guard segmentRepair.skipDamage(in: task.segment.path, before: start) else { return false }
        giveUpRewrite()
        return true
    }

    /// Nobody could help, or it must not go on: the old file stays.
    private func giveUpRewrite() {
        log.store.cancelRewrite()
        rewriting.task = nil
        rewriting.due = shard.now + .seconds(1)
        counters.rewritesGivenUp += 1
    }

    /// The new file is there, or the old one is not needed any more.
    private func endRewrite() {
        guard let task = rewriting.task else { return }
        let base = task.segment.indices.lowerBound
        guard log.store.closedSegment(task.group, holding: base)?.path != task.segment.path else {
            return giveUpRewrite()
        }
        rewriting.task = nil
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
                counters.rewritesGivenUp
            )
        ]
    }
}
