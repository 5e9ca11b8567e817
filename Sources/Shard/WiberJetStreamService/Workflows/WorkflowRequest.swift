import WiberBase
import WiberBroker
import WiberJetStream
import WiberShardContext

/// Performs a request about one workflow, as its queue's leader (docs/reference/workflows.md).
final class WorkflowRequest {
    /// The size of the results at which a page ends, which Base64 makes a third larger.
    private static let resultBytesMax: Int = 256 << 10
    /// The time for reads after which a page ends.
    private static let readTimeMax: Instant.Span = .seconds(1)

    private let request: JobRequest
    private let task: QueueTask
    private let name: Workflow.Name

    init(_ request: JobRequest, _ task: QueueTask) {
        self.request = request
        self.task = task
        name = Workflow.Name(key: task.key.utf8, name: ByteString(request.workflow))
    }

    // MARK: Status

    /// Reports the workflow's status, once it is no longer running or the task's wait has ended.
    func describe(then respond: @escaping (WorkflowStatus) -> Void) {
        task.withWorkflows { [self] table in
            guard let workflow = table[name] else {
                var status = WorkflowStatus()
                status.name = name.name.text
                status.key = task.key.text
                return respond(status)
            }
            guard !task.isWaiting || WorkflowState(workflow) != .running else {
                return task.park { [weak workflow, task] in
                    task.broker.jobs.dependencies.table(task.slot) !== table
                        || workflow.map { WorkflowState($0) } != .running
                } then: { [self] in
                    describe(then: respond)
                }
            }
            let report = WorkflowReport(table, task)
            let status: WorkflowStatus = report.status(of: workflow, stepsFrom: request.from)
            report.add(failed: 10, of: workflow, to: status, then: respond)
        }
    }

    // MARK: Results

    /// Lists a page of the finished jobs, in the order of their ends.
    func listResults(then respond: @escaping (JobPage) -> Void) {
        withWorkflow { [self] table, workflow in
            let (topic, limit): (StoredJobs, Int) = (
                StoredJobs(task: task), request.limit == 0 ? 100 : Int(request.limit)
            )
            let steps: ArraySlice<Workflow.Step> =
                request.step == 0
                ? workflow.steps[...]
                : workflow.steps(from: UInt32(clamping: request.step)).prefix {
                    $0.number == request.step
                }
            let range: Range<Sequence> = Sequence(min(request.from, .max - 1))..<Sequence(.max)
            let found: [Sequence] = table.records(in: steps, range, limit: limit + 1)
            task.shard.work.charge(steps: steps.count + found.count)
            var page = JobPage()
            page.missing = workflow.missingCount + workflow.unwrittenCount
            if found.count > limit { page.next = found[limit].rawValue }
            task.wait {
                topic.end > found.last ?? .zero
            } then: { [self, page] in
                let end: Instant = task.shard.now + Self.readTimeMax
                read(found.prefix(limit), into: page, bytes: 0, until: end, then: respond)
            }
        }
    }

    private func read(
        _ unread: ArraySlice<Sequence>,
        into given: JobPage,
        bytes: Int,
        until deadline: Instant,
        then respond: @escaping (JobPage) -> Void
    ) {
        guard let sequence = unread.first else { return respond(given) }
        StoredJobs(task: task).read(sequence) { message in
            JobRecord(message.body)
        } then: { [self] (record: JobRecord?) in
            // An erasure has stored the record again, which a page must not pass over.
            guard let record else { return task.later { [self] in listResults(then: respond) } }
            var page: JobPage = given
            let total: Int = bytes + record.lengthMax
            guard bytes == 0 || total <= Self.resultBytesMax && task.shard.now < deadline else {
                page.next = sequence.rawValue
                return respond(page)
            }
            task.shard.work.charge(formatted: record.lengthMax)
            if record.job.id.isEmpty {
                page.missing += UInt64(record.weight)
            } else {
                page.jobs.append(JobStatus(record))
            }
            read(unread.dropFirst(), into: page, bytes: total, until: deadline, then: respond)
        }
    }

    // MARK: Changes

    /// Sends one page of the dead jobs back.
    func retry(then respond: @escaping (JobChanges) -> Void) {
        withWorkflow { [self] _, _ in
            JobBatch(order(forDeadJobs: true), task, completion: respond).start()
        }
    }

    /// Lets the workflow go on without one page of its dead jobs, and without its missing ones.
    func skip(then respond: @escaping (JobChanges) -> Void) {
        withWorkflow { [self] _, _ in
            var order: JobBatch.Order = order(forDeadJobs: true)
            order.cancels = true
            order.skips = true
            let batch = JobBatch(order, task) { [self] changes in
                changes.next == 0 ? skipMissing(after: changes, then: respond) : respond(changes)
            }
            batch.start()
        }
    }

    /// Cancels one page of the jobs, apart from those that run always and are not dead.
    func cancel(then respond: @escaping (JobChanges) -> Void) {
        withWorkflow { [self] _, _ in
            var order: JobBatch.Order = order(forDeadJobs: false)
            order.cancels = true
            order.followsMoves = true
            JobBatch(order, task, completion: respond).start()
        }
    }

    private func skipMissing(
        after changes: JobChanges,
        then respond: @escaping (JobChanges) -> Void
    ) {
        withWorkflow { [self] _, workflow in
            var total: JobChanges = changes
            total.changed += workflow.missingCount
            guard task.broker.jobs.workflows.skipMissingJobs(of: workflow, task.slot) else {
                return task.later { [self] in skipMissing(after: changes, then: respond) }
            }
            respond(total)
        }
    }

    private func order(forDeadJobs onlyDead: Bool) -> JobBatch.Order {
        var order = JobBatch.Order(
            states: onlyDead ? [.dead] : JobState.stored,
            start: request.from,
            before: request.before
        )
        order.candidates = { [task, name] range, limit in
            guard let table = task.broker.jobs.dependencies.table(task.slot) else { return nil }
            let steps: [Workflow.Step] = (table[name]?.openSteps ?? []).filter {
                onlyDead ? $0.counts[.dead] > 0 : $0.counts.unfinished > 0
            }
            task.shard.work.charge(steps: steps.count + limit)
            return table.jobs(in: steps, range, limit: limit) {
                $0.stage == .dead || !onlyDead && !$0.runsAlways
            }
        }
        return order
    }

    private func withWorkflow(_ use: @escaping (WorkflowTable, Workflow) -> Void) {
        task.withWorkflows { [self] table in
            guard let workflow = table[name] else {
                return task.confirm(failingWith: .unknownWorkflow(name.name, in: task.name))
            }
            use(table, workflow)
        }
    }
}

extension QueueTask {
    /// Lends the queue's workflows to `use` once they are loaded, which may be in this step.
    func withWorkflows(_ use: @escaping (WorkflowTable) -> Void) {
        let (dependencies, slot): (JobDependencies, GroupSlot) = (broker.jobs.dependencies, slot)
        if let table = dependencies.table(slot) { return use(table) }
        wait {
            dependencies.table(slot) != nil
        } then: { [self] in
            withWorkflows(use)
        }
    }
}

extension WorkflowState {
    init(_ workflow: Workflow) {
        self =
            if workflow.canceledStep != nil {
                .canceled
            } else if workflow.isStuck {
                .stuck
            } else {
                workflow.counts.unfinished > 0 ? .running : .done
            }
    }
}
