import WiberBase
import WiberCluster
import WiberConsumer
import WiberMeta
import WiberRepair
import WiberReplica
import WiberShardContext
import WiberTopic

/// Keeps the bytes of the jobs that have left for other queues, until a standby has read them
/// (docs/design/jobs.md#dead-letter-queues).
///
/// A job could otherwise pass through a queue unseen, and be in none of the standby's. The hold is a
/// `DeparturesMark` in the log, because any replica may be the leader that the standby asks next.
final class DepartureHolds: TopicComponent {
    /// The facts that one leader has about the standby of one queue.
    private struct Reads {
        /// The start of the last request, and the lowest one since the mark was last examined.
        var last: Sequence?
        var lowest: Sequence?
        var examinedAt: Instant
        /// No later job has left the queue.
        var departedEnd: Sequence
    }

    /// The time without progress after which a standby counts as gone, in nanoseconds.
    private static let patience: UInt64 = 15 * 60 * 1_000_000_000
    /// The time for which the lowest request counts, because a standby can repeat a part.
    private static let period = Instant.Span.seconds(2)

    private let shard: ShardContext
    private let groups: GroupTable
    private let meta: MetaStore
    private let eraser: Eraser
    private let commits: CommitQueue
    private let consumerLog: ConsumerLog
    private let policy: ReclaimPolicy
    private var reads: [GroupSlot: Reads] = [:]
    private var endedCount: UInt64 = 0

    init(
        _ lower: BrokerDependencies,
        _ commits: CommitQueue,
        _ consumerLog: ConsumerLog,
        _ policy: ReclaimPolicy
    ) {
        shard = lower.shard
        groups = lower.replicas.groups
        meta = lower.cluster.meta
        eraser = lower.repair.eraser
        self.commits = commits
        self.consumerLog = consumerLog
        self.policy = policy
    }

    /// Returns the first sequence whose bytes this replica must keep, or else the maximum.
    func firstHeld(_ slot: GroupSlot) -> Sequence {
        guard mayHaveMoves(slot), !mustYield(slot) else { return Sequence(.max) }
        guard let positions = consumerLog.consumers(slot)?.positions else { return .zero }
        return hold(in: positions, slot)?.next ?? Sequence(.max)
    }

    // MARK: The leader's events

    /// Notes a standby's request for the messages from `start` on.
    func didRead(from start: Sequence, _ slot: GroupSlot) {
        guard mayHaveMoves(slot), groups[slot].isLeader else { return }
        var known: Reads = known(slot)
        known.last = start
        known.lowest = min(known.lowest ?? start, start)
        reads[slot] = known
        groups.requestSweep(of: slot)
    }

    /// Logs the hold on a departing job, if the queue has a standby.
    ///
    /// - Precondition: ``ConsumerLog/mayAppend(_:)``, and the job's removal is not queued yet.
    func willDelete(_ sequence: Sequence, _ slot: GroupSlot) {
        let positions: CopyPositions = consumerLog.appendedPositions(slot)
        guard meta.level >= .release05, mark(in: positions, slot) != nil || reads[slot]?.last != nil
        else { return }
        var known: Reads = known(slot)
        known.departedEnd = max(known.departedEnd, sequence.next)
        reads[slot] = known
        let old: CopyPosition? = hold(in: positions, slot)
        guard sequence < old?.next ?? Sequence(.max) else { return }
        logMark(from: sequence, since: old?.lastTime ?? shard.clock.estimate, slot)
    }

    /// Logs the standby's progress, or ends the hold.
    func sweep(_ slot: GroupSlot) {
        guard groups[slot].isLeader, mayHaveMoves(slot), meta.level >= .release05,
            !groups[slot].configuration.isInert, !groups[slot].awaitsReopening
        else { return }
        let positions: CopyPositions = consumerLog.appendedPositions(slot)
        let isNew: Bool = mark(in: positions, slot) == nil && reads[slot]?.last != nil
        let held: CopyPosition? = hold(in: positions, slot)
        guard isNew || held != nil || !consumerLog.isCurrent(slot) else { return }
        groups.requestSweep(of: slot)
        guard consumerLog.mayAppend(slot) else { return }
        guard let held else { return logMark(from: Sequence(1), since: .zero, slot) }
        var known: Reads = known(slot)
        guard shard.now.since(known.examinedAt) >= Self.period else {
            reads[slot] = known
            return
        }
        let position: Sequence = known.lowest.take() ?? known.last ?? .zero
        known.examinedAt = shard.now
        reads[slot] = known
        let now: Timestamp = shard.clock.estimate
        if position >= known.departedEnd {
            logMark(from: Sequence(1), since: .zero, slot)
        } else if position > held.next {
            logMark(from: position, since: now, slot)
        } else if now.rawValue - min(now, held.lastTime).rawValue >= Self.patience {
            giveUp(because: "the standby has read nothing for 15 minutes", slot)
        } else if known.last ?? .zero <= held.next, mustYield(slot) {
            giveUp(because: "space is short, or an erasure is pending", slot)
        }
    }

    private func giveUp(because reason: String, _ slot: GroupSlot) {
        endedCount += 1
        reads[slot] = nil
        shard.trace(
            .warning,
            "moved jobs no longer kept for the standby: let it catch up before a promotion",
            [("queue", groups[slot].qualifiedName.description), ("reason", reason)]
        )
        commits.finishChunk(slot)
        consumerLog.append(nil, for: DeparturesMark.key, slot)
    }

    private func known(_ slot: GroupSlot) -> Reads {
        let end: Sequence = groups.withTopic(slot) { $0.appliedNextSequence }
        return reads[slot] ?? Reads(examinedAt: shard.now, departedEnd: end)
    }

    // MARK: The mark

    /// Only queues with UUIDs can be linked.
    private func mayHaveMoves(_ slot: GroupSlot) -> Bool {
        groups.withSettings(slot) { topic in
            (topic.stream.queue ?? (topic.isFrozen ? topic.storedSettings?.stream.queue : nil))?
                .usesUUIDs == true
        }
    }

    private func mustYield(_ slot: GroupSlot) -> Bool {
        policy.isShortOfSpace(slot) || eraser.entryToOutlive(slot) != nil
    }

    private func owner(_ slot: GroupSlot) -> Timestamp {
        let cluster: UniqueID = meta.state.clusterID ?? .zero
        return Timestamp(((cluster.high ^ cluster.low) &+ groups[slot].id.rawValue) >> 2)
    }

    private func mark(in positions: CopyPositions, _ slot: GroupSlot) -> CopyPosition? {
        positions[DeparturesMark.key].flatMap { $0.origin == owner(slot) ? $0 : nil }
    }

    private func hold(in positions: CopyPositions, _ slot: GroupSlot) -> CopyPosition? {
        mark(in: positions, slot).flatMap { $0.lastTime > .zero ? $0 : nil }
    }

    private func logMark(from start: Sequence, since time: Timestamp, _ slot: GroupSlot) {
        commits.finishChunk(slot)
        let mark = CopyPosition(origin: owner(slot), next: start, lastTime: time)
        consumerLog.append(mark, for: DeparturesMark.key, slot)
    }

    // MARK: Lifecycle and metrics

    func stopLeading(_ slot: GroupSlot) { reset(slot) }

    func reset(_ slot: GroupSlot) { if !reads.isEmpty { reads[slot] = nil } }

    var metrics: [Metric] {
        [
            .gauge(
                "wiber_job_moves_held",
                "Queues that this node leads and that keep the bytes of moved jobs for a standby.",
                reads.keys.count { hold(in: consumerLog.appendedPositions($0), $0) != nil }
            ),
            .counter(
                "wiber_job_move_holds_ended_total",
                "Times that a queue has stopped keeping moved jobs before its standby had them.",
                endedCount
            ),
        ]
    }
}
