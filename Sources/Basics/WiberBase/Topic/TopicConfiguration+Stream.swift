extension TopicConfiguration {
    /// The event that removes a message, in addition to the topic's limits.
    public enum RetentionPolicy: UInt8, Sendable, CaseIterable {
        /// Nothing else.
        case limits
        /// The acknowledgements of all consumers whose filters match it.
        case interest
        /// The acknowledgement of its only consumer.
        case workQueue

        /// The name in the configuration file, the HTTP API and the command line.
        public var name: String {
            switch self {
            case .limits: "limits"
            case .interest: "interest"
            case .workQueue: "work-queue"
            }
        }
    }

    /// The reason why the settings for retention conflict with each other, if they do.
    public var retentionRefusal: String? {
        if let queueRefusal { return queueRefusal }
        guard stream.retentionPolicy != .limits, keepFrom != nil else { return tieringRefusal }
        return
            "A topic with \(stream.retentionPolicy.name) retention deletes acknowledged messages,"
            + " so it cannot have keep_from. Use limits retention."
    }

    /// The settings that come from the JetStream API.
    ///
    /// A topic that was created in another way has the defaults, except for the retention policy.
    public struct Stream: Equatable, Sendable {
        /// Whether the client asked for memory storage; the messages are on disk nevertheless.
        public var isMemory = false
        /// Whether the API's limits on messages and bytes are the quota instead of the retention.
        public var discardsNew = false
        /// Whether a publish to a subject that is at its limit is refused.
        public var discardsNewPerSubject = false
        /// The maximum size of a message's headers and payload, in bytes; 0 for no limit.
        public var messageSizeMax: UInt64 = 0
        /// Whether NATS clients get no reply to a publish.
        public var sendsNoAcks = false
        /// Whether no message can be added or deleted any more.
        public var isSealed = false
        /// Whether single messages cannot be deleted.
        public var deniesDelete = false
        /// Whether the topic cannot be purged.
        public var deniesPurge = false
        /// The sequence of the topic's first message; 0 means 1.
        public var firstSequence: UInt64 = 0
        /// Keys and values for the application.
        public var metadata: [ByteString: ByteString] = [:]
        /// The bytes that each message counts in addition to its body, as in nats-server.
        public var overhead: UInt64 = 0
        /// Whether a subject is stored even if it is the topic's name.
        public var storesSubjects = false
        /// The maximum number of consumers; 0 for no limit.
        public var consumersMax: UInt64 = 0
        /// The default and maximum inactive threshold of consumers, in nanoseconds; 0 for none.
        public var consumerInactiveThreshold: UInt64 = 0
        /// The default and maximum number of a consumer's unacknowledged messages; 0 for none.
        public var consumerAckPendingMax: UInt64 = 0
        /// The event that removes a message, in addition to the limits.
        public var retentionPolicy = RetentionPolicy.limits
        /// Whether every replica answers `DIRECT.GET` requests.
        public var allowsDirectGet = false
        /// The lifetime of the marker for a subject that has expired, in nanoseconds; 0 for none.
        public var deleteMarkerTimeToLive: UInt64 = 0
        /// The subject transform, republishing, and the mirror or the sources.
        public var copying = Copying()
        /// The patterns of stored subjects that the settings do not imply, as of dead letters.
        public var inheritedSubjects: [ByteString] = []
        /// Whether publishers may store several messages as one atomic batch.
        public var allowsAtomicBatches = false
        /// Whether publishers may use fast ingest, which acknowledges many messages at once.
        public var allowsFastIngest = false
        /// Whether each subject is a counter, and each publish an increment.
        public var isCounter = false
        /// Whether a message can be a schedule, which stores other messages later.
        public var allowsSchedules = false
        /// Whether the client asked for asynchronous persistence; messages are synced nevertheless.
        public var isAsynchronous = false
        /// Whether the topic holds the delayed messages of another one
        /// (docs/design/publishing.md#the-delay-queue).
        public var isDelayQueue = false
        /// Whether such a queue exists for this topic, which only the metadata changes.
        public var hasDelayQueue = false
        /// The limit on bytes that a migration has set, so that all messages fit; 0 for none.
        public var raisedMaxBytes: UInt64 = 0
        /// The original `max_bytes`, which the API shows while the limit is ``raisedMaxBytes``.
        public var statedMaxBytes: UInt64 = 0
        /// The job queue that the topic is a part of; `nil` for an ordinary topic.
        public var queue: JobQueue?

        /// The highest value of ``firstSequence``, which leaves space for all later sequences.
        public static let firstSequenceMax = UInt64.max / 4 - 1

        /// Creates the defaults.
        public init() {}

        /// Returns the size that limits and reports count for messages with `bodies` bytes in all.
        public func size(messages: UInt64, bodies: UInt64) -> UInt64 {
            bodies &+ messages &* overhead
        }
    }
}
