import WiberBase
import WiberLog
import WiberPeerProtocol
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTopic

/// Compacts and compresses closed segments, one at a time.
///
/// Compaction frees the space of messages that were deleted from the middle of a topic. A segment
/// in which at most half of the messages remain is rewritten without the deleted bodies
/// (docs/design/segments.md#compaction). The same process compresses segments
/// (docs/design/segments.md#compression) and carries out erasures.
///
/// Each replica compacts on its own, and uses only committed deletions. Every chunk keeps its
/// header and its message table, so it remains the same Raft entry. A compacted segment cannot be
/// repaired in place. It is compacted again, with entries from other replicas in place of the
/// damaged ones.
final class Compactor {
    private let shard: ShardContext
    private let log: LogScheduler
    private let maintenance: SegmentMaintenance
    private let disk: DiskHealth
    private let diskReads: DiskReads
    private let groups: GroupTable
    private let repairClient: RepairClient
    private let segmentRepair: SegmentRepair
    private let eraser: Eraser
    unowned var delegate: (any RepairDelegate)?

    /// Returns the first sequence from which a standby may still read deleted messages.
    var firstHeld: (GroupSlot) -> Sequence = { _ in Sequence(.max) }
    /// Returns whether a replica at rest has too many dead entries, which its leader does not free.
    var watchUnfreed: (GroupSlot) -> Bool = { _ in false }

    private var progress = CompactionProgress()
    private var counters = Counters()

    private struct Counters {
        var abandoned: UInt64 = 0
    }

    init(
        _ lower: RepairDependencies,
        _ repairClient: RepairClient,
        _ segmentRepair: SegmentRepair,
        _ eraser: Eraser
    ) {
        shard = lower.shard
        maintenance = lower.maintenance
        log = lower.storage.log
        disk = lower.storage.disk
        diskReads = lower.storage.diskReads
        groups = lower.replicas.groups
        self.repairClient = repairClient
        self.segmentRepair = segmentRepair
        self.eraser = eraser
    }

    /// Whether a compaction is in progress.
    var isCompacting: Bool { progress.task != nil }

    /// Continues the current compaction, or starts one.
    ///
    /// Repairs come first and interrupt other compactions. Erasures come second.
    func sweep() {
        guard !shard.isStopping else { return }
        if hasSpaceToCompact, let damaged = segmentRepair.damagedCompactedSegment(),
            progress.task.map({ !$0.isRepair }) ?? true
        {
            begin(damaged.group, damaged.segment, isRepair: true)
        }
        if progress.task != nil { return advance() }
        guard shard.limits.compactionBytesPerSecond > 0, progress.due <= shard.now, isDiskWritable,
            !log.isBusy
        else { return }
        let unerased = hasSpaceToCompact ? nextUnerasedSegment() : nil
        guard let found = unerased ?? nextSegment() else { return }
        begin(found.group, found.segment, isRepair: false)
        advance()
    }

    /// Starts the next read or request, unless one is in progress.
    func advance() {
        guard let task = progress.task else { return }
        guard maintenance.isCompacting else { return finish() }
        let mustEnd = !isDiskWritable || !task.isRepair && isBackedUp(task.group)
        let isStalled = shard.now.since(task.since) > repairClient.repairTimeout
        if isStalled { progress.avoid(task.segment.path, at: shard.now) }
        if mustEnd || isStalled { return abandon() }
        guard !task.isReading, task.due <= shard.now else { return }
        // The request has timed out.
        if task.request != nil { return requestEntries() }
        let budget =
            task.isCompressed ? CompactionTask.compressedStepBytes : CompactionTask.stepBytes
        guard let plan = maintenance.compactionPlan(byteBudget: budget) else { return }
        progress.task?.isReading = true
        diskReads.read(plan, .forCompaction) { [unowned self] chunks in
            guard let chunks else { return readFailed(task.group) }
            finishRead(task.group, chunks)
        }
    }

    /// Takes entries, and returns whether the compaction had asked for them.
    func receive(_ reply: RepairReply, _ chunks: [Chunk]) -> Bool {
        guard let task = progress.task, task.request == reply.request else { return false }
        progress.task?.request = nil
        guard task.group == reply.group, write(chunks) else {
            if skipDamage(task, to: chunks.first) { return true }
            // Leave the request outstanding, so that the next replica is asked after the pause.
            progress.task?.request = reply.request
            progress.task?.due = shard.now + shard.limits.repairPause
            return true
        }
        advance()
        return true
    }

    // MARK: Choosing a segment

    /// The next segment that contains messages to erase and may be compacted now.
    private func nextUnerasedSegment() -> (group: GroupID, segment: SegmentSummary)? {
        for slot in groups.activeSlots where eraser.isErasing(slot) && mayCompact(slot) {
            let group = groups[slot].id
            for pending in eraser.erasures(slot).prefix(PendingErasure.scanMax)
            where pending.pass != nil {
                let erasure = pending.erasure
                let found = eraser.segments(holding: erasure, slot).first { segment in
                    !log.groups.isErased(segment, through: erasure.entry)
                        && progress.avoided[segment.path] ?? .zero <= shard.now
                }
                if let found { return (group, found) }
            }
        }
        return nil
    }

    /// The next segment that has enough deleted bodies, or that should be compressed.
    private func nextSegment() -> (group: GroupID, segment: SegmentSummary)? {
        for _ in 0..<CompactionProgress.scanMax {
            guard progress.slot < groups.endIndex else {
                progress.slot = groups.startIndex
                progress.after = .zero
                progress.due = shard.now + shard.limits.compactionPause
                return nil
            }
            let slot = progress.slot
            let group = groups[slot].id
            let after = progress.after
            guard mayCompact(slot),
                let segment = log.groups.closedSegment(group, after: after)
            else {
                progress.slot = slot.advanced(by: 1)
                progress.after = .zero
                continue
            }
            progress.after = segment.indices.lowerBound
            if isSparse(segment, slot) || hasSpaceToCompact && needsCompression(segment, slot) {
                return (group, segment)
            }
        }
        return nil
    }

    /// Whether the disk can briefly hold two copies of a segment.
    ///
    /// Compaction continues when the quota or the reserve is reached, because it may free the space
    /// needed.
    private var hasSpaceToCompact: Bool {
        disk.hasSpace(toFreeWith: CompactionProgress.freeBytesMin)
    }

    private var isDiskWritable: Bool { disk.fullDisk?.isOnlyLow ?? true }

    private func mayCompact(_ slot: GroupSlot) -> Bool {
        groups[slot].raft != nil && groups[slot].id != .meta
            && (groups[slot].topic.hasGone || isCompressing(slot))
            && !groups[slot].configuration.isRestoring && !isBackedUp(groups[slot].id)
    }

    /// Whether a backup is reading the topic.
    ///
    /// It needs the messages that existed when it started.
    private func isBackedUp(_ group: GroupID) -> Bool {
        delegate?.isBackedUp(group) == true
    }

    private func isCompressing(_ slot: GroupSlot) -> Bool {
        groups[slot].configuration.compression == .zstd
    }

    /// Whether a segment should be compressed.
    ///
    /// One without live messages is not worth it.
    private func needsCompression(_ segment: SegmentSummary, _ slot: GroupSlot) -> Bool {
        guard isCompressing(slot), !segment.isCompressed else { return false }
        let topic = groups[slot].topic
        return topic.liveCount(from: segment.baseSequence, to: segment.nextSequence) > 0
            || topic.relocations.hasEntry(in: segment.indices)
    }

    private func isSparse(_ segment: SegmentSummary, _ slot: GroupSlot) -> Bool {
        let topic = groups[slot].topic
        guard topic.hasGone, segment.indices.upperBound <= groups[slot].applied,
            segment.nextSequence <= firstHeld(slot)
        else { return false }
        let live = topic.liveCount(from: segment.baseSequence, to: segment.nextSequence)
        let deleted = topic.goneCount(from: segment.baseSequence, to: segment.nextSequence)
        guard live < segment.roomCount else { return false }
        // Messages deleted at the head count only if space is short, because retention will
        // normally delete the whole file soon.
        let isHalfDeleted =
            live <= segment.roomCount / 2
            && (deleted >= max(1, live) || live > 0 && disk.lacksSpace)
        return (isHalfDeleted || watchUnfreed(slot))
            && disk.hasSpace(toFreeWith: CompactionProgress.size(of: segment, keeping: live))
    }

    // MARK: Rewriting a segment

    private func begin(_ group: GroupID, _ segment: SegmentSummary, isRepair: Bool) {
        progress.task = nil
        guard let slot = groups.slotOfGroup[group] else { return }
        eraser.takeErasures(slot)
        let isCompressed = isCompressing(slot)
        guard
            maintenance.beginCompaction(
                group,
                segment.path,
                erasedThrough: groups[slot].applied,
                isCompressed: isCompressed
            )
        else { return }
        progress.task = CompactionTask(
            group: group,
            segment: segment,
            isRepair: isRepair,
            isCompressed: isCompressed,
            due: shard.now,
            since: shard.now
        )
    }

    private func finishRead(_ group: GroupID, _ chunks: [Chunk]) {
        guard let task = progress.task, task.group == group, task.isReading else { return }
        progress.task?.isReading = false
        if !write(chunks) { requestEntries() }
    }

    /// Falls back to another replica, because the old file is damaged at the next entry.
    private func readFailed(_ group: GroupID) {
        guard progress.task?.group == group, progress.task?.isReading == true else { return }
        progress.task?.isReading = false
        requestEntries()
    }

    /// Drops the bodies of deleted messages, and appends the entries to the new file.
    ///
    /// - Returns: `false` if the log store took none of them.
    private func write(_ chunks: [Chunk]) -> Bool {
        guard let task = progress.task, let slot = groups.slotOfGroup[task.group] else {
            return false
        }
        let topic = groups[slot].topic
        var bytes = 0
        var erased: UInt64 = 0
        let entries = chunks.map { chunk -> Chunk in
            bytes += chunk.bytes.count
            var rest = chunk.erasing(topic.isRemoved)
            if Mutant.rewriteErasesLive.isOn { rest = chunk.erasing { _ in true } }
            guard let rest else { return chunk }
            erased += UInt64(rest.header.erasedCount - chunk.header.erasedCount)
            return rest
        }
        guard maintenance.appendCompacted(entries) > 0 else { return false }
        progress.task?.erased += erased
        progress.task?.attempts = 0
        progress.task?.request = nil
        progress.task?.since = shard.now
        let rate = UInt64(max(1, shard.limits.compactionBytesPerSecond))
        let pause = Instant.Span(nanoseconds: UInt64(bytes) * 1_000_000_000 / rate)
        progress.task?.due = task.isRepair ? shard.now : shard.now + pause
        return true
    }

    /// Requests the next entries from another replica, in round-robin order.
    private func requestEntries() {
        guard let task = progress.task else { return }
        guard let next = maintenance.compactionNext else { return }
        let sources = repairClient.sources(of: task.group)
        progress.task?.request = nil
        guard !sources.isEmpty else {
            progress.task?.due = shard.now + shard.limits.repairPause
            return
        }
        let request = shard.token()
        progress.task?.request = request
        progress.task?.attempts += 1
        progress.task?.due = shard.now + repairClient.replyTimeout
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
            to: sources[task.attempts % sources.count]
        )
    }

    /// Abandons the compaction if the damage is in deleted entries that an activation can skip.
    private func skipDamage(_ task: CompactionTask, to start: Chunk?) -> Bool {
        guard segmentRepair.skipDamage(in: task.segment.path, before: start) else { return false }
        abandon()
        return true
    }

    /// Cancels the compaction, and keeps the old file.
    private func abandon() {
        maintenance.cancelCompaction()
        progress.task = nil
        progress.due = shard.now + .seconds(1)
        counters.abandoned += 1
    }

    /// Ends a compaction that the log store has completed or cancelled.
    private func finish() {
        guard let task = progress.task else { return }
        let base = task.segment.indices.lowerBound
        guard log.groups.closedSegment(task.group, holding: base)?.path != task.segment.path else {
            return abandon()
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
        if let slot = groups.slotOfGroup[task.group], groups[slot].topic.readsMessages {
            log.summarize(task.group, at: base)
        }
    }

    // MARK: Metrics

    var metrics: [Metric] {
        [
            .counter(
                "wiber_segment_rewrites_given_up_total",
                "Segment rewrites that were abandoned. Each is retried.",
                counters.abandoned
            )
        ]
    }
}
