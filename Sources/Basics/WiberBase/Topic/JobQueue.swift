/// The settings that make a topic a job queue (docs/design/jobs.md#queue-structure).
public struct JobQueue: Equatable, Sendable {
    /// The jobs among which a `Nats-Msg-Id` finds a duplicate.
    public enum DedupScope: String, Sendable {
        /// The jobs with the same key.
        case key
        /// All jobs, so that a publish can suppress the job of another key.
        case queue
    }

    /// The values of SQS's attribute `FifoThroughputLimit`.
    public enum ThroughputLimit: String, Sendable {
        /// `perQueue`
        case queue
        /// `perMessageGroupId`, which needs ``DedupScope/key``.
        case key
    }

    /// The longest ``delay``, which is a hundred years, in nanoseconds.
    public static let delayMax: UInt64 = 100 * 31_557_600 * 1_000_000_000
    /// The longest ``pollWait``, in nanoseconds.
    public static let pollWaitMax: UInt64 = 120 * 1_000_000_000
    /// The largest ``history``.
    public static let historyMax: UInt32 = 1_000_000
    /// The most names in ``deadSources``, as in SQS.
    public static let deadSourcesMax = 10
    /// The name of a queue's only consumer.
    public static let consumerName: ByteString = "workers"
    /// The metadata key of an ordinary topic that was a part of a queue in an old backup.
    ///
    /// Commit c7260db3 has written such backups. The value is `jobs`, `delayed` or `dead`.
    public static let formerPartKey: ByteString = "former_queue_part"

    /// The metadata key that only the queues from SQS's `CreateQueue` have.
    public static let sqsOriginKey: ByteString = "sqs.state.first_ack_wait"

    /// The token of a job's subject that is its key, counted from 1; 0 for no key.
    public var keyToken: UInt8
    /// The time for which dead jobs are kept, in nanoseconds; 0 for no limit.
    public var deadMaxAge: UInt64 = 0
    /// The time from a job's first due time to its ``JobDeadline``, in nanoseconds; 0 for none.
    public var expireAfter: UInt64 = 0
    /// Whether the leader gives each job a UUID, so that `Nats-Msg-Id` only deduplicates.
    public var usesUUIDs = false
    /// The jobs that share deduplication IDs; ``DedupScope/queue`` needs ``usesUUIDs``.
    public var dedupScope = DedupScope.key
    /// The delay of a new job without `Wiber-Delay`, in nanoseconds; 0 for none.
    public var delay: UInt64 = 0
    /// The wait of an HTTP pull that names none, in nanoseconds; `nil` for the protocol's default.
    public var pollWait: UInt64?
    /// The queue that gets the dead jobs, apart from the expired ones
    /// (docs/design/jobs.md#dead-letter-queues).
    public var deadQueue: ByteString?
    /// The only queues that may name this one as their ``deadQueue``; `nil` for all.
    public var deadSources: [ByteString]?
    /// The number of finished jobs whose ``JobRecord`` is kept; more than 0 needs feature level 2.
    public var history: UInt32 = 0
    /// Whether the queue has the rules of a FIFO queue of SQS (docs/design/sqs.md#fifo-queues).
    public var isFIFO = false
    /// Whether an SQS send without a deduplication ID gets the SHA-256 of its body as that ID.
    public var deduplicatesContent = false
    /// The value that a FIFO queue reports to SQS clients, which limits nothing.
    public var throughputLimit = ThroughputLimit.queue

    /// Creates the settings of a queue.
    public init(keyToken: UInt8 = 0) { self.keyToken = keyToken }

    /// The key as people write it: `subject:N`, or `none`.
    public var keyText: String { keyToken == 0 ? "none" : "subject:\(keyToken)" }

    /// Returns whether a publisher has chosen an ID, so that several jobs can have it.
    public func mayReuse(id: some Collection<UInt8>) -> Bool {
        !usesUUIDs && id.first != UInt8(ascii: "@")
    }

    /// Returns why an existing queue with these settings cannot get the `new` ones, or `nil`.
    public func refusal(ofChangeTo new: JobQueue) -> String? {
        if new.keyToken != keyToken {
            return "The key of a queue cannot be changed. Create a new queue instead."
        }
        if new.usesUUIDs != usesUUIDs {
            return "The setting ids cannot be changed, because the reply to a duplicate would name"
                + " the wrong job. Create a new queue instead."
        }
        if new.isFIFO != isFIFO {
            return "The setting fifo cannot be changed. Create a new queue instead."
        }
        // Only a FIFO queue looks for each ID in both scopes.
        guard new.dedupScope != dedupScope, !isFIFO else { return nil }
        return "The setting dedup_scope cannot be changed, because the queue would not recognize"
            + " the IDs that it has stored. Create a new queue instead."
    }

    /// The settings that do not fit together, as a phrase that follows "cannot have", or `nil`.
    public var conflict: String? {
        if dedupScope == .queue, !usesUUIDs {
            return "dedup_scope queue without ids uuid, because a job's ID belongs to its key."
        }
        if isFIFO, keyToken != 2 || !usesUUIDs {
            return "fifo without key subject:2 and ids uuid. Set both."
        }
        if !isFIFO, deduplicatesContent || throughputLimit != .queue {
            return "dedup_content or throughput_limit without fifo. Create a FIFO queue instead."
        }
        guard throughputLimit == .key, dedupScope != .key else { return nil }
        return "throughput_limit key without dedup_scope key. Change both together."
    }

    /// Returns disjoint patterns for the subjects to which the jobs of a valid key are published.
    ///
    /// For an empty key, they match all subjects.
    public func filters(forKey key: some Collection<UInt8>) -> [[UInt8]] {
        guard keyToken > 0, !key.isEmpty else { return [Array(">".utf8)] }
        let last = Array(String(repeating: "*.", count: Int(keyToken) - 1).utf8) + Array(key)
        return [last, last + Array(".>".utf8)]
    }
}
