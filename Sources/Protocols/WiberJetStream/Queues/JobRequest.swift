public import WiberBase

/// The payload of all `JOB.*` requests but `JOB.LIST`, whose subject has the key.
///
/// A cancel or a retry that has no ID changes many jobs, and needs ``state`` or ``isForAll``. Its
/// response is a ``JobChanges``.
///
/// A request with a ``workflow`` and without an ID is about that workflow. It has the subject of a
/// request about jobs, and so needs no permission of its own (docs/reference/workflows.md).
///
///     subject     further field  response
///     JOB.INFO    wait, from     WorkflowStatus
///     JOB.INFO    results        JobPage
///     JOB.RETRY                  JobChanges
///     JOB.CANCEL  skip           JobChanges
public struct JobRequest: Equatable, Sendable {
    /// The longest ``wait``, in nanoseconds.
    public static let waitMax: UInt64 = 120_000_000_000

    /// The job's ID.
    public var id = ""
    /// The ``JobStatus/created`` of the only job that is meant, because an ID can have several.
    public var created: Timestamp?
    /// For `JOB.RESCHEDULE`, a duration or an RFC 3339 time, as in the header `Wiber-Delay`.
    public var delay = ""
    /// For `JOB.INFO`, the longest wait for a state that ``JobState/isFinal``, in nanoseconds.
    public var wait: UInt64 = 0
    /// For `JOB.INFO`, whether the status gets its ``JobStatus/task``.
    public var wantsTask = false
    /// The state of the jobs to change.
    public var state: JobState?
    /// Whether a cancel ends the jobs in any state, or a retry takes the dead and the retrying ones.
    public var isForAll = false
    /// The ``JobChanges/next`` of the previous page, or 0.
    public var from: UInt64 = 0
    /// The ``JobChanges/before`` of the previous page, or 0.
    public var before: UInt64 = 0
    /// The name of the workflow that is meant.
    public var workflow: String = ""
    /// For `JOB.INFO`, whether the response lists the finished jobs of the workflow.
    public var wantsResults: Bool = false
    /// The only step whose results are listed; 0 for all steps.
    public var step: UInt64 = 0
    /// The maximum number of results, from 1 to 256; 0 for 100.
    public var limit: UInt64 = 0
    /// For `JOB.CANCEL`, whether the workflow goes on without the job, or without its failed jobs.
    public var skips: Bool = false

    /// The fields in JSON.
    public static let table = FieldTable(
        JobRequest(),
        [
            Field("id", \.id, .text),
            Field("created", \.created, .optional(.time)),
            Field("delay", \.delay, .text),
            Field("wait", \.wait, .duration),
            Field(FrameworkTask.requestField, \.wantsTask, .flag),
            Field("state", \.state, .optional(JobState.kind)),
            Field("all", \.isForAll, .flag),
            Field("from", \.from, .unsigned),
            Field("before", \.before, .unsigned),
            Field("workflow", \.workflow, .text),
            Field("results", \.wantsResults, .flag),
            Field("step", \.step, .unsigned),
            Field("limit", \.limit, .unsigned),
            Field("skip", \.skips, .flag),
        ]
    )

    /// Creates a value with the defaults.
    public init() {}

    /// Whether the request is about a whole workflow.
    public var isForWorkflow: Bool { !workflow.isEmpty && id.isEmpty }

    /// Whether the request selects jobs by their state or their key.
    public var isForMany: Bool { state != nil || isForAll }

    /// Whether a leader of release 0.4 would drop a request, or misread it, as a skip for a cancel.
    package static func needsRelease05(_ endpoint: Endpoint, _ payload: [UInt8]) -> Bool {
        guard [.jobInfo, .jobRetry, .jobCancel].contains(endpoint) else {
            return endpoint == .scheduleRun
        }
        guard let request = try? table.decode(payload) else { return false }
        return request.skips || !request.workflow.isEmpty
    }
}

/// One page of the response to a cancel or a retry of many jobs.
public struct JobChanges: Equatable, Sendable {
    /// The number of jobs that were canceled, or were made due.
    public var changed: UInt64 = 0
    /// The number of running jobs that get no further attempt, in addition to ``changed``.
    public var canceling: UInt64 = 0
    /// The number of jobs that stay dead, because an unfinished job has their ID.
    public var skipped: UInt64 = 0
    /// The position with which the request must be repeated; 0 if it is complete.
    public var next: UInt64 = 0
    /// The end of the jobs that existed at the first page.
    public var before: UInt64 = 0

    /// The fields in JSON.
    public static let table = FieldTable(
        JobChanges(),
        [
            Field("changed", \.changed, .unsigned, .always),
            Field("canceling", \.canceling, .unsigned, .always),
            Field("skipped", \.skipped, .unsigned),
            Field("next", \.next, .unsigned),
            Field("before", \.before, .unsigned),
        ]
    )

    /// Creates a value with the defaults.
    public init() {}
}
