import WiberBase

/// The jobs and the workflows in one committed log of the ``WorkflowQueue``.
final class WorkflowLog {
    /// The messages that are not deleted, in order.
    private(set) var messages: [WorkflowMessage] = []
    /// All runs that the log has had, in the order of their first messages.
    private(set) var runs: [WorkflowRun] = []
    var forms: QueueForms = QueueForms()
    /// The number of entries that the log has committed as a standby or a restore.
    var importCount: Int = 0
    /// Whether the last entry was one of those.
    var isImporting: Bool = false
    private var runsByBirth: [Sequence: WorkflowRun] = [:]
    private var runsByName: [String: [WorkflowRun]] = [:]

    /// The runs with a blocked, delayed, ready or dead job.
    var openRuns: [WorkflowRun] { runs.filter(\.hasUnfinishedJobs) }

    /// The two messages of the first job that has several, if there is one.
    var repeated: (WorkflowMessage, WorkflowMessage)? {
        var seen: [Sequence: WorkflowMessage] = [:]
        for message in messages {
            if let earlier = seen.updateValue(message, forKey: message.origin) {
                return (earlier, message)
            }
        }
        return nil
    }

    /// Returns the runs with a workflow's name, oldest first.
    func runs(of workflow: PlannedWorkflow) -> [WorkflowRun] { runsByName[workflow.name] ?? [] }

    func run(of message: WorkflowMessage) -> WorkflowRun? {
        message.place.flatMap { runsByBirth[$0.birth] }
    }

    func addRun(of workflow: PlannedWorkflow, birth: Sequence) -> WorkflowRun {
        let run = WorkflowRun(workflow, birth: birth)
        runs.append(run)
        runsByBirth[birth] = run
        runsByName[workflow.name] = (runs(of: workflow) + [run]).sorted { $0.birth < $1.birth }
        return run
    }

    func append(_ message: WorkflowMessage) { messages.append(message) }

    /// Deletes the messages that an entry removes, and returns them.
    func applyRemovals(of chunk: Chunk) -> [WorkflowMessage] {
        let removals: [Removal] = chunk.removals
        func isGone(_ message: WorkflowMessage) -> Bool {
            message.sequence < chunk.header.firstSequence
                || removals.contains { ($0.first..<$0.end).contains(message.sequence) }
        }
        guard !removals.isEmpty || messages.first.map(isGone) == true else { return [] }
        let removed: [WorkflowMessage] = messages.filter(isGone)
        messages.removeAll(where: isGone)
        return removed
    }
}
