import WiberBase
import WiberBroker
import WiberJetStream
import WiberShardContext

/// Lists a page of the workflows of a queue or of one key.
final class WorkflowListing {
    /// The number of workflows after which a page ends, even if it has none of them.
    private static let visitsMax: Int = 65_536
    /// The length of the errors at which a page ends, which JSON can make six times as long.
    private static let textBytesMax: Int = 64 << 10

    private let query: JobQuery
    private let filter: WorkflowFilter
    private let task: QueueTask
    private let completion: (WorkflowPage) -> Void
    private var page = WorkflowPage()
    private var textBytes: Int = 0

    init(
        _ query: JobQuery,
        _ filter: WorkflowFilter,
        _ task: QueueTask,
        completion: @escaping (WorkflowPage) -> Void
    ) {
        self.query = query
        self.filter = filter
        self.task = task
        self.completion = completion
    }

    func start() {
        guard task.broker.jobs.dependencies.isInUse(task.slot) else { return completion(page) }
        task.withWorkflows { [self] table in
            let report = WorkflowReport(table, task)
            var found: [(Workflow, WorkflowStatus)] = []
            var visitCount: Int = 0
            guard filter != .stuck || table.stuckCount > 0 else { return completion(page) }
            table.forEachWorkflow(from: Sequence(query.from)) { workflow in
                visitCount += 1
                let isSelected: Bool =
                    filter.selects(WorkflowState(workflow))
                    && (task.key.isEmpty || workflow.name.key == task.key.utf8)
                guard visitCount <= Self.visitsMax, !isSelected || found.count < query.limit else {
                    page.next = workflow.birth.rawValue
                    return false
                }
                if isSelected { found.append((workflow, report.status(of: workflow))) }
                return true
            }
            task.shard.work.charge(steps: visitCount)
            addFailed(found[...], report)
        }
    }

    private func addFailed(
        _ given: ArraySlice<(Workflow, WorkflowStatus)>,
        _ report: WorkflowReport
    ) {
        var rest: ArraySlice<(Workflow, WorkflowStatus)> = given
        while let (workflow, status) = rest.popFirst() {
            guard textBytes < Self.textBytesMax else {
                page.next = workflow.birth.rawValue
                break
            }
            guard status.jobs.dead > 0 else {
                page.workflows.append(status)
                continue
            }
            return report.add(failed: 1, of: workflow, to: status) { [self, rest] complete in
                for job in complete.failed {
                    textBytes += job.id.utf8.count + job.lastError.utf8.count
                }
                page.workflows.append(complete)
                addFailed(rest, report)
            }
        }
        completion(page)
    }
}
