public import WiberBase
import WiberJSON

/// The stage of a job's life.
public enum JobState: String, CaseIterable, Sendable {
    /// The job waits for the lower steps of its workflow, or for the running job that it replaces.
    case blocked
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
    /// The job has used all its attempts or missed its deadline, or a worker has given it up.
    case dead
    /// A worker has acknowledged the job.
    case done
    /// The job was canceled, and gets no further attempt.
    case canceled
    /// The queue never had the job, or no longer remembers it.
    case unknown

    /// Whether a request that waits for a job's end is answered in this state.
    public var isFinal: Bool { [.dead, .done, .canceled, .unknown].contains(self) }

    /// Whether a job in this state has left its queue, which at most keeps a record of it.
    public var isFinished: Bool { self == .done || self == .canceled }

    static let kind = FieldKind<Self>.choice(among: allCases.map { ($0.rawValue, $0) })
        .named("JobDocumentState")
}

/// The response to a ``JobRequest``, which describes the job after the request.
public struct JobStatus: Equatable, Sendable {
    /// The job's ID.
    public var id = ""
    /// The job's key; empty if the queue has none.
    public var key = ""
    /// The stage of the job's life.
    public var state = JobState.unknown
    /// The subject to which the job was published; empty once the queue has no record of the job.
    public var subject = ""
    /// The attempts that have started; `nil` if the queue no longer knows.
    public var attempts: UInt64?
    /// The job's own limit of attempts; 0 if that of its queue applies, or the job has ended.
    public var attemptsMax: UInt64 = 0
    /// The deliveries that were handed back; 0 also if the queue no longer knows.
    public var releases: UInt64 = 0
    /// The time at which the job was published; `nil` if the queue no longer knows.
    public var created: Timestamp?
    /// The time at which the job became done or canceled.
    public var finished: Timestamp?
    /// The time at which the job was published, or has last moved to another form.
    public var stored: Timestamp?
    /// The time at which a delayed or retrying job is due, or a running job's lease ends.
    public var next: Timestamp?
    /// The error of the last failed attempt, or the reason for a later release.
    public var lastError = ""
    /// Whether the text of that error was dropped to save memory.
    public var isErrorDropped = false
    /// The JSON with which a worker has acknowledged the job.
    public var result: [UInt8]?
    /// The result, if the worker has sent it as bytes instead.
    public var resultBytes: [UInt8]?
    /// Whether the job had a result, which was too large, was erased or has found no space.
    public var isResultDropped = false
    /// The JSON that the job's present worker has last reported.
    public var progress: [UInt8]?
    /// Whether an unknown job is known to have existed, and to have left no outcome.
    public var isRemoved = false
    /// Whether the job's next attempt must wait, because its queue is paused.
    public var isQueuePaused = false
    /// The queue to which a dead job is moving; empty if it stays.
    public var movingTo = ""
    /// In a dead-letter queue, the queue in which the job has died; empty for any other job.
    public var source = ""
    /// The main line of the job's last error in its ``source``, or else the reason for its death.
    public var sourceError = ""
    /// The task in the payload, if the request has asked for it.
    public var task: FrameworkTask?
    /// The name of the job's workflow; empty if it has none.
    public var workflow: String = ""
    /// The job's step in that workflow.
    public var step: UInt64 = 0
    /// Whether the job also runs if a lower step is stuck or canceled.
    public var runsAlways: Bool = false
    /// Whether a job counts as done only because an operator has skipped it.
    public var isSkipped: Bool = false
    /// The reason why the job is blocked; empty in any other state.
    public var blockedBy: String = ""
    /// The duration of a finished job's last attempt in nanoseconds; 0 if it is unknown.
    public var runTime: UInt64 = 0
    /// After an erasure, the copies that may remain; empty if there can be none.
    public var warning = ""

    static let json = FieldKind<[UInt8]>(
        .any,
        read: { Array(try $0.rawValue()) },
        write: { $1.rawValue($0) }
    )

    static let base64 = FieldKind<[UInt8]>(FieldKind<String>.text.type) { json in
        json.takeNull() ? nil : try json.base64()
    } write: { bytes, json in
        json.rawValue([UInt8(ascii: "\"")] + Base64.encode(bytes) + [UInt8(ascii: "\"")])
    }

    /// The fields in JSON.
    public static let table = FieldTable(
        JobStatus(),
        named: "JobDocument",
        [
            Field("id", \.id, .text, .always),
            Field("key", \.key, .text),
            Field("state", \.state, JobState.kind, .always),
            Field("subject", \.subject, .text),
            Field("attempts", \.attempts, .optional(.unsigned)),
            Field("max_attempts", \.attemptsMax, .unsigned),
            Field("releases", \.releases, .unsigned),
            Field("created", \.created, .optional(.time)),
            Field("finished", \.finished, .optional(.time)),
            Field("stored", \.stored, .optional(.time)),
            Field("next", \.next, .optional(.time)),
            Field("last_error", \.lastError, .text),
            Field("error_dropped", \.isErrorDropped, .flag),
            Field("progress", \.progress, .optional(json)),
            Field("result", \.result, .optional(json)),
            Field("result_base64", \.resultBytes, .optional(base64)),
            Field("result_dropped", \.isResultDropped, .flag),
            Field("removed", \.isRemoved, .flag),
            Field("queue_paused", \.isQueuePaused, .flag),
            Field("moving_to", \.movingTo, .text),
            Field("source", \.source, .text),
            Field("source_error", \.sourceError, .text),
            Field("task", \.task, .optional(.object(FrameworkTask.table))),
            Field("workflow", \.workflow, .text),
            Field("step", \.step, .unsigned),
            Field("always", \.runsAlways, .flag),
            Field("skipped", \.isSkipped, .flag),
            Field("blocked_by", \.blockedBy, .text),
            Field("run_time", \.runTime, .duration),
            Field("warning", \.warning, .text),
        ]
    )

    /// Creates a value with the defaults.
    public init() {}
}
