import WiberBase
import WiberConsumer
import WiberReplica
import WiberShardContext
import WiberTopic

/// Sends the jobs that were dead before their queue got its `dead_queue` there too
/// (docs/design/jobs.md#dead-letter-queues).
///
/// A later death departs at once, so this finds only expired jobs in the long run.
final class DeadJobForwarder: TopicComponent {
    /// The number of jobs after which the progress is logged.
    private static let batchMax = 256

    private let shard: ShardContext
    private let groups: GroupTable
    private let admission: PublishAdmission
    private let mover: JobMover
    /// For each queue, the first dead job that may have to depart, and the jobs since the last mark.
    private var cursors: [GroupSlot: (next: Sequence, count: Int)] = [:]

    init(_ lower: BrokerDependencies, _ admission: PublishAdmission, _ mover: JobMover) {
        shard = lower.shard
        groups = lower.replicas.groups
        self.admission = admission
        self.mover = mover
    }

    func sweep(_ slot: GroupSlot) { if nextJob(slot) != nil { groups.markDirty(slot) } }

    private func nextJob(_ slot: GroupSlot) -> Sequence? {
        guard groups.withTopic(slot, { $0.forms.dead.count }) > 0, groups[slot].isLeader,
            groups.withSettings(slot, { $0.stream.queue?.deadQueue != nil && !$0.isRestoring })
        else { return nil }
        let mark = admission.consumerLog.appendedPositions(slot)[DeadJobsMark.key]?.next
        let start = max(cursors[slot]?.next ?? .zero, mark ?? .zero)
        return groups.withTopic(slot) { $0.forms.dead.first(from: start) }
    }

    /// Continues as the topic's leader.
    func advance(_ slot: GroupSlot) {
        while let sequence = nextJob(slot), mover.mayWrite(slot),
            mover.obstacle(to: .departure, slot) == nil,
            groups.withTopic(slot, { $0.isLive(sequence) })
        {
            guard !shard.work.isExhausted else { return groups.markDirty(slot) }
            guard forward(sequence, slot) else { return }
            let count = (cursors[slot]?.count ?? 0) + 1
            cursors[slot] = (sequence.next, count % Self.batchMax)
            guard count == Self.batchMax else { continue }
            admission.commits.finishChunk(slot)
            guard admission.consumerLog.mayAppend(slot) else { return }
            admission.consumerLog.append(
                CopyPosition(next: sequence.next),
                for: DeadJobsMark.key,
                slot
            )
        }
    }

    /// Handles one dead job, or returns `false` if it must wait.
    private func forward(_ sequence: Sequence, _ slot: GroupSlot) -> Bool {
        let recent = admission.rewriter.recent
        guard let job = recent.message(sequence, slot) else {
            let range = sequence..<Sequence(.max)
            recent.prefetch(
                groups.withTopic(slot) { $0.forms.dead.first(Self.batchMax, in: range) },
                slot
            )
            return false
        }
        shard.work.charge(bytes: 512 + job.body.length)
        guard job.body.withBody({ DeathCause.isExpiry(of: $0) || WorkflowPlace.isStated(in: $0) })
        else {
            return mover.move(sequence, to: .forwarded, slot) != .later
        }
        recent.forget(sequence, slot)
        return true
    }

    func stopLeading(_ slot: GroupSlot) { reset(slot) }

    func reset(_ slot: GroupSlot) { if !cursors.isEmpty { cursors[slot] = nil } }
}
