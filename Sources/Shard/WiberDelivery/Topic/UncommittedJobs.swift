import WiberBase
import WiberBroker
import WiberConsumer
import WiberLog
import WiberRaft
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTopic

/// The ready jobs that a queue's leader has appended to its log, and has not applied yet.
///
/// The consumer may reserve them. That entry follows the job's in the log, so it can share the job's
/// commit and cannot outlive the job (docs/design/jobs.md#one-commit-for-a-job-and-its-lease).
final class UncommittedJobs {
    private let shard: ShardContext
    private let logs: GroupLogs
    private let group: Group
    private let groups: GroupTable
    private let slot: GroupSlot
    /// The jobs of the entries through ``scanned``, and some that are applied by now.
    private var jobs = SequenceBitmap()
    private var scanned = LogIndex.zero

    init(_ context: DeliveryContext, _ slot: GroupSlot) {
        shard = context.shard
        logs = context.lower.storage.log.groups
        groups = context.lower.replicas.groups
        group = groups[slot]
        self.slot = slot
    }

    private var appliedEnd: Sequence { groups.withTopic(slot) { $0.appliedNextSequence } }

    /// Returns the first job from `start` on.
    func first(from start: Sequence) -> Sequence? {
        jobs.remove(from: .zero, to: appliedEnd)
        scanned = max(scanned, group.applied)
        while true {
            if let job = jobs.first(from: start) { return job }
            guard scanned < group.lastEntry.index,
                let chunk = logs.chunk(group.id, at: scanned.next)
            else { return nil }
            scanned = scanned.next
            if chunk.header.kind == .messages { add(chunk) }
        }
    }

    /// Returns the number of jobs in `start..<end`, among those that ``first(from:)`` has reached.
    func count(from start: Sequence, to end: Sequence) -> UInt64 {
        jobs.isEmpty ? 0 : jobs.count(from: max(start, appliedEnd), to: end)
    }

    /// Returns a cursor that can reach a job, or `nil` unless the job is one of these.
    func cursor(at job: Sequence) -> MessageCursor? {
        guard contains(job), case .memory(let index) = logs.index(group.id, of: job) else {
            return nil
        }
        return logs.chunk(group.id, at: index).map { MessageCursor($0) }
    }

    func contains(_ job: Sequence) -> Bool { jobs.contains(job) && job >= appliedEnd }

    private func add(_ chunk: Chunk) {
        let header: ChunkHeader = chunk.header
        shard.work.charge(steps: 1 + Int(header.count) / 8)
        jobs.insert(from: header.baseSequence, to: header.nextSequence)
        // A chunk removes its own remnants. The consumer learns of other removals once they apply.
        for removal in chunk.removals {
            jobs.remove(from: max(removal.first, header.baseSequence), to: removal.end)
        }
        if Mutant.uncommittedFormReserved.isOn { return }
        chunk.forEachForm { form, _, _, _ in jobs.remove(from: form, to: form.next) }
    }
}

extension TopicConsumers {
    /// Lets a queue's waiting workers reserve the jobs of a new entry, before this turn's sync.
    func didProposeMessages() {
        guard waiting.first?.isOfQueue == true else { return }
        for consumer in waiting where QueueWorkers.areWaiting(consumer.dispatcher) {
            context.scheduler.wake(consumer)
        }
    }
}
