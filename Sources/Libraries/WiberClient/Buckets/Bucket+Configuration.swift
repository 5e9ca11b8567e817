extension Bucket {
    /// The settings of a bucket, in which a limit of `nil` means that there is none.
    public struct Configuration: Equatable, Sendable {
        /// The largest history that NATS clients accept.
        public static let historyMax = 64

        /// The bucket's name: 1 to 250 letters, digits, `_` or `-`.
        public var name: String
        /// A description for people.
        public var description: String?
        /// The number of revisions that each key keeps, from 1 to 64; always 1 for objects.
        public var history: Int
        /// The age at which a revision or an object is deleted.
        public var maxAge: Duration?
        /// The size at which the bucket refuses writes, in bytes.
        public var maxBytes: Int?
        /// The size of the largest value or chunk with its headers, in bytes.
        public var maxValueSize: Int?
        /// How long a marker tells watchers that a key has expired; `nil` writes no marker.
        public var markerTimeToLive: Duration?
        /// The number of nodes that store the bucket; `nil` selects the server's default.
        public var replicas: Int?
        /// Whether the data is compressed on disk.
        public var isCompressed: Bool

        /// Creates a configuration, by default without limits and without earlier revisions.
        public init(
            name: String,
            description: String? = nil,
            history: Int = 1,
            maxAge: Duration? = nil,
            maxBytes: Int? = nil,
            maxValueSize: Int? = nil,
            markerTimeToLive: Duration? = nil,
            replicas: Int? = nil,
            isCompressed: Bool = false
        ) {
            self.name = name
            self.description = description
            self.history = history
            self.maxAge = maxAge
            self.maxBytes = maxBytes
            self.maxValueSize = maxValueSize
            self.markerTimeToLive = markerTimeToLive
            self.replicas = replicas
            self.isCompressed = isCompressed
        }

        /// Reads the settings of a bucket's topic; keys without a limit have the history `Int.max`.
        init(name: String, _ kind: Kind, _ topic: Topic.Configuration) {
            self.init(
                name: name,
                description: topic.description == "" ? nil : topic.description,
                history: kind == .keyValue ? topic.maxMessagesPerSubject ?? .max : 1,
                maxAge: topic.maxAge,
                maxBytes: topic.maxBytes,
                maxValueSize: topic.maxMessageSize,
                markerTimeToLive: topic.deleteMarkerTimeToLive,
                replicas: topic.replicas,
                isCompressed: topic.isCompressed
            )
        }

        /// Writes the settings into those of a bucket's topic, which now correspond to `old`.
        func apply(to topic: inout Topic.Configuration, of kind: Kind, replacing old: Self) throws {
            guard name == old.name else {
                throw WiberError(.invalidArgument, "A bucket cannot be renamed. Create a new one.")
            }
            if history != old.history {
                guard kind == .keyValue, (1...Self.historyMax).contains(history) else {
                    throw WiberError(
                        .invalidArgument,
                        "Invalid history \(history): use 1 to \(Self.historyMax) for keys, and 1"
                            + " for objects."
                    )
                }
                topic.maxMessagesPerSubject = history
            }
            topic.description = description
            topic.maxAge = maxAge
            topic.maxBytes = maxBytes
            topic.maxMessageSize = maxValueSize
            topic.deleteMarkerTimeToLive = markerTimeToLive
            topic.replicas = replicas
            topic.isCompressed = isCompressed
        }
    }

    /// The configuration and the state of a bucket.
    public struct Status: Sendable {
        /// The kind of bucket.
        public let kind: Kind
        /// The bucket's settings.
        public let configuration: Configuration
        /// The details of the topic that stores the bucket, such as its leader.
        public let topic: Topic.Info

        init(_ kind: Kind, _ name: String, _ topic: Topic.Info) {
            self.kind = kind
            self.topic = topic
            configuration = Configuration(name: name, kind, topic.configuration)
        }

        /// The bucket's name.
        public var name: String { configuration.name }
        /// Whether the bucket is read-only.
        public var isSealed: Bool { topic.configuration.isSealed }
        /// The number of stored messages: revisions and delete markers, or chunks and descriptions.
        public var messages: UInt64 { topic.messages }
        /// The size of the stored messages, in bytes.
        public var bytes: UInt64 { topic.bytes }
        /// The revision of the latest write.
        public var lastRevision: UInt64 { topic.lastSequence }
    }
}
