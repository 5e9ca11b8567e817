public import WiberBase

/// The stage of a workflow's life.
public enum WorkflowState: String, CaseIterable, Sendable {
    /// The workflow has unfinished jobs, and none has failed.
    case running
    /// A job is dead or missing, so the later steps wait for an operator.
    case stuck
    /// All jobs are done or skipped.
    case done
    /// A job was canceled, and with it the later steps.
    case canceled
    /// The queue never had the workflow, or no longer remembers it.
    case unknown

    static let kind: FieldKind<Self> = .choice(among: allCases.map { ($0.rawValue, $0) })
        .named("WorkflowDocumentState")
}

/// The workflows that a list has.
public enum WorkflowFilter: String, CaseIterable, Sendable {
    /// Those in any state.
    case all
    /// Those that are ``WorkflowState/running``.
    case running
    /// Those that are ``WorkflowState/stuck``.
    case stuck
    /// Those that are ``WorkflowState/done``.
    case done
    /// Those that are ``WorkflowState/canceled``.
    case canceled

    static let kind: FieldKind<Self> = .choice(among: allCases.map { ($0.rawValue, $0) })

    /// Returns whether a workflow in this state is listed.
    public func selects(_ state: WorkflowState) -> Bool {
        self == .all || rawValue == state.rawValue
    }
}

/// The number of jobs in each state, for a workflow or for one of its steps.
public struct WorkflowCounts: Equatable, Sendable {
    /// The jobs that wait for a lower step.
    public var blocked: UInt64 = 0
    /// The jobs that are not due yet.
    public var delayed: UInt64 = 0
    /// The jobs that wait for a worker.
    public var waiting: UInt64 = 0
    /// The jobs that workers have.
    public var running: UInt64 = 0
    /// The jobs that wait for another attempt.
    public var retrying: UInt64 = 0
    /// The jobs that are dead.
    public var dead: UInt64 = 0
    /// The jobs that workers have finished.
    public var done: UInt64 = 0
    /// The jobs that an operator has skipped.
    public var skipped: UInt64 = 0
    /// The jobs that were canceled.
    public var canceled: UInt64 = 0

    /// The fields in JSON.
    public static let table: FieldTable<WorkflowCounts> = FieldTable(
        WorkflowCounts(),
        named: "WorkflowCountsDocument",
        [
            Field("blocked", \.blocked, .unsigned, .always),
            Field("delayed", \.delayed, .unsigned, .always),
            Field("waiting", \.waiting, .unsigned, .always),
            Field("running", \.running, .unsigned, .always),
            Field("retrying", \.retrying, .unsigned, .always),
            Field("dead", \.dead, .unsigned, .always),
            Field("done", \.done, .unsigned, .always),
            Field("skipped", \.skipped, .unsigned, .always),
            Field("canceled", \.canceled, .unsigned, .always),
        ]
    )

    /// Creates a value with the defaults.
    public init() {}

    /// The number of all jobs.
    public var total: UInt64 {
        [blocked, delayed, waiting, running, retrying, dead, done, skipped, canceled].reduce(0, &+)
    }
}

/// One step of a workflow.
public struct WorkflowStep: Equatable, Sendable {
    /// The step's number.
    public var step: UInt64 = 0
    /// The subject of one of its jobs, which tells people what the step does.
    public var subject: String = ""
    /// Whether any of its jobs runs always.
    public var runsAlways: Bool = false
    /// The number of its jobs in each state.
    public var jobs: WorkflowCounts = WorkflowCounts()

    /// The fields in JSON.
    public static let table: FieldTable<WorkflowStep> = FieldTable(
        WorkflowStep(),
        named: "WorkflowStepDocument",
        [
            Field("step", \.step, .unsigned, .always),
            Field("subject", \.subject, .text),
            Field("always", \.runsAlways, .flag),
            Field("jobs", \.jobs, .object(WorkflowCounts.table), .always),
        ]
    )

    /// Creates a value with the defaults.
    public init() {}
}

/// The response to a `JOB.INFO` about a workflow.
public struct WorkflowStatus: Equatable, Sendable {
    /// The workflow's name.
    public var name: String = ""
    /// The key of its jobs; empty if the queue has none.
    public var key: String = ""
    /// The stage of the workflow's life.
    public var state: WorkflowState = .unknown
    /// The time at which its first job was published.
    public var created: Timestamp?
    /// The time at which its last job has ended; `nil` while any is stored.
    public var finished: Timestamp?
    /// The lowest step with a job that is unfinished or dead; 0 if there is none.
    public var step: UInt64 = 0
    /// The number of its jobs in each state.
    public var jobs: WorkflowCounts = WorkflowCounts()
    /// The number of further jobs that have left no outcome, which makes the workflow stuck.
    public var missing: UInt64 = 0
    /// Its first ten dead jobs, or in a list the first one.
    public var failed: [JobStatus] = []
    /// Up to 1,000 steps from the request's `from` on, in order; empty in a list.
    public var steps: [WorkflowStep] = []
    /// The `from` for the further steps; 0 if there are none.
    public var next: UInt64 = 0

    /// The fields in JSON.
    public static let table: FieldTable<WorkflowStatus> = FieldTable(
        WorkflowStatus(),
        named: "WorkflowDocument",
        [
            Field("name", \.name, .text, .always),
            Field("key", \.key, .text),
            Field("state", \.state, WorkflowState.kind, .always),
            Field("created", \.created, .optional(.time)),
            Field("finished", \.finished, .optional(.time)),
            Field("step", \.step, .unsigned),
            Field("jobs", \.jobs, .object(WorkflowCounts.table), .always),
            Field("missing", \.missing, .unsigned),
            Field("failed", \.failed, .list(.object(JobStatus.table))),
            Field("steps", \.steps, .list(.object(WorkflowStep.table))),
            Field("next", \.next, .unsigned),
        ]
    )

    /// Creates a value with the defaults.
    public init() {}
}

/// The response to a `JOB.LIST` of workflows.
public struct WorkflowPage: Equatable, Sendable {
    /// The workflows, oldest first; a page can be short although more follow.
    public var workflows: [WorkflowStatus] = []
    /// The position of the next page; 0 if this is the last one.
    public var next: UInt64 = 0

    /// The fields in JSON.
    public static let table: FieldTable<WorkflowPage> = FieldTable(
        WorkflowPage(),
        named: "WorkflowListDocument",
        [
            Field("workflows", \.workflows, .list(.object(WorkflowStatus.table)), .always),
            Field("next", \.next, .unsigned),
        ]
    )

    /// Creates a value with the defaults.
    public init() {}
}
