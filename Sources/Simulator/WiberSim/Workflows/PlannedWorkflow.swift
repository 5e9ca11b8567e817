/// A workflow's name, with all jobs and requests that clients have sent for it to any cluster.
final class PlannedWorkflow {
    /// A job, which the queue may store again once it has forgotten or lost it.
    final class Job {
        unowned let workflow: PlannedWorkflow
        let id: String
        let step: UInt32
        let runsAlways: Bool
        /// The request that adds the job.
        unowned var batch: WorkflowBatch?
        /// The job's `Wiber-Delay` in milliseconds, or 0.
        var delay: UInt64 = 0
        /// The requests that the job's worker sends before it succeeds.
        var fanOut: [WorkflowBatch] = []
        /// Whether a worker has sent a success, and the results of those answers.
        var hasSucceeded: Bool = false
        var results: Set<[UInt8]> = []
        /// Whether a client has sent a request to cancel or erase this job.
        var isCancelSent: Bool = false
        var mayBeErased: Bool = false
        var isSkipSent: Bool = false
        /// Whether any committed log has had the job.
        var wasStored: Bool = false

        fileprivate init(_ id: String, step: UInt32, runsAlways: Bool, of workflow: PlannedWorkflow)
        {
            self.workflow = workflow
            self.id = id
            self.step = step
            self.runsAlways = runsAlways
        }

        var mayBeSkipped: Bool { isSkipSent || workflow.isSkipSent }

        /// Returns whether any request can have canceled the job.
        func mayBeCanceled(whileDead isDead: Bool) -> Bool {
            if isCancelSent || workflow.mayLoseAnyJob { return true }
            guard !runsAlways else { return isDead && workflow.isCancelSent }
            return workflow.isCancelSent
                || workflow.jobs.contains { $0.isCancelSent && $0.step < step }
        }
    }

    let name: String
    let key: String
    /// Whether no operator changes the workflow during the faults, which could hide a stall.
    let isLeftAlone: Bool
    /// Whether a purge or `dead_max_age` can cancel any of its jobs.
    let mayLoseAnyJob: Bool
    private(set) var jobs: [Job] = []
    /// Whether a client has sent a request to cancel the workflow, or to skip its failed jobs.
    var isCancelSent: Bool = false
    var isSkipSent: Bool = false
    private var journal: [String] = []

    init(_ name: String, key: String, isLeftAlone: Bool, mayLoseAnyJob: Bool) {
        self.name = name
        self.key = key
        self.isLeftAlone = isLeftAlone
        self.mayLoseAnyJob = mayLoseAnyJob
    }

    /// Whether any request can have canceled one of its jobs.
    var mayBeCanceled: Bool {
        isCancelSent || mayLoseAnyJob || jobs.contains(where: \.isCancelSent)
    }

    var history: String { journal.suffix(80).joined(separator: "; ") }

    /// Returns a new job, whose ID is also its payload.
    func addJob(step: UInt32, runsAlways: Bool) -> Job {
        let job = Job("\(name)-\(jobs.count)", step: step, runsAlways: runsAlways, of: self)
        jobs.append(job)
        return job
    }

    /// Adds an event to the trace, and to the text of a later violation.
    func note(_ text: String, _ world: World) {
        journal.append("\(world.now / 1_000_000) ms \(text)")
        world.trace.record("workflow", node: "", [("workflow", name), ("event", text)], world.now)
    }
}

/// A request that adds jobs to one or two workflows, all or none, and that clients may repeat.
final class WorkflowBatch {
    let jobs: [PlannedWorkflow.Job]
    /// The number of times that it was sent and not refused.
    var openCount: Int = 0
    var isAcknowledged: Bool = false

    init(_ jobs: [PlannedWorkflow.Job]) {
        self.jobs = jobs
        for job in jobs { job.batch = self }
    }

    var workflows: [PlannedWorkflow] {
        jobs.map(\.workflow).reduce(into: []) { found, next in
            if !found.contains(where: { $0 === next }) { found.append(next) }
        }
    }
}
