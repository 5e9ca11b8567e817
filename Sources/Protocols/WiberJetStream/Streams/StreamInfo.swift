public import WiberBase
public import WiberJSON
public import WiberPeerProtocol

/// The description of a stream that the API returns.
public struct StreamInfo: Sendable {
    /// A replica on a node that does not lead the stream.
    public struct Replica: Sendable {
        /// The node's name.
        public var name: String
        /// Whether the replica has all committed entries.
        public var isCurrent = false
        /// Whether the node is unreachable.
        public var isOffline = false
        /// The time since the node was last heard from, in nanoseconds.
        public var silence: UInt64 = 0
        /// The number of log entries by which the replica is behind the leader.
        public var lag: UInt64 = 0

        /// Creates the description of a replica about which nothing is known.
        public init(name: String) { self.name = name }

        /// Writes the fields into an object that the caller has opened.
        func write(into json: inout JSONWriter) {
            json.field("name", name)
            json.field("current", isCurrent)
            if isOffline { json.field("offline", true) }
            json.field("active", silence)
            if lag > 0 { json.field("lag", lag) }
            json.field("peer", name)
        }
    }

    /// The size at which a page of streams or of subjects ends, well below the limit of a frame.
    public static let pageBytesMax = 2 << 20
    /// The maximum number of subjects in a page.
    public static let subjectsPerPage = 100_000

    private let configuration: StreamConfiguration
    private let created: Timestamp
    private let origin: StandbyOrigin?
    private let hasDelayQueue: Bool

    /// The number of messages.
    public var messages: UInt64 = 0
    /// The size of the messages, in bytes.
    public var bytes: UInt64 = 0
    /// The sequence of the oldest message, or of the next one if the stream is empty.
    public var first: Sequence
    /// The sequence of the next message.
    public var next: Sequence
    /// The time of the oldest message; zero if there is none, or if it is unknown.
    public var firstTime = Timestamp.zero
    /// The time of the last message, even if it was deleted; zero if there never was one.
    public var lastTime = Timestamp.zero
    /// The number of subjects that have messages; 0 if it is unknown.
    public var subjectCount = 0
    /// The requested subjects from the page's offset on, with their numbers of messages.
    public var subjects: ArraySlice<(subject: [UInt8], count: Int)> = []
    /// The requested sequences that were deleted between the first and the last message.
    public var deleted: [Sequence] = []
    /// The number of consumers.
    public var consumerCount: UInt64 = 0
    /// The name of the cluster; `nil` on a single node.
    public var cluster: String?
    /// The name of the leader's node, if one is known.
    public var leader: String?
    /// The time of the leader's election, which only the leader knows.
    public var leaderSince: Timestamp?
    /// The name of the Raft group; `nil` for a stream with one replica.
    public var raftGroup: ByteString?
    /// The other replicas.
    public var replicas: [Replica] = []
    /// The progress of the stream's mirror or sources.
    public var origins: [OriginStatus] = []
    /// The state of the account's standby, if this topic supervises it.
    public var standby: StandbyStatus?

    /// Describes a stream that never had a message.
    public init(_ topic: TopicConfiguration, created: Timestamp) {
        configuration = StreamConfiguration(topic)
        self.created = created
        (origin, hasDelayQueue) = (StandbyOrigin(topic), topic.stream.hasDelayQueue)
        first = Sequence(max(1, topic.stream.firstSequence))
        next = first
    }

    /// Writes the fields into an object that the caller has opened.
    public func write(domain: String, now: Timestamp, into json: inout JSONWriter) {
        json.object("config", writeConfiguration)
        json.field("created", created.apiText)
        json.object("state", writeState)
        if !domain.isEmpty { json.field("domain", domain) }
        if leader != nil || !replicas.isEmpty { json.object("cluster", writeCluster) }
        CopyingFields.write(configuration.copying, origins, now: now, into: &json)
        if hasDelayQueue { json.field("wiber_delay_queue", true) }
        if origin != nil { StandbyOrigin.field.write(origin, into: &json) }
        if standby != nil { StandbyStatus.field.write(standby, into: &json) }
        json.field("ts", now.apiText)
    }

    /// Writes the fields of `config`.
    public func writeConfiguration(into json: inout JSONWriter) {
        StreamConfiguration.table.write(configuration, into: &json)
    }

    /// Writes the fields of `state`.
    public func writeState(into json: inout JSONWriter) {
        let hasStarted = next > Sequence(1) || configuration.firstSequence > 0
        json.field("messages", messages)
        json.field("bytes", bytes)
        json.field("first_seq", hasStarted ? first.rawValue : 0)
        json.field("first_ts", firstTime.apiText)
        json.field("last_seq", next.rawValue - min(next.rawValue, 1))
        json.field("last_ts", lastTime.apiText)
        if subjectCount > 0 { json.field("num_subjects", UInt64(subjectCount)) }
        let span = next.rawValue - min(next, first).rawValue
        if span > messages { json.field("num_deleted", span - messages) }
        if !deleted.isEmpty { json.array("deleted", deleted) { $0.number($1.rawValue) } }
        // The subjects come last, because their page ends at a size that includes all of the above.
        if !subjects.isEmpty { json.object("subjects", writeSubjects) }
        json.field("consumer_count", consumerCount)
    }

    private func writeSubjects(into json: inout JSONWriter) {
        for (subject, count) in subjects.prefix(Self.subjectsPerPage) {
            guard json.bytes.count < Self.pageBytesMax else { return }
            json.field(String(decoding: subject, as: UTF8.self), UInt64(count))
        }
    }

    /// Writes the fields of `cluster`, which a stream shares with its consumers.
    public func writeCluster(into json: inout JSONWriter) {
        if let cluster { json.field("name", cluster) }
        if let leader { json.field("leader", leader) }
        if let leaderSince { json.field("leader_since", leaderSince.apiText) }
        if let raftGroup { json.field("raft_group", raftGroup) }
        guard !replicas.isEmpty else { return }
        json.array("replicas", replicas) { json, replica in
            json.object { replica.write(into: &$0) }
        }
    }
}
