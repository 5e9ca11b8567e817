/// The payload of `JOB.LIST`, whose subject may have a key.
public struct JobQuery: Equatable, Sendable {
    /// The state to list; `running` includes `canceling`.
    public var state = JobState.waiting
    /// The ``JobPage/next`` of the previous page, or 0.
    public var from: UInt64 = 0
    /// The maximum number of jobs, from 1 to 256.
    public var limit: UInt64 = 100
    /// Whether each job gets its ``JobStatus/task``, which needs the permission for `JOB.GET`.
    public var wantsTasks = false
    /// The workflows to list instead of jobs, which makes the response a ``WorkflowPage``.
    public var workflows: WorkflowFilter?

    /// The fields in JSON.
    public static let table = FieldTable(
        JobQuery(),
        [
            Field("state", \.state, JobState.kind, .always),
            Field("from", \.from, .unsigned),
            Field("limit", \.limit, .unsigned),
            Field(FrameworkTask.requestField, \.wantsTasks, .flag),
            Field("workflows", \.workflows, .optional(WorkflowFilter.kind)),
        ]
    )

    /// Creates a value with the defaults.
    public init() {}
}

/// The response to `JOB.LIST`.
public struct JobPage: Equatable, Sendable {
    /// The jobs, oldest first, but in a list of done or canceled jobs newest first.
    ///
    /// A page can be short or empty although more follow.
    public var jobs: [JobStatus] = []
    /// The position of the next page; 0 if this is the last one.
    public var next: UInt64 = 0
    /// Among the results of a workflow, the number of its jobs that no page has, in any step.
    public var missing: UInt64 = 0
    /// In a list of done or canceled jobs, the queue's setting `history`.
    ///
    /// If it is 0, the list has only the jobs of workflows.
    public var history: UInt64 = 0

    /// The fields in JSON.
    public static let table = FieldTable(
        JobPage(),
        named: "JobListDocument",
        [
            Field("jobs", \.jobs, .list(.object(JobStatus.table)), .always),
            Field("next", \.next, .unsigned),
            Field("missing", \.missing, .unsigned),
            Field("history", \.history, .unsigned),
        ]
    )

    /// Creates a value with the defaults.
    public init() {}
}
