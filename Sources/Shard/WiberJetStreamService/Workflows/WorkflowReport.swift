import WiberBase
import WiberBroker
import WiberConsumer
import WiberJetStream
import WiberShardContext

/// Describes workflows, by their table and by what the queue's consumer knows about ready jobs.
final class WorkflowReport {
    /// The most steps in one status.
    private static let stepsMax: Int = 1_000
    /// The number of a step's ready jobs up to which each is looked up in the consumer.
    private static let lookupsMax: Int = 1_024

    private let table: WorkflowTable
    private let task: QueueTask
    /// The started jobs of the steps that are too large for lookups, once one has needed them.
    private var started: [ObjectIdentifier: WorkflowCounts]?

    init(_ table: WorkflowTable, _ task: QueueTask) {
        self.table = table
        self.task = task
    }

    /// Returns a status without failed jobs, which has steps only if `stepsFrom` is given.
    func status(of workflow: Workflow, stepsFrom: UInt64? = nil) -> WorkflowStatus {
        var status = WorkflowStatus()
        status.name = workflow.name.name.text
        status.key = ByteString(bytes: workflow.name.key).text
        status.state = WorkflowState(workflow)
        status.created = workflow.created
        if workflow.counts.unfinished == 0 { status.finished = workflow.lastEnd }
        status.step = UInt64(workflow.openSteps.first?.number ?? 0)
        status.missing = workflow.missingCount
        status.jobs = WorkflowCounts(workflow.counts)
        task.shard.work.charge(steps: 8 + workflow.openSteps.count)
        for step in workflow.openSteps where step.counts[.ready] > 0 {
            status.jobs.start(startedJobs(of: step))
        }
        // On a full disk, only the consumer knows that a job is dead.
        if status.state == .running, status.jobs.dead > 0 { status.state = .stuck }
        guard let stepsFrom else { return status }
        let steps: ArraySlice<Workflow.Step> = workflow.steps(from: UInt32(clamping: stepsFrom))
        status.steps = steps.prefix(Self.stepsMax).map(describe)
        status.next = UInt64(steps.dropFirst(Self.stepsMax).first?.number ?? 0)
        return status
    }

    /// Adds the first dead jobs of a workflow to its status.
    func add(
        failed limit: Int,
        of workflow: Workflow,
        to status: WorkflowStatus,
        then next: @escaping (WorkflowStatus) -> Void
    ) {
        let steps: [Workflow.Step] = workflow.openSteps.filter { $0.counts[.dead] > 0 }
        let dead: [Sequence] = table.jobs(in: steps, .zero..<Sequence(.max), limit: limit) {
            $0.stage == .dead
        }
        guard let last = dead.last else { return next(status) }
        let topic = StoredJobs(task: task)
        task.wait {
            topic.end > last
        } then: { [self] in
            read(dead[...], into: status, then: next)
        }
    }

    private func read(
        _ unread: ArraySlice<Sequence>,
        into given: WorkflowStatus,
        then next: @escaping (WorkflowStatus) -> Void
    ) {
        guard let sequence = unread.first else { return next(given) }
        StoredJobs(task: task).read(sequence) { [self] job in
            var status: WorkflowStatus = given
            if let job { status.failed.append(job.status) }
            read(unread.dropFirst(), into: status, then: next)
        }
    }

    private func describe(_ step: Workflow.Step) -> WorkflowStep {
        var result = WorkflowStep()
        result.step = UInt64(step.number)
        result.subject = ByteString(bytes: step.subject.prefix(128)).text
        result.runsAlways = step.runsAlways
        result.jobs = WorkflowCounts(step.counts)
        if step.counts[.ready] > 0 { result.jobs.start(startedJobs(of: step)) }
        task.shard.work.charge(steps: 4)
        return result
    }

    /// Counts the ready jobs of a step that are not waiting.
    private func startedJobs(of step: Workflow.Step) -> WorkflowCounts {
        guard let progress = task.progress else { return WorkflowCounts() }
        guard step.counts.unfinished <= Self.lookupsMax else {
            let all: [ObjectIdentifier: WorkflowCounts] = started ?? countStarted(in: progress)
            started = all
            return all[ObjectIdentifier(step)] ?? WorkflowCounts()
        }
        var counts = WorkflowCounts()
        let ready: [Sequence] = table.jobs(
            in: [step],
            .zero..<Sequence(.max),
            limit: Self.lookupsMax
        ) {
            $0.stage == .ready
        }
        task.shard.work.charge(steps: 2 * ready.count)
        for sequence in ready { counts.add(progress.job(sequence).phase) }
        return counts
    }

    private func countStarted(in progress: ConsumerProgress) -> [ObjectIdentifier: WorkflowCounts] {
        var counts: [ObjectIdentifier: WorkflowCounts] = [:]
        let most: Int = progress.unackedCount + progress.deadCount + (1 << 16)
        let jobs: [Sequence] = progress.jobs(
            in: [.running, .canceling, .retrying, .dead],
            from: .zero,
            limit: most
        )
        task.shard.work.charge(steps: 2 * jobs.count)
        for sequence in jobs {
            guard let member = table[sequence], member.stage == .ready else { continue }
            counts[ObjectIdentifier(member.step), default: WorkflowCounts()].add(
                progress.job(sequence).phase
            )
        }
        return counts
    }
}

extension WorkflowCounts {
    /// Counts all ready jobs as waiting.
    fileprivate init(_ stages: StageCounts) {
        self.init()
        blocked = UInt64(clamping: stages.blocked)
        delayed = UInt64(clamping: stages[.delayed])
        waiting = UInt64(clamping: stages[.ready])
        dead = UInt64(clamping: stages[.dead])
        done = UInt64(clamping: stages[.done])
        skipped = UInt64(clamping: stages[.skipped])
        canceled = UInt64(clamping: stages[.canceled])
    }

    /// Counts a ready job unless it is waiting; a finished one runs until its record is stored.
    fileprivate mutating func add(_ phase: JobProgress.Phase) {
        switch phase {
        case .waiting: break
        case .running, .canceling, .finished: running += 1
        case .retrying: retrying += 1
        case .dead: dead += 1
        }
    }

    /// Moves jobs from the waiting ones to their states in the consumer.
    fileprivate mutating func start(_ started: WorkflowCounts) {
        waiting -= min(waiting, started.total)
        running += started.running
        retrying += started.retrying
        dead += started.dead
    }
}
