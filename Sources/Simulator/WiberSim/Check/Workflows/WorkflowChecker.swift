import WiberBase
import WiberConsumer
import WiberJetStream
import WiberMeta

/// Follows workflows through the committed logs of the ``WorkflowQueue``
/// (docs/design/workflows.md#workflow-steps, docs/design/workflows.md#workflow-liveness).
///
/// A standby and a restore copy the decisions of another leader, so their entries only build the
/// model. The rules apply to all entries that a queue writes itself, also after a promotion.
final class WorkflowChecker {
    static let check: String = "workflow steps"
    static let livenessCheck: String = "workflow liveness"

    /// The cluster that reports the violations, and has the statistics.
    unowned let world: World
    let planner: WorkflowPlanner
    /// `nil` if the logs begin with a backup, or can be those of a standby.
    let replacements: ReplacementChecker?
    private var logs: [ObjectIdentifier: [GroupID: WorkflowLog]] = [:]
    /// The ready jobs of all logs, by their sequences and timestamps.
    private var readyJobs: [[UInt64]: WorkflowMessage] = [:]

    init(in world: World, _ planner: WorkflowPlanner, hasImports: Bool) {
        self.world = world
        self.planner = planner
        replacements = hasImports ? nil : ReplacementChecker(in: world)
    }

    var hasImports: Bool { replacements == nil }

    var counts: Statistics.Workflows {
        get { world.statistics.features.workflows }
        set { world.statistics.features.workflows = newValue }
    }

    func fail(_ text: String, check: String = WorkflowChecker.check) {
        world.checker.now = world.now
        world.checker.require(false, check, text)
    }

    /// Reports a violation with the history of a workflow, unless `condition` holds.
    func require(_ condition: Bool, _ problem: @autoclosure () -> String, in run: WorkflowRun) {
        if !condition { fail(run.describe(problem())) }
    }

    /// Returns whether a leader may treat a workflow as canceled although its log has no such record.
    ///
    /// On a full disk, it cancels the later steps first, and may never get to the job itself.
    func mayBeCanceledUnrecorded(_ workflow: PlannedWorkflow) -> Bool {
        workflow.mayBeCanceled && world.diskSpace.wasFull(before: 0)
    }

    // MARK: The logs

    /// Returns the log of a cluster's present queue, which is empty if there is none.
    func log(in cluster: World) -> WorkflowLog {
        WorkflowQueue.record(in: cluster).map { log($0.group, in: cluster) } ?? WorkflowLog()
    }

    private func log(_ group: GroupID, in cluster: World) -> WorkflowLog {
        let log: WorkflowLog = logs[ObjectIdentifier(cluster)]?[group] ?? WorkflowLog()
        logs[ObjectIdentifier(cluster), default: [:]][group] = log
        return log
    }

    /// Checks an entry of the queue, when the first node applies it.
    func committed(_ chunk: Chunk, of group: GroupID, isImport: Bool, in cluster: World) {
        let log: WorkflowLog = log(group, in: cluster)
        log.forms.apply(chunk)
        log.isImporting = isImport
        if isImport { log.importCount += 1 }
        var entry = WorkflowEntryChecker(self, log, in: cluster)
        chunk.forEachMessage { stored in
            guard let message = WorkflowMessage(stored) else { return true }
            log.append(message)
            if message.stage == .ready {
                readyJobs[[message.sequence.rawValue, message.time.rawValue]] = message
            }
            if message.place == nil { replacements?.stored(message) } else { entry.add(message) }
            return true
        }
        let removed: [WorkflowMessage] = log.applyRemovals(of: chunk)
        entry.finish(removing: removed.filter { $0.place != nil })
        replacements?.finishEntry(removing: removed.filter { $0.place == nil })
        guard !isImport, chunk.header.kind != .state, let (earlier, later) = log.repeated else {
            return
        }
        let text: String =
            "after \(chunk.id), \(later.id) is \(earlier.stage) at \(earlier.sequence) and"
            + " \(later.stage) at \(later.sequence)"
        fail(log.run(of: later)?.describe(text) ?? text, check: QueueForms.check)
    }

    /// Checks that a planned switchover has taken every job and every record.
    func beginSwitchover(from primary: World, to standby: World) {
        let (old, new): (WorkflowLog, WorkflowLog) = (log(in: primary), log(in: standby))
        let copied: Set<Sequence> = Set(new.messages.map(\.sequence))
        counts.switchedOver += old.openRuns.count
        guard let lost = old.messages.first(where: { !copied.contains($0.sequence) }) else {
            return
        }
        let text: String = "a switchover lacks \(lost.id), \(lost.stage) at \(lost.sequence)"
        fail(old.run(of: lost)?.describe(text) ?? text)
    }

    // MARK: Workers

    /// Checks that a worker has got a committed ready job, and returns that.
    func delivered(_ message: NATSSession.Message, as delivery: Delivery) -> WorkflowMessage? {
        guard let stored = readyJobs[[delivery.sequence.rawValue, delivery.time.rawValue]],
            message.payload.elementsEqual(stored.payload.utf8)
        else {
            fail(
                "\(message.reply ?? "") on \(message.subject) is no ready job of the committed log"
            )
            return nil
        }
        world.statistics.deliveries += 1
        guard let job = planner[stored.id] else { return stored }
        job.workflow.note("\(job.id) is delivered from \(stored.sequence)", world)
        let expected: [String?] = [job.workflow.name, "\(job.step)", stored.lowerSteps]
        let found: [String?] = ["Wiber-Workflow", "Wiber-Step", "Wiber-Lower-Steps"].map {
            message.header($0).map(String.init)
        }
        if found != expected || (stored.lowerSteps != nil) != job.runsAlways {
            fail("\(job.id) has the headers \(message.headers). History: \(job.workflow.history)")
        }
        return stored
    }

    // MARK: The end of a run

    /// Describes the first job that is blocked without a reason, or whose status does not name it.
    func stalledJob(in cluster: World) -> String? {
        let log: WorkflowLog = log(in: cluster)
        for run in log.openRuns {
            if let text = run.overdueJob { return run.describe(text) }
            guard log.runs(of: run.workflow).last === run,
                log.runs(of: run.workflow).count == 1 || !run.isImported
            else { continue }
            guard let status = run.lastStatus else { return run.describe("no status arrives") }
            let namesDeadJob: Bool = status.failed.isEmpty == (run.tally[.dead] == 0)
            if !run.tally.matches(status) || !namesDeadJob {
                return run.describe("the status stays \(status)")
            }
        }
        return nil
    }

    /// Describes the first job or record that is left in a cluster.
    func remainingMessage(in cluster: World) -> String? {
        let log: WorkflowLog = log(in: cluster)
        guard
            let message = log.messages.first(where: { !$0.stage.isFinished }) ?? log.messages.first
        else { return nil }
        let text: String = "\(message.id) stays \(message.stage) at \(message.sequence)"
        return log.run(of: message)?.describe(text) ?? text
    }
}
