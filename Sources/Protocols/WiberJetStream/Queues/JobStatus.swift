public import WiberBase

/// The stage of a job's life.
public enum JobState: String, CaseIterable, Sendable {
    /// The job is not due yet.
    case delayed
    /// The job waits for a worker.
    case waiting
    /// A worker has the job, or is about to get it.
    case running
    /// An attempt has failed, and the job waits for the next one.
    case retrying
    /// The job was canceled while it ran, and its worker has not answered.
    case canceling
    /// The job has used all its attempts, or a worker has given it up.
    case dead
    /// A worker has acknowledged the job.
    case done
    /// The job was canceled, and gets no further attempt.
    case canceled
    /// The queue never had the job, or no longer remembers it.
    case unknown

    static let kind = FieldKind<Self>.choice(among: allCases.map { ($0.rawValue, $0) })
}

/// The response to a ``JobRequest``, which describes the job after the request.
public struct JobStatus: Equatable, Sendable {
    /// The job's ID.
    public var id = ""
    /// The job's key; empty if the queue has none.
    public var key = ""
    /// The stage of the job's life.
    public var state = JobState.unknown
    /// The subject to which the job was published; empty once the job is deleted.
    public var subject = ""
    /// The attempts that have started; `nil` if the queue no longer knows.
    public var attempts: UInt64?
    /// The time at which the job was published, or has last moved to another form.
    public var stored: Timestamp?
    /// The time at which a delayed or retrying job is due, or a running job's lease ends.
    public var next: Timestamp?
    /// The error of the last failed attempt.
    public var lastError = ""
    /// Whether the text of that error was dropped to save memory.
    public var isErrorDropped = false
    /// Whether an unknown job is known to have existed, and to have left no outcome.
    public var isRemoved = false
    /// After an erasure, the copies that may remain; empty if there can be none.
    public var warning = ""

    /// The fields in JSON.
    public static let table = FieldTable(
        JobStatus(),
        [
            Field("id", \.id, .text, .always),
            Field("key", \.key, .text),
            Field("state", \.state, JobState.kind, .always),
            Field("subject", \.subject, .text),
            Field("attempts", \.attempts, .optional(.unsigned)),
            Field("stored", \.stored, .optional(.time)),
            Field("next", \.next, .optional(.time)),
            Field("last_error", \.lastError, .text),
            Field("error_dropped", \.isErrorDropped, .flag),
            Field("removed", \.isRemoved, .flag),
            Field("warning", \.warning, .text),
        ]
    )

    /// Creates a value with the defaults.
    public init() {}
}
