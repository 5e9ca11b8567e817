extension Workflow {
    /// The stage of a workflow's life, of which later versions may have more.
    public struct State: RawRepresentable, Hashable, Sendable, CustomStringConvertible {
        /// The state's name, such as `running`.
        public let rawValue: String

        /// Creates a state from its name.
        public init(rawValue: String) { self.rawValue = rawValue }

        /// The state's name.
        public var description: String { rawValue }

        /// The workflow has unfinished jobs, and none has failed.
        public static let running = State(rawValue: "running")
        /// A job is dead or missing, so the later steps wait for a retry or a skip.
        public static let stuck = State(rawValue: "stuck")
        /// All jobs are done or skipped.
        public static let done = State(rawValue: "done")
        /// A job was canceled, and with it the later steps.
        public static let canceled = State(rawValue: "canceled")
        /// The queue never had the workflow, or no longer remembers it.
        public static let unknown = State(rawValue: "unknown")
    }

    /// The number of jobs in each state, for a workflow or for one of its steps.
    public struct Counts: Sendable, Hashable {
        /// The jobs that wait for a lower step.
        public let blocked: UInt64
        /// The jobs that are not due yet.
        public let delayed: UInt64
        /// The jobs that wait for a worker.
        public let waiting: UInt64
        /// The jobs that workers have.
        public let running: UInt64
        /// The jobs that wait for another attempt.
        public let retrying: UInt64
        /// The jobs that are dead.
        public let dead: UInt64
        /// The jobs that workers have finished.
        public let done: UInt64
        /// The jobs that were skipped.
        public let skipped: UInt64
        /// The jobs that were canceled.
        public let canceled: UInt64
        /// The jobs in all states.
        public let total: UInt64

        init(_ json: JSON) {
            blocked = json["blocked"].number ?? 0
            delayed = json["delayed"].number ?? 0
            waiting = json["waiting"].number ?? 0
            running = json["running"].number ?? 0
            retrying = json["retrying"].number ?? 0
            dead = json["dead"].number ?? 0
            done = json["done"].number ?? 0
            skipped = json["skipped"].number ?? 0
            canceled = json["canceled"].number ?? 0
            total = json.fields.values.compactMap(\.number).reduce(0, &+)
        }
    }

    /// A description of one step.
    public struct StepStatus: Sendable, Hashable {
        /// The step's number.
        public let number: Int
        /// The subject of one of its jobs.
        public let subject: String
        /// Whether any of its jobs runs always.
        public let runsAlways: Bool
        /// The number of its jobs in each state.
        public let jobs: Counts

        init(_ json: JSON) {
            number = json["step"].count ?? 0
            subject = json["subject"].text ?? ""
            runsAlways = json["always"].flag ?? false
            jobs = Counts(json["jobs"])
        }
    }

    /// A description of a workflow that was true at some moment during its request.
    public struct Status: Sendable {
        /// The workflow's name.
        public let name: String
        /// The key of its jobs, if the queue has keys.
        public let key: String?
        /// The stage of the workflow's life.
        public let state: State
        /// When its first job was published.
        public let created: UnixTime?
        /// When its last job ended; `nil` while any is unfinished or dead.
        public let finished: UnixTime?
        /// The lowest step with a job that is unfinished or dead.
        public let currentStep: Int?
        /// The number of its jobs in each state.
        public let jobs: Counts
        /// The number of further jobs that have left no outcome, which makes the workflow stuck.
        public let missing: UInt64
        /// Its first ten dead jobs.
        public let failed: [Queue.Job.Status]
        /// Its steps in order, of which those after the first 1,000 are from a later moment.
        public internal(set) var steps: [StepStatus]
        /// The first step that ``steps`` still lacks.
        var nextStep: Int?

        init(_ json: JSON) throws {
            guard let name = json["name"].text, let state = json["state"].text else {
                throw WiberError.unexpected(try json.payload().bytes)
            }
            self.name = name
            self.state = State(rawValue: state)
            key = json["key"].text
            created = json["created"].time
            finished = json["finished"].time
            currentStep = json["step"].limit
            jobs = Counts(json["jobs"])
            missing = json["missing"].number ?? 0
            failed = json["failed"].elements.compactMap { Queue.Job.Status($0) }
            steps = json["steps"].elements.map(StepStatus.init)
            nextStep = json["next"].limit
        }
    }
}
