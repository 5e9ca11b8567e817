import WiberBase
import WiberReplica
import WiberShardContext

/// The components that keep the jobs of queues (docs/design/jobs.md#one-log).
package struct JobKeeper {
    package let store: JobStore
    package let outcomes: JobOutcomes
    package let mover: JobMover
    package let discarder: JobDiscarder
    package let unfinished: UnfinishedJobs
    package let courier: JobCourier
    package let moveTasks: MoveTaskStore
    package let taskRunner: MoveTaskRunner
    package let dependencies: JobDependencies
    package let workflows: WorkflowRunner
    package let workflowExpiry: WorkflowExpiry
    private let recordExpiry: RecordExpiry
    let forwarder: DeadJobForwarder
    let repair: JobRepair
    let expiry: DeadJobExpiry
    let resultExpiry: ResultExpiry
    private let departures: DepartureHolds
    private let groups: GroupTable

    init(
        _ lower: BrokerDependencies,
        _ admission: PublishAdmission,
        _ retention: Retention,
        _ backups: Backups,
        _ purger: Purger,
        _ publisher: InternalPublisher
    ) {
        let consumerLog = admission.consumerLog
        groups = lower.replicas.groups
        outcomes = JobOutcomes(lower, admission.commits, consumerLog)
        store = JobStore(lower, admission, outcomes, retention, backups.finishedJobs)
        mover = JobMover(lower, consumerLog, admission, purger)
        resultExpiry = ResultExpiry(lower.replicas.groups, store)
        unfinished = admission.rewriter.unfinishedJobs
        repair = JobRepair(lower, consumerLog, admission, retention)
        discarder = JobDiscarder(lower, admission, retention)
        expiry = DeadJobExpiry(lower, consumerLog, admission.rewriter.recent, discarder)
        moveTasks = MoveTaskStore(lower, admission, mover)
        departures = backups.departures
        courier = JobCourier(lower, admission, retention, publisher, mover, moveTasks, departures)
        taskRunner = MoveTaskRunner(lower, admission, mover, moveTasks, courier)
        forwarder = DeadJobForwarder(lower, admission, mover)
        dependencies = admission.rewriter.dependencies
        workflows = WorkflowRunner(lower, admission, mover, store, outcomes)
        workflowExpiry = WorkflowExpiry(lower, admission, outcomes, retention)
        recordExpiry = RecordExpiry(lower, admission, store)
    }

    /// The components with state for each topic.
    var components: [any TopicComponent] {
        [repair, expiry, resultExpiry, moveTasks, courier, taskRunner, forwarder, departures]
            + [dependencies, workflows, workflowExpiry, recordExpiry]
    }

    var metrics: [Metric] { courier.metrics + departures.metrics + [discarder.metric] }

    /// Continues the work that a queue's leader does without a request.
    func advance(_ slot: GroupSlot) {
        repair.advance(slot)
        guard isQueue(slot) else { return dependencies.reset(slot) }
        if dependencies.isInUse(slot) {
            workflows.advance(slot)
            workflowExpiry.advance(slot)
        }
        recordExpiry.advance(slot)
        forwarder.advance(slot)
        courier.advance(slot)
        taskRunner.advance(slot)
    }

    /// Lets the moves to other queues go on, each step of which waits for a commit.
    func didCommit(in slot: GroupSlot) {
        guard isQueue(slot) else { return }
        courier.sweep(slot)
        taskRunner.sweep(slot)
    }

    private func isQueue(_ slot: GroupSlot) -> Bool {
        groups.withSettings(slot) { $0.isJobQueue }
    }
}
