import WiberBase
import WiberJetStream

/// Asks about the workflows of one cluster, and retries, skips, cancels, erases and purges their jobs.
final class WorkflowOperator {
    private let connection: WorkflowConnection
    private let checker: WorkflowChecker
    private var random: RandomSource
    /// The number of workflows that have had their turn.
    private var turn: Int = 0

    init(_ connection: WorkflowConnection, _ checker: WorkflowChecker, seed: UInt64) {
        self.connection = connection
        self.checker = checker
        random = RandomSource(seed: seed)
    }

    private var world: World { connection.world }
    private var log: WorkflowLog { checker.log(in: world) }

    // MARK: Questions

    /// Asks for the status or the results of a recent workflow.
    func ask() {
        guard let workflow = checker.planner.recentWorkflow() else { return }
        guard random.chance(perMille: 400) else {
            return describe(workflow, waiting: random.chance(perMille: 200) ? 500_000_000 : 0)
        }
        var request: JobRequest = request(about: workflow)
        request.wantsResults = true
        request.step = 10 * random.draw(0...2)
        if random.chance(perMille: 200) { request.limit = 2 }
        let replies = WorkflowReplyChecker(checker, about: workflow, in: world)
        connection.call("INFO", key: workflow.key, request, JobPage.table) { [request] in
            replies.listed($0, step: request.step)
        }
    }

    /// Asks for the status of each unfinished workflow in turn.
    func describeNext() {
        if let run = next(in: log.openRuns) { describe(run.workflow, waiting: 0) }
    }

    private func describe(_ workflow: PlannedWorkflow, waiting wait: UInt64) {
        var request: JobRequest = request(about: workflow)
        request.wait = wait
        let replies = WorkflowReplyChecker(checker, about: workflow, in: world)
        connection.call(
            "INFO",
            key: workflow.key,
            request,
            WorkflowStatus.table,
            then: replies.described
        )
    }

    // MARK: Changes

    /// Changes a workflow, most often one that is stuck.
    func intervene() {
        let runs: [WorkflowRun] = log.runs.filter { !$0.workflow.isLeftAlone && $0.hasMessages }
        let stuck: [WorkflowRun] = runs.filter { $0.tally[.dead] + $0.tally.missing > 0 }
        let isStuck: Bool = !stuck.isEmpty && random.chance(perMille: 500)
        guard let run = random.pick(isStuck ? stuck : Array(runs.suffix(4))),
            let job = random.pick(run.members.compactMap(\.job))
        else { return }
        switch random.draw(0...19) {
        case 0...6: retry(run.workflow)
        case 7...9: skip(run.workflow)
        case 10...11: skip(job)
        case 12...13: cancel(run.workflow)
        case 14...16: end(job, with: "CANCEL")
        case 17: if !checker.hasImports { erase(job, in: run) }
        case 18: change("RETRY", job, request(about: job))
        default: purge()
        }
    }

    /// Lets each stuck workflow go on in turn, after the dead jobs without a workflow.
    func rescueNext() {
        if let dead = log.messages.first(where: { $0.place == nil && $0.stage == .dead }) {
            var request = JobRequest()
            request.id = dead.id
            return connection.call(
                "RETRY",
                key: WorkflowQueue.replacingKey,
                request,
                JobStatus.table
            )
        }
        guard let run = next(in: log.openRuns.filter { $0.tally[.dead] + $0.tally.missing > 0 })
        else { return }
        // After a promotion, a name can stand for two workflows, of which requests find the newer.
        if run.isImported, log.runs(of: run.workflow).count > 1 {
            for member in run.members where member.isUnfinished { member.job.map(skip) }
        } else if run.tally.missing > 0 {
            skip(run.workflow)
        } else {
            retry(run.workflow)
        }
    }

    private func retry(_ workflow: PlannedWorkflow) {
        workflow.note("a retry is sent", world)
        connection.call("RETRY", key: workflow.key, request(about: workflow), JobChanges.table)
    }

    private func skip(_ workflow: PlannedWorkflow) {
        workflow.isSkipSent = true
        workflow.note("a skip is sent", world)
        var request: JobRequest = request(about: workflow)
        request.skips = true
        connection.call("CANCEL", key: workflow.key, request, JobChanges.table)
    }

    private func cancel(_ workflow: PlannedWorkflow) {
        workflow.isCancelSent = true
        workflow.note("a cancel is sent", world)
        let replies = WorkflowReplyChecker(checker, about: workflow, in: world)
        connection.call(
            "CANCEL",
            key: workflow.key,
            request(about: workflow),
            JobChanges.table,
            then: replies.canceled
        )
    }

    private func skip(_ job: PlannedWorkflow.Job) {
        job.isSkipSent = true
        var request: JobRequest = request(about: job)
        request.skips = true
        change("CANCEL", job, request)
    }

    private func erase(_ job: PlannedWorkflow.Job, in run: WorkflowRun) {
        job.mayBeErased = true
        let messages: [WorkflowMessage] = run.members.filter { $0.job === job }.flatMap(\.history)
        world.history.topic(WorkflowQueue.name).deletionRequests.formUnion(
            messages.map(\.sequence.rawValue)
        )
        end(job, with: "ERASE")
    }

    private func end(_ job: PlannedWorkflow.Job, with verb: String) {
        job.isCancelSent = true
        change(verb, job, request(about: job))
    }

    private func change(_ verb: String, _ job: PlannedWorkflow.Job, _ request: JobRequest) {
        job.workflow.note("\(request.skips ? "SKIP" : verb) is sent for \(job.id)", world)
        connection.call(verb, key: job.workflow.key, request, JobStatus.table)
    }

    private func purge() {
        let options = QueuePurgeRequest(removesRunning: random.chance(perMille: 500))
        connection.request(
            "$JS.API.QUEUE.PURGE.\(WorkflowQueue.name).\(WorkflowQueue.purgedKey)",
            QueuePurgeRequest.table.encode(options)
        ) { [checker] reply in
            if !reply.isRefusal { checker.counts.purges += 1 }
        }
    }

    // MARK: Requests

    private func next(in runs: [WorkflowRun]) -> WorkflowRun? {
        turn += 1
        return runs.isEmpty ? nil : runs[turn % runs.count]
    }

    private func request(about workflow: PlannedWorkflow) -> JobRequest {
        var request = JobRequest()
        request.workflow = workflow.name
        return request
    }

    private func request(about job: PlannedWorkflow.Job) -> JobRequest {
        var request = JobRequest()
        request.id = job.id
        return request
    }
}
