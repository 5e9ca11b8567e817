import WiberBase

/// Adds the workflows' messages of one entry to a ``WorkflowLog``, and checks each in its order
/// (docs/design/workflows.md#workflow-steps).
struct WorkflowEntryChecker {
    private typealias Member = WorkflowRun.Member

    /// The time for which an entry that was written on a full disk may await its commit.
    private static let commitDelayMax: UInt64 = 10_000_000_000

    private let checker: WorkflowChecker
    private let log: WorkflowLog
    private unowned let cluster: World
    /// The new jobs of the last request, which are checked once all of them are there.
    private var added: [(run: WorkflowRun, member: Member, message: WorkflowMessage)] = []

    init(_ checker: WorkflowChecker, _ log: WorkflowLog, in cluster: World) {
        self.checker = checker
        self.log = log
        self.cluster = cluster
    }

    private var now: UInt64 { cluster.now }
    private var mayLackSpace: Bool {
        cluster.diskSpace.wasFull(before: now - min(now, Self.commitDelayMax))
    }

    // MARK: Messages

    mutating func add(_ message: WorkflowMessage) {
        let job: PlannedWorkflow.Job? = checker.planner[message.id]
        if !message.isFirst || added.first?.member.job?.batch !== job?.batch { finishRequest() }
        guard let run = run(of: message, job) else { return }
        job?.wasStored = true
        let copy: String = log.isImporting ? ", as a copy" : ""
        run.workflow.note(
            "\(message.id) is \(message.stage) at \(message.sequence)\(copy)",
            cluster
        )
        guard !log.isImporting else {
            run.isImported = true
            _ = run.add(message, of: job)
            return
        }
        let isAllowed: Bool = cluster.checker.level >= .release05
        checker.require(isAllowed, "\(message.id) is stored at feature level 1", in: run)
        if message.isFirst, let job {
            checkAdmission(of: job, message, to: run)
            return added.append((run, run.add(message, of: job), message))
        }
        let known: Member? = run.member(from: message.origin)
        let before: WorkflowMessage? = known?.live.last ?? known?.history.last
        let wasLive: Bool = known?.stage != nil
        let member: Member = run.add(message, of: job)
        guard let job else { return checkSkipOfMissingJobs(message, in: run) }
        guard let before else {
            return checker.require(false, "\(member.text) has no earlier message", in: run)
        }
        if let record = message.record { return checkEnd(of: job, record, after: before, in: run) }
        checker.require(wasLive && !before.stage.isFinished, "\(member.text) returns", in: run)
        if before.stage == .blocked { checkStart(of: member, message, in: run) }
        if before.stage == .dead { checker.counts.retried += 1 }
    }

    private func run(of message: WorkflowMessage, _ job: PlannedWorkflow.Job?) -> WorkflowRun? {
        if let run = log.run(of: message) { return run }
        guard let place = message.place,
            let workflow = job?.workflow ?? checker.planner["\(place.name)-0"]?.workflow
        else {
            checker.fail("no client has published '\(message.id)' at \(message.sequence)")
            return nil
        }
        let earlier: WorkflowRun? = log.runs(of: workflow).last
        let run: WorkflowRun = log.addRun(of: workflow, birth: place.birth)
        guard !log.isImporting else { return run }
        checker.require(place.birth == message.sequence, "the birth is not its first job", in: run)
        guard let earlier else { return run }
        let text: String = "\(message.id) starts another workflow at \(message.sequence)"
        checker.require(earlier.mayBeForgotten(at: now), text, in: earlier)
        checker.counts.reusedNames += 1
        return run
    }

    // MARK: New jobs

    private func checkAdmission(
        of job: PlannedWorkflow.Job,
        _ message: WorkflowMessage,
        to run: WorkflowRun
    ) {
        let place: WorkflowPlace? = message.place
        let isAsPublished: Bool =
            run.workflow === job.workflow && place?.step == job.step
            && place?.runsAlways == job.runsAlways && message.payload == job.id
        checker.require(isAsPublished, "\(job.id) is not stored as it was published", in: run)
        checker.require(job.batch?.openCount != 0, "\(job.id) is refused, but stored", in: run)
        for other in run.members {
            guard let stage = other.stage else { continue }
            checker.require(other.job !== job, "\(job.id) is stored twice", in: run)
            let closesStep: Bool =
                other.step > job.step && !other.runsAlways && stage != .blocked && stage != .skipped
            let text: String = "\(job.id) joins step \(job.step) after \(other.job?.id ?? "")"
            checker.require(stage != .canceled && !closesStep, "\(text) is \(stage)", in: run)
        }
    }

    /// Checks that a request has stored all its jobs, and has blocked those that must wait.
    private mutating func finishRequest() {
        guard let first = added.first else { return }
        defer { added = [] }
        for job in first.member.job?.batch?.jobs ?? [] {
            let isThere: Bool = log.runs(of: job.workflow).contains { run in
                run.members.contains { $0.job === job }
            }
            checker.require(isThere, "a request is stored without \(job.id)", in: first.run)
        }
        for (run, member, message) in added {
            let size: UInt64 = message.place?.size ?? 0
            let isExact: Bool = !run.hasLostMessage && !run.isImported
            let isRight: Bool = isExact ? size == run.presentCount : size >= run.presentCount
            checker.require(isRight, "\(member.text) states the size \(size)", in: run)
            if message.stage != .blocked { checkStart(of: member, message, in: run) }
        }
    }

    // MARK: Starts and ends

    private func checkStart(of member: Member, _ message: WorkflowMessage, in run: WorkflowRun) {
        if let obstacle = run.obstacle(to: member) {
            return checker.require(false, "\(member.text) starts despite \(obstacle)", in: run)
        }
        if !message.isFirst { checker.counts.unblocked += 1 }
        if run.isImported { checker.counts.startedAfterImport += 1 }
        guard member.runsAlways else { return }
        let state: LowerSteps = run.state(below: member.step)
        let isTrue: Bool =
            message.lowerSteps == state.rawValue
            || message.lowerSteps == LowerSteps.canceled.rawValue
                && checker.mayBeCanceledUnrecorded(run.workflow)
        let text: String = "\(member.text) learns '\(message.lowerSteps ?? "")'"
        checker.require(isTrue, "\(text), but the lower steps are \(state)", in: run)
        if state == .stuck { checker.counts.startedWhileStuck += 1 }
        if state == .canceled { checker.counts.startedAfterCancel += 1 }
    }

    private func checkEnd(
        of job: PlannedWorkflow.Job,
        _ record: WiberBase.JobRecord,
        after before: WorkflowMessage,
        in run: WorkflowRun
    ) {
        if let earlier = before.record {
            let isErasure: Bool =
                job.mayBeErased && earlier.end == record.end && record.value == nil
            checker.counts.erased += 1
            return checker.require(isErasure, "\(job.id) ends twice", in: run)
        }
        let hasCause: Bool
        switch record.end {
        case .done:
            hasCause = job.hasSucceeded
            checker.counts.done += 1
        case .skipped:
            hasCause = job.mayBeSkipped
            checker.counts.skipped += 1
        case .canceled:
            hasCause = job.mayBeCanceled(whileDead: before.stage == .dead)
            checker.counts.canceled += 1
        }
        checker.require(hasCause, "\(job.id) is \(record.end) without a request", in: run)
        let hasResult: Bool = record.end == .done && !job.results.isEmpty
        let isRight: Bool =
            record.value.map { hasResult && job.results.contains($0) }
            ?? (!hasResult || mayLackSpace)
        let result: String = String(decoding: record.value ?? [], as: UTF8.self)
        checker.require(
            isRight && record.hasResult == hasResult,
            "\(job.id) ends with the result '\(result)', and has one: \(record.hasResult)",
            in: run
        )
    }

    private func checkSkipOfMissingJobs(_ message: WorkflowMessage, in run: WorkflowRun) {
        let isAsked: Bool =
            message.id.isEmpty && message.stage == .skipped && run.workflow.isSkipSent
        checker.require(isAsked, "no client has asked for '\(message.id)'", in: run)
        checker.counts.skippedMissing += Int(message.weight)
    }

    // MARK: Removals

    /// Ends the entry, which deletes these messages.
    mutating func finish(removing removed: [WorkflowMessage]) {
        finishRequest()
        var gone: [(run: WorkflowRun, member: Member, message: WorkflowMessage, isOld: Bool)] = []
        for message in removed {
            guard let run = log.run(of: message) else { continue }
            let isOld: Bool = run.mayBeForgotten(at: now)
            guard let member = run.remove(message) else { continue }
            run.workflow.note("\(message.id) is deleted from \(message.sequence)", cluster)
            if !log.isImporting { gone.append((run, member, message, isOld)) }
            if !log.isImporting, message.record != nil, !run.hasMessages {
                checker.counts.expired += 1
            }
        }
        for (run, member, message, isOld) in gone {
            if message.record != nil {
                checker.require(isOld, "the record of \(member.text) is deleted early", in: run)
            } else if let job = member.job {
                checkUnrecordedEnd(of: job, whileDead: message.stage == .dead, in: run)
            }
        }
    }

    private func checkUnrecordedEnd(
        of job: PlannedWorkflow.Job,
        whileDead isDead: Bool,
        in run: WorkflowRun
    ) {
        checker.counts.unrecorded += 1
        checker.require(mayLackSpace, "\(job.id) vanishes although no disk is full", in: run)
        guard !job.hasSucceeded, !job.mayBeSkipped else { return }
        let mayBeCanceled: Bool = job.mayBeCanceled(whileDead: isDead)
        checker.require(mayBeCanceled, "\(job.id) vanishes without a request", in: run)
        // The next leader might not notice this cancel.
        let later: Member? = run.members.first {
            $0.step > job.step && $0.stage == .blocked && !$0.runsAlways
        }
        let text: String = "\(job.id) is canceled without a record before \(later?.text ?? "")"
        checker.require(later == nil, text, in: run)
    }
}
