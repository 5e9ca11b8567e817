import WiberBase
import WiberJetStream

/// One birth of a workflow in one committed log, and the rules of docs/reference/workflows.md for it.
final class WorkflowRun {
    typealias Stage = WorkflowMessage.Stage

    /// A job of the run, or the record that stands for its missing jobs.
    final class Member {
        let job: PlannedWorkflow.Job?
        /// All its messages that the log has stored, and those that are not deleted, in order.
        fileprivate(set) var history: [WorkflowMessage]
        fileprivate(set) var live: [WorkflowMessage] = []
        let origin: Sequence
        let step: UInt32
        let runsAlways: Bool

        fileprivate init(_ job: PlannedWorkflow.Job?, _ first: WorkflowMessage) {
            self.job = job
            history = []
            origin = first.origin
            step = first.place?.step ?? 0
            runsAlways = first.place?.runsAlways == true
        }

        /// `nil` once the log has no message for the job.
        var stage: Stage? { live.last?.stage }
        var isUnfinished: Bool { stage?.isFinished == false }

        var text: String {
            let state: String = live.last.map { "\($0.stage) at \($0.sequence)" } ?? "gone"
            let name: String = job?.id ?? "the missing jobs"
            return "\(name) (step \(step)\(runsAlways ? ", always" : ""), \(state))"
        }
    }

    /// The numbers of jobs at one point of the log.
    struct Tally {
        var counts: [Stage: UInt64] = [:]
        var missing: UInt64 = 0

        subscript(stage: Stage) -> UInt64 { counts[stage] ?? 0 }

        /// Returns whether a status has these numbers; a ready job may be dead for the consumer.
        func matches(_ status: WorkflowStatus) -> Bool {
            let jobs: WorkflowCounts = status.jobs
            return jobs.blocked == self[.blocked] && jobs.delayed == self[.delayed]
                && jobs.waiting + jobs.running + jobs.retrying + jobs.dead
                    == self[.ready] + self[.dead]
                && jobs.dead >= self[.dead] && jobs.done == self[.done]
                && jobs.skipped == self[.skipped] && jobs.canceled == self[.canceled]
                && status.missing == missing
        }
    }

    let workflow: PlannedWorkflow
    let birth: Sequence
    private(set) var members: [Member] = []
    /// The tally after each change; the last one is the present.
    private(set) var tallies: [Tally] = [Tally()]
    /// Whether a job has ever lost its last message, or the log has copied the run from another.
    private(set) var hasLostMessage: Bool = false
    var isImported: Bool = false
    /// The last status that a client has got for the workflow's name.
    var lastStatus: WorkflowStatus?
    /// The true time of the last recorded end.
    private var lastEnd: UInt64 = 0

    init(_ workflow: PlannedWorkflow, birth: Sequence) {
        self.workflow = workflow
        self.birth = birth
    }

    var tally: Tally { tallies[tallies.count - 1] }
    var hasUnfinishedJobs: Bool { members.contains(where: \.isUnfinished) }
    var hasMessages: Bool { members.contains { $0.stage != nil } }
    /// The number of jobs that have a message.
    var presentCount: UInt64 { tally.counts.values.reduce(0, +) }

    /// Returns whether the leader may have forgotten the run by a true time.
    func mayBeForgotten(at time: UInt64) -> Bool {
        !hasMessages
            || !hasUnfinishedJobs
                && time + AttemptChecker.timeError >= lastEnd + WorkflowQueue.window
    }

    func member(from origin: Sequence) -> Member? { members.first { $0.origin == origin } }

    // MARK: The log

    /// Adds a message, and returns its job.
    func add(_ message: WorkflowMessage, of job: PlannedWorkflow.Job?) -> Member {
        let member: Member = member(from: message.origin) ?? Member(job, message)
        if member.history.isEmpty { members.append(member) }
        member.history.append(message)
        member.live.append(message)
        if let record = message.record {
            lastEnd = max(lastEnd, MachineClock.trueTime(of: record.finished))
        }
        count()
        return member
    }

    /// Deletes a message, and returns its job if that has no other.
    func remove(_ message: WorkflowMessage) -> Member? {
        guard let member = member(from: message.origin) else { return nil }
        let isNewest: Bool = member.live.last?.sequence == message.sequence
        member.live.removeAll { $0.sequence == message.sequence }
        if isNewest { count() }
        guard member.live.isEmpty else { return nil }
        hasLostMessage = true
        return member
    }

    private func count() {
        var (new, size): (Tally, UInt64) = (Tally(), 0)
        for case let message? in members.map(\.live.last) {
            new.counts[message.stage, default: 0] += message.weight
            size = max(size, message.place?.size ?? 0)
        }
        new.missing = size - min(size, new.counts.values.reduce(0, +))
        tallies.append(new)
    }

    // MARK: The rules

    /// Returns why a job must stay blocked, or `nil` if it may start.
    func obstacle(to member: Member) -> String? {
        let lower: [Member] = members.filter { $0.step < member.step }
        guard member.runsAlways else {
            let open: Member? = lower.first { $0.isUnfinished || $0.stage == .canceled }
            return open?.text ?? (tally.missing > 0 ? "\(tally.missing) missing jobs" : nil)
        }
        return lower.first { other in
            other.stage?.isActive == true
                || other.stage == .blocked && (other.runsAlways || obstacle(to: other) == nil)
        }?.text
    }

    /// Returns the state of the steps below one.
    func state(below step: UInt32) -> LowerSteps {
        let lower: [Member] = members.filter { $0.step < step }
        if lower.contains(where: { $0.stage == .canceled }) { return .canceled }
        return tally.missing > 0 || lower.contains(where: \.isUnfinished) ? .stuck : .done
    }

    /// Describes the first blocked job that the leader must start or cancel without a request.
    var overdueJob: String? {
        for member in members where member.stage == .blocked {
            if obstacle(to: member) == nil {
                return "\(member.text) stays blocked without a reason"
            }
            if !member.runsAlways, state(below: member.step) == .canceled {
                return "\(member.text) is not canceled with its lower step"
            }
        }
        return nil
    }

    /// Returns a violation's text, with the jobs and the history of the workflow.
    func describe(_ problem: String) -> String {
        let jobs: String = members.prefix(60).map(\.text).joined(separator: ", ")
        return "in workflow \(workflow.key)/\(workflow.name) from sequence \(birth), \(problem)."
            + " Its jobs: \(jobs). History: \(workflow.history)"
    }
}
