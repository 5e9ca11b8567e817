/// Marks one of the three topics of a job queue (decision 123).
public struct JobQueue: Equatable, Sendable {
    /// The jobs that a topic of the queue has, in the order in which jobs move.
    public enum Part: UInt8, CaseIterable, Sendable {
        /// The delayed jobs and the schedules, in `DELAYED_<name>`.
        case delayed = 1
        /// The waiting, running and retrying jobs, in the topic with the queue's name.
        case jobs = 2
        /// The dead jobs, in `DEAD_<name>`.
        case dead = 3

        /// Returns the name of this part's topic, which may be too long to be valid.
        public func topic(of queue: ByteString) -> ByteString {
            switch self {
            case .delayed: DelayQueue.name(for: queue)
            case .jobs: queue
            case .dead: "\(JobQueue.deadPrefix)\(queue)"
            }
        }
    }

    /// The name of a queue's only consumer.
    public static let consumerName: ByteString = "workers"
    /// The start of the name of a queue's dead-letter topic.
    public static let deadPrefix: ByteString = "DEAD_"

    /// The jobs that this topic has.
    public var part: Part
    /// The token of a job's original subject that is its key, counted from 1; 0 for no key.
    public var keyToken: UInt8
    /// The time for which dead jobs are kept, in nanoseconds; 0 for no limit.
    public var deadMaxAge: UInt64 = 30 * 86_400 * 1_000_000_000

    /// Creates the mark for one topic of a queue.
    public init(part: Part = .jobs, keyToken: UInt8 = 0) {
        self.part = part
        self.keyToken = keyToken
    }

    /// The key as people write it: `subject:N`, or `none`.
    public var keyText: String { keyToken == 0 ? "none" : "subject:\(keyToken)" }
}
