public import WiberBase
public import WiberConsumer

/// The payload of `QUEUE.WORKERS`.
public struct WorkerQuery: Equatable, Sendable {
    /// The number of workers to skip.
    public var offset: UInt64 = 0

    /// The fields in JSON.
    public static let table = FieldTable(WorkerQuery(), [Field("offset", \.offset, .unsigned)])

    /// Creates a value with the defaults.
    public init() {}
}

/// One worker of a queue.
public struct WorkerStatus: Equatable, Sendable {
    /// The name of a job.
    public struct Job: Equatable, Sendable {
        /// The job's ID.
        public var id = ""
        /// The job's key; empty if the queue has none.
        public var key = ""

        static let table = FieldTable(
            Job(),
            named: "WorkerJobDocument",
            [Field("id", \.id, .text, .always), Field("key", \.key, .text)]
        )

        /// Creates a value with the defaults.
        public init() {}
    }

    /// The name that the worker has given, or empty.
    public var name = ""
    /// The worker's network address; empty for a worker in another account.
    public var address = ""
    /// The state of its connection.
    public var state = WorkerState.unknown
    /// The time of its last pull or answer.
    public var lastSeen = Timestamp.zero
    /// The number of its running jobs.
    public var running: UInt64 = 0
    /// The oldest of those jobs.
    public var jobs: [Job] = []

    private static let stateKind = FieldKind<WorkerState>.choice(
        among: WorkerState.allCases.map { ($0.rawValue, $0) }
    )

    static let table = FieldTable(
        WorkerStatus(),
        named: "WorkerDocument",
        [
            Field("name", \.name, .text),
            Field("address", \.address, .text),
            Field("state", \.state, stateKind.named("WorkerDocumentState"), .always),
            Field("last_seen", \.lastSeen, .time, .always),
            Field("running", \.running, .unsigned, .always),
            Field("jobs", \.jobs, .list(.object(Job.table)), .always),
        ]
    )

    /// Creates a value with the defaults.
    public init() {}
}

/// The response to `QUEUE.WORKERS`.
public struct WorkerPage: Equatable, Sendable {
    /// The workers, in the order of their names and addresses.
    public var workers: [WorkerStatus] = []
    /// The number of workers on all pages.
    public var total: UInt64 = 0
    /// The number of running jobs whose workers the leader does not know.
    public var unassigned: UInt64 = 0
    /// Whether the leader has recently had no space for a worker.
    public var isIncomplete = false

    /// The fields in JSON.
    public static let table = FieldTable(
        WorkerPage(),
        named: "WorkerListDocument",
        [
            Field("workers", \.workers, .list(.object(WorkerStatus.table)), .always),
            Field("total", \.total, .unsigned, .always),
            Field("unassigned", \.unassigned, .unsigned, .always),
            Field("incomplete", \.isIncomplete, .flag),
        ]
    )

    /// Creates a value with the defaults.
    public init() {}
}
