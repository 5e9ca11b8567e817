extension JobWorker {
    /// The way in which a worker's turn with a job has ended, of which later versions may have more.
    public struct Ending: RawRepresentable, Hashable, Sendable, CustomStringConvertible {
        /// The ending's name, such as `done`.
        public let rawValue: String

        /// Creates an ending from its name.
        public init(rawValue: String) { self.rawValue = rawValue }

        /// The ending's name.
        public var description: String { rawValue }

        /// The handler has returned.
        public static let done = Ending(rawValue: "done")
        /// The attempt has failed, so the job is retried unless that was its last attempt.
        public static let failed = Ending(rawValue: "failed")
        /// The handler has given up on the job.
        public static let dead = Ending(rawValue: "dead")
        /// The handler or a shutdown has handed the job back, and the attempt does not count.
        public static let released = Ending(rawValue: "released")
        /// The job was canceled while it ran.
        public static let canceled = Ending(rawValue: "canceled")
        /// The worker has lost the job's lease, so another worker may have the job.
        public static let leaseLost = Ending(rawValue: "leaseLost")
    }

    /// A record of one delivery of a job, for logs and metrics.
    public struct Report: Sendable {
        /// The job.
        public let job: RunningJob
        /// The way in which the worker's turn has ended.
        public let ending: Ending
        /// The error of a failed attempt, the reason for giving up, or the obstacle of a release.
        public let error: String?
        /// The time from the job's arrival until the handler's end.
        public let duration: Duration
        /// The effect of the worker's answer; `nil` if the server has not confirmed the answer.
        public let outcome: TopicMessage.Outcome?
        /// Whether the worker has left the result out, because it was too large or had no JSON.
        public let isResultDropped: Bool

        /// The same as ``isResultDropped``.
        public var isResultCut: Bool { isResultDropped }
    }
}
