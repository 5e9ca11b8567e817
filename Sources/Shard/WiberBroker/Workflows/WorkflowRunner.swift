package import WiberBase
import WiberConsumer
import WiberReplica
import WiberShardContext
import WiberTopic

/// Unblocks and cancels the jobs that have waited for others, as their queue's leader
/// (docs/design/workflows.md#going-on).
///
/// It keeps no position, so a new leader goes on with whatever is still blocked.
package final class WorkflowRunner: TopicComponent {
    private typealias Turn = (workflow: Workflow, moves: [WorkflowTable.Move])

    /// The number of jobs that one workflow moves before the next one has its turn.
    private static let turnMax: Int = 256
    /// The number of jobs whose messages are loaded together.
    private static let roundMax: Int = 1_024

    private let shard: ShardContext
    private let groups: GroupTable
    private let dependencies: JobDependencies
    private let recent: RecentMessages
    private let mover: JobMover
    private let store: JobStore
    private let outcomes: JobOutcomes

    init(
        _ lower: BrokerDependencies,
        _ admission: PublishAdmission,
        _ mover: JobMover,
        _ store: JobStore,
        _ outcomes: JobOutcomes
    ) {
        shard = lower.shard
        groups = lower.replicas.groups
        dependencies = admission.rewriter.dependencies
        recent = admission.rewriter.recent
        self.mover = mover
        self.store = store
        self.outcomes = outcomes
    }

    package func sweep(_ slot: GroupSlot) {
        guard groups[slot].isLeader, dependencies.isInUse(slot),
            let queue = dependencies.loaded(slot),
            !queue.successors.isEmpty || !queue.unwritten.isEmpty || !queue.discarded.isEmpty
                || queue.table.changedCount > 0 || !queue.loading.workflows.isEmpty
        else { return }
        groups.markDirty(slot)
    }

    /// Makes the moves that are due, as far as the turn and the log allow.
    func advance(_ slot: GroupSlot) {
        guard let queue = dependencies.loaded(slot) else { return }
        defer { dependencies.charge(queue) }
        writeRecords(of: queue, slot)
        if !queue.discarded.isEmpty {
            _ = cancel(Array(queue.discarded.sorted().prefix(Self.roundMax)), slot)
            queue.discarded = queue.discarded.filter { isLive($0, slot) }
        }
        if !queue.released.isEmpty { advance(\.released, of: queue, slot) }
        if !queue.successors.isEmpty { advance(\.successors, of: queue, slot) }
        while queue.table.changedCount > 0 || !queue.loading.workflows.isEmpty,
            advanceWorkflows(of: queue, slot)
        {
            guard !shard.work.isExhausted else { return groups.markDirty(slot) }
        }
    }

    // MARK: Workflows

    /// Gives the next changed workflows a turn, and returns `false` if a move must wait.
    ///
    /// The workflows that wait for their messages go first next time. Later ones would replace those
    /// messages in the cache.
    private func advanceWorkflows(of queue: JobDependencies.Queue, _ slot: GroupSlot) -> Bool {
        if let awaited = queue.loading.message, isLive(awaited, slot),
            recent.message(awaited, slot) == nil
        {
            return false
        }
        let turns: [Turn] = takeTurns(of: queue)
        guard !turns.isEmpty else { return true }
        let mayMove: Bool = mover.mayWrite(slot)
        if mayMove { recent.prefetch(turns.flatMap { $0.moves.lazy.map(\.sequence) }, slot) }
        var (canceled, isComplete): ([Sequence], Bool) = ([], true)
        for (workflow, moves) in turns {
            let waiting: WorkflowTable.Move? = moves.first { move in
                guard case .unblock(let sequence, let lower) = move else {
                    canceled.append(move.sequence)
                    return false
                }
                return !mayMove || mover.unblock(sequence, after: lower, slot) != .moved
            }
            if waiting != nil { isComplete = false }
            if let waiting, mayMove {
                queue.loading.workflows.append(workflow)
                queue.loading.message = waiting.sequence
            } else {
                queue.table.didChange(workflow)
            }
        }
        if !canceled.isEmpty, !cancel(canceled, slot) { isComplete = false }
        if !isComplete { groups.retryLater(slot) }
        return isComplete
    }

    /// Returns the next workflows that have moves.
    private func takeTurns(of queue: JobDependencies.Queue) -> [Turn] {
        var resumed: ArraySlice<Workflow> = queue.loading.workflows[...]
        queue.loading = ([], nil)
        var (turns, moveCount): ([Turn], Int) = ([], 0)
        // A workflow that has waited can be among the changed ones too.
        let isResuming: Bool = !resumed.isEmpty
        for _ in 0..<Self.roundMax where isResuming || moveCount < Self.roundMax {
            guard let workflow = isResuming ? resumed.popFirst() : queue.table.takeChanged() else {
                break
            }
            shard.work.charge(steps: 2)
            let moves: [WorkflowTable.Move] = queue.table.moves(of: workflow, limit: Self.turnMax)
            if !moves.isEmpty { turns.append((workflow, moves)) }
            moveCount += moves.count
        }
        return turns
    }

    /// Ends some jobs in order, and returns `false` if any of them must wait.
    private func cancel(_ sequences: [Sequence], _ slot: GroupSlot) -> Bool {
        guard let reader = groups.withSettings(slot, { JobReader($0) }) else { return false }
        let rule: EndedJob.Rule = outcomes.rule(for: reader, slot)
        var (jobs, isComplete): ([EndedJob], Bool) = ([], true)
        recent.prefetch(sequences, slot)
        for sequence in sequences where isLive(sequence, slot) {
            guard let found = recent.message(sequence, slot) else {
                isComplete = false
                break
            }
            shard.work.charge(bytes: 512 + found.body.length)
            found.body.withBody { body in
                let message = Message(
                    sequence: sequence,
                    time: found.time,
                    lamport: 0,
                    length: found.body.length,
                    body: body
                )
                guard var job = EndedJob(message, outcome: .canceled, rule) else { return }
                if body.jobForm == .dead {
                    job.summary.attempts = DeadReceipt.attempts(in: body.headers)
                } else if body.jobForm == nil {
                    job.summary.attempts = dependencies.attempts(sequence, slot)
                }
                jobs.append(job)
            }
        }
        let count: Int = store.remove(jobs, slot)
        for job in jobs[..<count] { recent.forget(job.sequence, slot) }
        if count < jobs.count { groups.retryLater(slot) }
        return isComplete && count > 0 && count == jobs.count
    }

    private func isLive(_ sequence: Sequence, _ slot: GroupSlot) -> Bool {
        groups.withTopic(slot) { $0.isLive(sequence) }
    }

    // MARK: Successors

    /// Lets the successors take over from the jobs that no worker has any more.
    private func advance(
        _ list: ReferenceWritableKeyPath<JobDependencies.Queue, JobDependencies.Successors>,
        of queue: JobDependencies.Queue,
        _ slot: GroupSlot
    ) {
        var waitingCount: Int = 0
        for _ in 0..<queue[keyPath: list].count {
            guard waitingCount < Self.turnMax,
                let (job, predecessor) = queue[keyPath: list].popFirst()
            else { return }
            shard.work.charge(steps: 2)
            if isLive(job, slot), !takeOver(job, from: predecessor, slot) {
                queue[keyPath: list].append((job, predecessor))
                waitingCount += 1
            } else if queue.successorOf[predecessor] == job {
                queue.successorOf[predecessor] = nil
            }
        }
    }

    private func takeOver(_ job: Sequence, from predecessor: Sequence, _ slot: GroupSlot) -> Bool {
        if isLive(predecessor, slot) {
            guard dependencies.hasWorker(predecessor, slot) == false, cancel([predecessor], slot)
            else {
                return false
            }
        }
        return mover.unblock(job, after: nil, slot) != .later
    }

    // MARK: Records

    private func writeRecords(of queue: JobDependencies.Queue, _ slot: GroupSlot) {
        while let record = queue.unwritten.first, !shard.work.isExhausted {
            // The workflow counts the record twice until then, which makes no job missing.
            guard mover.store(record, replacing: nil, slot) else { return }
            queue.unwritten.popFirst()
            guard let workflow = record.place.flatMap(queue.table.workflow(of:)) else { continue }
            workflow.addUnwritten(-Int(record.weight))
            queue.table.didChange(workflow)
        }
    }

    /// Lets a workflow go on without its missing jobs, or returns `false` if the log must wait.
    package func skipMissingJobs(of workflow: Workflow, _ slot: GroupSlot) -> Bool {
        guard workflow.missingCount > 0 else { return true }
        let step: UInt32 = (workflow.openSteps.first ?? workflow.steps.last)?.number ?? 1
        var place = WorkflowPlace(name: workflow.name.name, step: step, runsAlways: false)
        place.birth = workflow.birth
        place.size = workflow.size
        let job = JobIdentity(key: workflow.name.key, id: [])
        var record = JobRecord(.workflow(place), of: job, end: .skipped)
        record.weight = UInt32(clamping: workflow.missingCount)
        record.created = shard.clock.estimate
        record.finished = record.created
        return mover.store(record, replacing: nil, slot)
    }

    /// Stores a record again without its job's result and subject, or returns `false` to wait.
    package func erase(record sequence: Sequence, _ slot: GroupSlot) -> Bool {
        guard isLive(sequence, slot) else { return true }
        guard let found = recent.message(sequence, slot) else { return false }
        guard var record = found.body.withBody({ JobRecord($0) }) else { return true }
        record.value = nil
        record.subject = []
        let old = PublishConditions.Replaced(sequence, length: found.body.length)
        guard mover.store(record, replacing: old, slot) else { return false }
        recent.forget(sequence, slot)
        return true
    }

    package func reset(_ slot: GroupSlot) {}
}
