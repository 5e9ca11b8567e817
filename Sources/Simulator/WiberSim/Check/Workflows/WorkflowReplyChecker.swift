import WiberBase
import WiberJetStream

/// Compares the response to one request about a workflow with the committed log, from the time of
/// the request to that of the response.
struct WorkflowReplyChecker {
    private let checker: WorkflowChecker
    private let workflow: PlannedWorkflow
    private unowned let cluster: World
    private let log: WorkflowLog
    /// The state of the log when the request was sent.
    private let importCount: Int
    private let wasImporting: Bool
    private let firstTally: Int
    private let members: [(member: WorkflowRun.Member, stage: WorkflowMessage.Stage?)]

    /// Notes the state of a workflow, just before a client sends a request.
    init(_ checker: WorkflowChecker, about workflow: PlannedWorkflow, in cluster: World) {
        self.checker = checker
        self.workflow = workflow
        self.cluster = cluster
        log = checker.log(in: cluster)
        importCount = log.importCount
        wasImporting = log.isImporting
        let run: WorkflowRun? = log.runs(of: workflow).last
        firstTally = (run?.tallies.count ?? 1) - 1
        members = run?.members.map { ($0, $0.stage) } ?? []
    }

    /// Whether the same queue has been active since the request.
    private var isSteady: Bool {
        checker.log(in: cluster) === log && !wasImporting && log.importCount == importCount
    }

    /// The run that the response must describe, unless the leader can know more than its log.
    private var run: WorkflowRun? {
        let runs: [WorkflowRun] = log.runs(of: workflow)
        guard isSteady, runs.count == 1, !runs[0].hasLostMessage,
            !runs[0].mayBeForgotten(at: cluster.now)
        else { return nil }
        return runs[0]
    }

    func described(_ status: WorkflowStatus) {
        log.runs(of: workflow).last?.lastStatus = status
        let jobs: WorkflowCounts = status.jobs
        let isFinished: Bool = jobs.total == jobs.done + jobs.skipped
        let implied: WorkflowState =
            jobs.canceled > 0
            ? .canceled
            : jobs.dead > 0 || status.missing > 0 ? .stuck : isFinished ? .done : .running
        let isConsistent: Bool =
            status.state == implied || status.state == .unknown && jobs.total == 0
            || status.state == .canceled && checker.mayBeCanceledUnrecorded(workflow)
        if !isConsistent {
            checker.fail("the state of \(status) must be \(implied). History: \(workflow.history)")
        }
        guard let run else { return }
        let wasTrue: Bool = run.tallies[firstTally...].contains { $0.matches(status) }
        checker.require(wasTrue, "the log has not had the status \(status)", in: run)
        checker.counts.statuses += 1
    }

    /// Checks the first page of the results of one step, or of all steps for 0.
    func listed(_ page: JobPage, step: UInt64) {
        guard let run else { return }
        for status in page.jobs {
            let messages: [WorkflowMessage] = run.members.filter { $0.job?.id == status.id }
                .flatMap(\.history)
            let isStored: Bool = messages.contains { message in
                guard let record = message.record else { return false }
                return status.state == (record.end == .canceled ? .canceled : .done)
                    && status.isSkipped == (record.end == .skipped) && status.result == record.value
                    && status.isResultDropped == (record.hasResult && record.value == nil)
                    && (step == 0 || step == UInt64(record.place?.step ?? 0))
            }
            checker.require(isStored, "the log has no record for the result \(status)", in: run)
            if status.result != nil { checker.counts.results += 1 }
        }
        guard page.next == 0 else { return }
        for (member, stage) in members where stage?.isFinished == true {
            guard let job = member.job, step == 0 || step == UInt64(job.step) else { continue }
            let isListed: Bool = page.jobs.contains { $0.id == job.id }
            checker.require(isListed, "the results lack \(member.text)", in: run)
        }
    }

    /// Checks that a complete cancel has left no earlier job that is still to start.
    func canceled(_ changes: JobChanges) {
        guard changes.next == 0, let run else { return }
        for (member, _) in members where !member.runsAlways {
            let isWaiting: Bool = member.stage == .blocked || member.stage == .delayed
            checker.require(!isWaiting, "\(member.text) outlasts a cancel", in: run)
        }
    }
}
