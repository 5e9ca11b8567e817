public import WiberBase

/// A topic's statistics, which its leader sends to the other nodes about once a second while they
/// change.
public struct TopicReport: Sendable, Equatable {
    /// One replica, as the leader sees it.
    public struct Replica: Sendable, Equatable {
        /// The replica's node.
        public var node: NodeID
        /// The last index at which the replica's log is known to match the leader's.
        public var match: LogIndex
        /// Whether the replica has all committed entries.
        public var isCurrent: Bool
        /// Creates a replica's status.
        public init(node: NodeID, match: LogIndex, isCurrent: Bool) {
            self.node = node
            self.match = match
            self.isCurrent = isCurrent
        }
    }

    /// The maximum number of replicas in a report.
    public static let replicasMax = 64

    /// The topic's group.
    public var group: GroupID
    /// The leader's term.
    public var term: Term
    /// The sequence of the oldest retained message.
    public var first: Sequence
    /// The next message's sequence.
    public var next: Sequence
    /// The number of messages.
    public var messages: UInt64
    /// The total size of the messages, in bytes, as the topic's limits count it.
    public var bytes: UInt64
    /// The last message's time.
    public var lastTime: Timestamp
    /// The oldest retained message's time; zero if the leader has not read it.
    public var firstTime = Timestamp.zero
    /// The last entry that the leader has deleted from the start of its log.
    public var trimmed = LogIndex.zero
    /// The number of consumers.
    public var consumers: UInt32 = 0
    /// The disk space that the topic takes on the leader.
    public var disk = DiskUse()

    /// The status of each replica.
    public var replicas: [Replica]
    /// The progress of the topic's mirror or sources.
    public var origins: [OriginStatus] = []

    /// The state of the topic's archive; `nil` if the topic does not use the archive.
    public var archive: ArchiveStatus? {
        get { archives.first }
        set { archives = newValue.map { [$0] } ?? [] }
    }
    /// At most one element, so that the reports of other topics stay small in memory.
    private var archives: [ArchiveStatus] = []

    /// The last entry that a majority of the replicas has, which stands in for the commit index.
    public var committed: LogIndex {
        replicas.isEmpty ? .zero : replicas.map(\.match).sorted()[(replicas.count - 1) / 2]
    }

    /// The faults that only the leader sees.
    public var trouble: TopicTrouble {
        get { troubles.first ?? TopicTrouble() }
        set { troubles = newValue == TopicTrouble() ? [] : [newValue] }
    }
    /// At most one element, for the same reason.
    private var troubles: [TopicTrouble] = []

    /// Creates a report.
    public init(
        group: GroupID,
        term: Term,
        first: Sequence,
        next: Sequence,
        messages: UInt64,
        bytes: UInt64,
        lastTime: Timestamp,
        replicas: [Replica]
    ) {
        self.group = group
        self.term = term
        self.first = first
        self.next = next
        self.messages = messages
        self.bytes = bytes
        self.lastTime = lastTime
        self.replicas = replicas
    }

    func encode(into bytes: inout [UInt8]) {
        bytes.appendInteger(group.rawValue)
        bytes.appendInteger(term.rawValue)
        bytes.appendInteger(first.rawValue)
        bytes.appendInteger(next.rawValue)
        bytes.appendInteger(messages)
        bytes.appendInteger(self.bytes)
        bytes.appendInteger(lastTime.rawValue)
        bytes.appendInteger(firstTime.rawValue)
        bytes.appendInteger(trimmed.rawValue)
        bytes.appendInteger(consumers)
        disk.encode(into: &bytes)
        bytes.append(UInt8(clamping: replicas.count))
        for replica in replicas {
            bytes.appendInteger(replica.node.rawValue)
            bytes.appendInteger(replica.match.rawValue)
            bytes.append(replica.isCurrent ? 1 : 0)
        }
        bytes.appendInteger(UInt16(clamping: origins.count))
        for origin in origins { origin.encode(into: &bytes) }
        bytes.append((archive == nil ? 0 : 1) | (troubles.isEmpty ? 0 : 2))
        archive?.encode(into: &bytes)
        troubles.first?.encode(into: &bytes)
    }

    static func decode(_ reader: inout ByteReader) throws(CodecError) -> TopicReport {
        var report = TopicReport(
            group: try reader.identifier(),
            term: try reader.identifier(),
            first: try reader.identifier(),
            next: try reader.identifier(),
            messages: try reader.integer(),
            bytes: try reader.integer(),
            lastTime: try reader.identifier(),
            replicas: []
        )
        report.firstTime = try reader.identifier()
        report.trimmed = try reader.identifier()
        report.consumers = try reader.integer()
        report.disk = try DiskUse.decode(&reader)
        let count = try reader.integer(UInt8.self)
        guard count <= replicasMax else { throw .invalid(field: "replicas", value: UInt64(count)) }
        for _ in 0..<count {
            report.replicas.append(
                Replica(
                    node: try reader.identifier(),
                    match: try reader.identifier(),
                    isCurrent: try reader.integer(UInt8.self) != 0
                )
            )
        }
        for _ in 0..<(try reader.integer(UInt16.self)) {
            report.origins.append(try OriginStatus.decode(&reader))
        }
        let flags = try reader.integer(UInt8.self)
        if flags & 1 != 0 { report.archive = try ArchiveStatus.decode(&reader) }
        if flags & 2 != 0 { report.trouble = try TopicTrouble.decode(&reader) }
        return report
    }
}
