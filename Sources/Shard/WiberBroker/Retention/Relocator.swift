package import WiberBase
import WiberConsumer
import WiberLog
import WiberRaft
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTopic

/// Repeats the oldest messages and digests at the end of a log whose segments are mostly dead.
///
/// ``Retention`` can then delete those segments, although the topic's first message stays
/// (docs/design/segments.md#relocating-old-messages,
/// docs/design/disk-space.md#freeing-space-early). Only the leader relocates, in the background and
/// at the pace of compaction.
package final class Relocator: TopicComponent {
    private let shard: ShardContext
    private let log: LogScheduler
    private let disk: DiskHealth
    private let diskReads: DiskReads
    private let groups: GroupTable
    private let clocks: TopicClocks
    private let consensus: RaftDriver
    private let commits: CommitQueue
    private let consumerLog: ConsumerLog
    private let backups: Backups
    private let policy: ReclaimPolicy
    private let closer: SegmentCloser

    /// The size of one read, and of one entry, which every lookup of its messages must read.
    private static let stepBytes = 64 << 10
    /// The size of a chunk of one message without its body.
    private static let rowBytes = ChunkHeader.size + ChunkHeader.rowSize + Digest128.size
    /// The time between two examinations of a topic's segments.
    private static let checkPause = Instant.Span.milliseconds(250)
    /// The time after which a message that could not be read is tried again.
    private static let failurePause = Instant.Span.seconds(10)

    /// The state of each topic that this node leads and that has closed segments, by slot.
    private var states: [GroupSlot: State] = [:]
    /// The bytes that all passes may still read before the allowance is renewed.
    private var allowance = 0
    private var renewedAt = Instant.zero
    private var relocatedBytes: UInt64 = 0

    private final class State {
        let term: Term
        var pass: RelocationPass?
        var isReading = false
        /// The last entry that this leader has appended for a pass.
        var lastEntry = LogIndex.zero
        /// The earliest time for the next examination or attempt.
        var due = Instant.zero

        init(term: Term) { self.term = term }
    }

    init(
        _ lower: BrokerDependencies,
        _ commits: CommitQueue,
        _ consumerLog: ConsumerLog,
        _ backups: Backups,
        _ retention: Retention
    ) {
        shard = lower.shard
        log = lower.storage.log
        disk = lower.storage.disk
        diskReads = lower.storage.diskReads
        groups = lower.replicas.groups
        clocks = lower.replicas.clocks
        consensus = lower.replicas.consensus
        self.commits = commits
        self.consumerLog = consumerLog
        self.backups = backups
        policy = retention.policy
        closer = retention.closer
    }

    /// Starts or continues a pass, if this node leads the topic.
    package func sweep(_ slot: GroupSlot) {
        guard groups[slot].isLeader, let term = groups[slot].term,
            log.groups.hasClosedSegment(groups[slot].id), groups.mayRelocate(slot)
        else {
            return reset(slot)
        }
        if states[slot]?.term != term { states[slot] = State(term: term) }
        // Waiting for the earlier entries lets other background entries in between.
        guard let state = states[slot], state.due <= shard.now,
            state.lastEntry <= groups[slot].applied
        else { return }
        if state.pass == nil {
            state.due = shard.now + Self.checkPause
            state.pass = plan(state, slot)
            guard state.pass != nil else { return }
            state.due = shard.now
        }
        groups.markActive(slot)
        renewAllowance()
        advance(state, slot)
    }

    package func didRetire(_ slot: GroupSlot) { reset(slot) }

    /// Forgets the pass of a replica that is retired, or of a slot that holds another group.
    package func reset(_ slot: GroupSlot) {
        if !states.isEmpty { states[slot] = nil }
    }

    // MARK: - Planning

    private func plan(_ state: State, _ slot: GroupSlot) -> RelocationPass? {
        let group = groups[slot]
        let id = group.id
        let options = log.groups.options
        var gain = RelocationPass.Gain.large(bytes: UInt64(options.relocationGainMin))
        if let goal = policy.goal(slot) { gain = .sufficient(bytes: goal.liveBytes &+ goal.gain) }
        let erasureEnd = closer.startAfterErasure(slot)
        if erasureEnd != nil { gain = .sufficient(bytes: 0) }
        let closedBytes = log.groups.closedSpan(id, from: .zero)?.bytes ?? 0
        guard closedBytes >= groups.withTopic(slot, { RelocationPass.gainNeeded($0, gain) }),
            mayAppend(slot), !group.topic.limitsWait,
            let stateFrom = consumerLog.lastEntry(slot)?.stateFrom,
            // Digests that are not counted yet would make every pass look worthwhile.
            state.lastEntry == .zero || !group.topic.ids.isIncomplete
        else { return nil }

        // Consumer state keeps its segments in any case.
        let limit = stateFrom > .zero ? min(group.applied, stateFrom) : group.applied
        let held = backups.firstHeld(slot)
        let segments = log.groups.closedSegments(id, from: .zero, to: Sequence(.max))
            .prefix { $0.indices.upperBound < limit && $0.nextSequence <= held }
            .prefix { $0.indices.upperBound < erasureEnd ?? limit }
            .map {
                RelocationPass.Segment(
                    lastIndex: $0.indices.upperBound,
                    baseSequence: $0.baseSequence,
                    nextSequence: $0.nextSequence,
                    size: $0.size
                )
            }
        // A pass that ended earlier would have to be repeated.
        guard erasureEnd == nil || erasureEnd == segments.last?.lastIndex.next else { return nil }
        let pass = RelocationPass(
            group.topic,
            segments: segments,
            gain: gain,
            entryBytes: min(Self.stepBytes, options.segmentSize / 8)
        )
        guard let pass else { return nil }
        commits.finishChunk(slot)  // This logs the removals that wait for a chunk.
        return RelocationPass.hasFinishedRollups(group.topic) ? pass : nil
    }

    /// Whether the log takes an entry now.
    ///
    /// A small pass also runs at the quota or the reserve, because it frees more than it needs.
    private func mayAppend(_ slot: GroupSlot) -> Bool {
        guard consumerLog.mayAppend(slot) else { return false }
        guard disk.fullDisk != nil else { return true }
        let cost = groups.withTopic(slot) {
            RelocationPass.messageBytes($0) &+ RelocationPass.digestBytes($0)
        }
        return cost <= UInt64(log.groups.segmentSize) && disk.hasSpace(toFreeWith: cost)
    }

    // MARK: - Relocating

    /// Grants the bytes of the time since the last renewal, up to a tenth of a second.
    private func renewAllowance() {
        let elapsed = min(shard.now.since(renewedAt).nanoseconds, 100_000_000)
        let perTenth = shard.limits.compactionBytesPerSecond / 10
        allowance = min(perTenth, allowance + perTenth / 100 * Int(elapsed / 1_000_000))
        renewedAt = shard.now
    }

    /// Reads messages and appends entries, until the pass must wait or is done.
    private func advance(_ state: State, _ slot: GroupSlot) {
        let group = groups[slot]
        while allowance > 0, !state.isReading, state.due <= shard.now, isCurrent(state, slot),
            mayAppend(slot)
        {
            guard state.pass?.isDone(group.topic) == false else {
                state.pass = nil
                return
            }
            guard let (row, message) = state.pass?.needs(group.topic) else {
                appendEntry(state, slot)
                continue
            }

            // The bodies of deleted messages are not read, so a read ends before the next live one.
            let deleted = Int(clamping: min(message.rawValue - row.rawValue, 1_024))
            let budget =
                deleted == 0 ? Self.stepBytes : min(Self.stepBytes, deleted * Self.rowBytes)
            switch groups.locateRows(from: row, slot, byteBudget: budget) {
            case .chunk(let chunk): add([chunk], state, slot)
            case .plan(var plan):
                if deleted > 0 { plan.bodiesFrom = LogIndex(.max) }
                read(plan, state, slot)
            case .gap(let next) where row < message: state.pass?.skip(to: min(next, message))
            case .gap, .end: pause(state, slot)
            }
        }
    }

    private func read(_ plan: ReadPlan, _ state: State, _ slot: GroupSlot) {
        state.isReading = true
        allowance -= Self.stepBytes
        diskReads.read(plan, .trimmable) { [unowned self] chunks in
            state.isReading = false
            guard isCurrent(state, slot) else { return }
            allowance += Self.stepBytes
            // Retention may have deleted the segment, whose digests have then expired.
            if chunks != nil || log.groups.isCurrent(plan) { add(chunks ?? [], state, slot) }
            advance(state, slot)
        }
    }

    private func isCurrent(_ state: State, _ slot: GroupSlot) -> Bool {
        states[slot] === state && groups[slot].isLeader
            && groups[slot].term == state.term
    }

    private func add(_ chunks: [Chunk], _ state: State, _ slot: GroupSlot) {
        for chunk in chunks { allowance -= chunk.bytes.count }
        let topic = groups[slot].topic
        if state.pass?.add(chunks, topic) != true { pause(state, slot) }
    }

    private func appendEntry(_ state: State, _ slot: GroupSlot) {
        let group = groups[slot]
        let entry = EntryID(index: group.lastEntry.index.next, term: state.term)
        let wall = clocks.logTime(slot)
        let header = group.topic.control(.noOp, [], group: group.id, entry: entry, wall: wall)
            .header
        guard let chunk = state.pass?.takeEntry(group.topic, header: header) else {
            return pause(state, slot)
        }
        state.lastEntry = entry.index
        relocatedBytes += UInt64(chunk.bytes.count)
        consensus.propose(slot, chunk)
    }

    /// Delays a pass that cannot read a message.
    ///
    /// A new pass would append the messages before that one again.
    private func pause(_ state: State, _ slot: GroupSlot) {
        state.due = shard.now + Self.failurePause
        shard.trace(
            .warning,
            "old segments kept, because a message in them cannot be read",
            [("topic", groups[slot].qualifiedName)]
        )
    }

    // MARK: - Metrics

    var metrics: [Metric] {
        [
            .counter(
                "wiber_relocated_bytes_total",
                "Bytes of old messages that this node appended again as leader, to free segments.",
                relocatedBytes
            )
        ]
    }
}
