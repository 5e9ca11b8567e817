package import WiberBase
import WiberConsumer
import WiberReplica
import WiberShardContext
import WiberTopic

/// Deletes the records of the workflows that have ended a deduplication window ago
/// (docs/design/workflows.md#records).
///
/// A new leader finds the rest of a workflow to be just as old, and so finishes its deletion.
package final class WorkflowExpiry: TopicComponent {
    /// The number of records that one entry deletes.
    private static let batchMax: Int = 4_096

    private let shard: ShardContext
    private let groups: GroupTable
    private let topics: TopicWriter
    private let consumerLog: ConsumerLog
    private let dependencies: JobDependencies
    private let outcomes: JobOutcomes
    private let retention: Retention

    init(
        _ lower: BrokerDependencies,
        _ admission: PublishAdmission,
        _ outcomes: JobOutcomes,
        _ retention: Retention
    ) {
        shard = lower.shard
        groups = lower.replicas.groups
        topics = lower.topics
        consumerLog = admission.consumerLog
        dependencies = admission.rewriter.dependencies
        self.outcomes = outcomes
        self.retention = retention
    }

    package func sweep(_ slot: GroupSlot) {
        if Mutant.workflowRecordsKept.isOn { return }
        guard groups[slot].isLeader, dependencies.isInUse(slot),
            let queue = dependencies.loaded(slot)
        else { return }
        guard mayDelete(slot) else { return groups.requestSweep(of: slot) }
        hideExpired(in: queue, slot)
    }

    /// Frees the names and IDs of the workflows that a purge has ended, or returns `false` to wait.
    package func freeNames(_ slot: GroupSlot) -> Bool {
        guard dependencies.isInUse(slot) else { return true }
        guard let queue = dependencies.loaded(slot) else { return false }
        hideExpired(in: queue, slot)
        return true
    }

    private func hideExpired(in queue: JobDependencies.Queue, _ slot: GroupSlot) {
        let start: Timestamp = outcomes.windowStart(slot)
        let freed: Timestamp = FreedIDsMark.time(in: consumerLog.appendedPositions(slot))
        while let workflow = queue.table.oldestEnded() {
            guard workflow.lastEnd < start || workflow.created <= freed else {
                let wait = Instant.Span(nanoseconds: workflow.lastEnd.rawValue - start.rawValue)
                groups.requestSweep(of: slot, after: wait)
                break
            }
            shard.work.charge(steps: 4)
            queue.table.hide(workflow)
            queue.expired.workflows.append(workflow)
        }
        if !queue.expired.workflows.isEmpty { groups.markDirty(slot) }
    }

    /// Deletes the next records of the workflows that a sweep has found.
    func advance(_ slot: GroupSlot) {
        guard let queue = dependencies.loaded(slot),
            !queue.expired.workflows.isEmpty, mayDelete(slot)
        else { return }
        var count: Int = 0
        while count < Self.batchMax, let workflow = queue.expired.workflows.first {
            guard queue.expired.step < workflow.steps.count else {
                queue.expired.workflows.popFirst()
                queue.expired.step = 0
                continue
            }
            let rest: ArraySlice<Sequence> = workflow.steps[queue.expired.step].records.suffix(
                from: queue.expired.next
            )
            let batch: ArraySlice<Sequence> = rest.prefix(Self.batchMax - count)
            for sequence in batch {
                guard let length = queue.table.forget(record: sequence) else { continue }
                topics[slot].removeAtOnce(sequence, length: length)
            }
            count += max(1, batch.count)
            queue.expired.next = rest.dropFirst(batch.count).first ?? .zero
            if batch.count == rest.count { queue.expired.step += 1 }
        }
        shard.work.charge(steps: 4 * count)
        retention.logRemovals(slot)
        dependencies.charge(queue)
        if !queue.expired.workflows.isEmpty { groups.markDirty(slot) }
    }

    private func mayDelete(_ slot: GroupSlot) -> Bool {
        consumerLog.mayAppend(slot) && !groups.withTopic(slot) { $0.limitsWait }
            && groups.withSettings(slot) { $0.keepFrom == nil }
    }

    package func reset(_ slot: GroupSlot) {}
}
