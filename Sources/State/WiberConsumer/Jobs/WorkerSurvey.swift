public import WiberBase

/// The leader's knowledge of a worker's connection.
public enum WorkerState: String, CaseIterable, Sendable {
    /// The worker's connection is open.
    case connected
    /// The connection has closed, and the worker's jobs wait for the end of their leases.
    case disconnected
    /// No connection stands for the worker, or its node was lost.
    case unknown
}

/// The workers of a queue at one moment (docs/design/jobs.md#known-workers).
public struct WorkerSurvey: Sendable {
    /// One worker.
    public struct Entry: Sendable {
        /// The most ``jobs`` of one worker.
        static let jobsMax = 5

        /// The worker's name and address.
        public let identity: WorkerIdentity
        /// The state of its connection.
        public let state: WorkerState
        /// The time of its last pull or answer.
        public let lastSeen: Timestamp
        /// The number of its running jobs.
        public let runningCount: Int
        /// The oldest of those jobs.
        public let jobs: [Sequence]
    }

    /// A reason to doubt that the waiting jobs will start.
    public enum Trouble: Equatable, Sendable {
        /// No worker is left.
        case absent(since: Timestamp)
        /// The only workers are those that have a job, and may be either busy or dead.
        case silent(since: Timestamp)
    }

    /// The time for which a queue must lack workers, which lets them restart or find a new leader.
    public static let patience = Instant.Span.seconds(60)

    /// The workers, in an order that differs between processes.
    public var workers: [Entry] = []
    /// The number of running jobs whose workers the leader does not know.
    public var unassignedCount = 0
    /// Whether the leader has recently had no space for a worker.
    public var isIncomplete = false
    /// `nil` also if no job is ready for a worker.
    public var trouble: Trouble?
    /// The time since which the workers have ended no attempt, and have released jobs with an error.
    public var blockedSince: Timestamp?

    /// Creates a survey without workers.
    public init() {}
}
