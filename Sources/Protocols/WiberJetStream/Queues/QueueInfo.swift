public import WiberBase

/// The number of jobs in each state, for a queue or for one of its keys.
public struct JobCounts: Equatable, Sendable {
    /// The jobs that wait for other jobs.
    public var blocked: UInt64 = 0
    /// The jobs that are not due yet, without schedules.
    public var delayed: UInt64 = 0
    /// The jobs that wait for a worker.
    public var waiting: UInt64 = 0
    /// The jobs that workers have.
    public var running: UInt64 = 0
    /// The jobs that wait for another attempt.
    public var retrying: UInt64 = 0
    /// The dead jobs.
    public var dead: UInt64 = 0

    /// The fields in JSON.
    public static let table = FieldTable(
        JobCounts(),
        named: "JobCountsDocument",
        [
            Field("blocked", \.blocked, .unsigned),
            Field("delayed", \.delayed, .unsigned, .always),
            Field("waiting", \.waiting, .unsigned, .always),
            Field("running", \.running, .unsigned, .always),
            Field("retrying", \.retrying, .unsigned, .always),
            Field("dead", \.dead, .unsigned, .always),
        ]
    )

    /// Creates a value with the defaults.
    public init() {}
}

/// The response to `QUEUE.INFO`.
public struct QueueInfo: Equatable, Sendable {
    /// The queue's name.
    public var name = ""
    /// The subject token that is the key, counted from 1; 0 for no key.
    public var keyToken: UInt64 = 0
    /// The number of jobs in each state.
    public var jobs = JobCounts()
    /// The number of retrying jobs whose delay has passed; 0 in the response for one key.
    public var dueRetries: UInt64 = 0
    /// The time of the oldest job that is waiting, running or retrying.
    public var oldest: Timestamp?
    /// The number of that job's attempts, once it is high enough to warn.
    public var failingAttempts: UInt64?
    /// The same for the number of times that workers have handed that job back.
    public var failingReleases: UInt64?
    /// The time at which `dead_max_age` deletes the oldest dead job, once that is near enough to warn.
    public var deadDeletion: Timestamp?
    /// The number of schedules.
    public var schedules: UInt64 = 0
    /// The number of workers, without those that have disconnected.
    public var workers: UInt64 = 0
    /// Whether the queue starts no jobs.
    public var isPaused = false
    /// The end of the pause; `nil` also if it lasts until the queue is resumed.
    public var pausedUntil: Timestamp?
    /// The time since which jobs have waited without any worker, once that is long enough to warn.
    public var noWorkerSince: Timestamp?
    /// The same for jobs that wait while the only workers may be either busy or dead.
    public var silentSince: Timestamp?
    /// The same for workers that end no attempt, and release jobs with an error.
    public var blockedSince: Timestamp?
    /// The number of dead jobs that are on their way to other queues; 0 in the response for one key.
    public var moving: UInt64 = 0
    /// The reason why those jobs cannot move; empty if none is known.
    public var moveProblem = ""
    /// The number of workflows that have a dead or a missing job; 0 in the response for one key.
    public var stuckWorkflows: UInt64 = 0

    /// The fields in JSON.
    public static let table = FieldTable(
        QueueInfo(),
        [
            Field("name", \.name, .text, .always),
            Field("key_token", \.keyToken, .unsigned, .always),
            Field("jobs", \.jobs, .object(JobCounts.table), .always),
            Field("due_retries", \.dueRetries, .unsigned),
            Field("oldest", \.oldest, .optional(.time)),
            Field("failing_attempts", \.failingAttempts, .optional(.unsigned)),
            Field("failing_releases", \.failingReleases, .optional(.unsigned)),
            Field("dead_deletion", \.deadDeletion, .optional(.time)),
            Field("schedules", \.schedules, .unsigned, .always),
            Field("workers", \.workers, .unsigned, .always),
            Field("paused", \.isPaused, .flag, .always),
            Field("paused_until", \.pausedUntil, .optional(.time)),
            Field("no_worker_since", \.noWorkerSince, .optional(.time)),
            Field("silent_since", \.silentSince, .optional(.time)),
            Field("blocked_since", \.blockedSince, .optional(.time)),
            Field("moving", \.moving, .unsigned),
            Field("move_problem", \.moveProblem, .text),
            Field("stuck_workflows", \.stuckWorkflows, .unsigned),
        ]
    )

    /// Creates a value with the defaults.
    public init() {}
}

/// The optional payload of `QUEUE.PURGE`, whose subject has the key.
public struct QueuePurgeRequest: Equatable, Sendable {
    /// Whether the running jobs are removed at once, instead of ending their attempts.
    public var removesRunning = false
    /// Whether earlier publishes no longer make later ones duplicates, which needs all keys.
    public var freesIDs = false

    /// The fields in JSON.
    public static let table = FieldTable(
        QueuePurgeRequest(),
        [Field("running", \.removesRunning, .flag), Field("ids", \.freesIDs, .flag)]
    )

    /// Creates a request.
    public init(removesRunning: Bool = false, freesIDs: Bool = false) {
        self.removesRunning = removesRunning
        self.freesIDs = freesIDs
    }
}

/// The response to `QUEUE.PURGE`, whose subject has the key.
public struct QueuePurge: Equatable, Sendable {
    /// The number of jobs that were removed.
    public var removed: UInt64 = 0
    /// The number of running jobs that get no further attempt.
    public var canceling: UInt64 = 0
    /// The names of the schedules that still publish to the key.
    public var schedules: [String] = []

    /// The fields in JSON.
    public static let table = FieldTable(
        QueuePurge(),
        named: "JobPurgeResult",
        [
            Field("removed", \.removed, .unsigned, .always),
            Field("canceling", \.canceling, .unsigned, .always),
            Field("schedules", \.schedules, .list(.text), .always),
        ]
    )

    /// Creates a value with the defaults.
    public init() {}
}
