/// A topic's settings, which the meta group replicates to every node.
public struct TopicConfiguration: Equatable, Sendable {
    /// Limits beyond which the oldest messages are deleted; `nil` means no limit.
    public struct Retention: Equatable, Sendable {
        /// The maximum age of a message, in nanoseconds of log time.
        public var maxAge: UInt64?
        /// The maximum total size of message bodies, in bytes.
        public var maxBytes: UInt64?
        /// The maximum number of messages.
        public var maxMessages: UInt64?
        /// The maximum number of messages per subject.
        public var maxPerSubject: UInt64?
        /// Creates a retention policy, which by default keeps all messages.
        public init(
            maxAge: UInt64? = nil,
            maxBytes: UInt64? = nil,
            maxMessages: UInt64? = nil,
            maxPerSubject: UInt64? = nil
        ) {
            self.maxAge = maxAge
            self.maxBytes = maxBytes
            self.maxMessages = maxMessages
            self.maxPerSubject = maxPerSubject
        }
        /// Whether no limit deletes from the head of the topic; ignores ``maxPerSubject``.
        @inlinable public var isUnlimited: Bool {
            maxAge == nil && maxBytes == nil && maxMessages == nil
        }
    }

    /// The key by which duplicate messages are detected.
    public enum DedupKey: UInt8, Sendable {
        /// No deduplication: every publish is stored.
        case none = 0
        /// The publisher's message ID; a message without an ID is never a duplicate.
        case id = 1
        /// The SHA-256 digest of the payload.
        case content = 2
    }

    /// How a topic's closed segments are kept on disk.
    public enum Compression: UInt8, Sendable {
        /// Uncompressed.
        case none = 0
        /// In zstd-compressed blocks.
        case zstd = 1
    }

    /// How many replicas a topic should have.
    public enum ReplicaGoal: Equatable, Sendable {
        /// The current number.
        case current
        /// The default for the cluster's size, because no count was requested.
        case clusterDefault
        /// A requested count, for which too few nodes were available.
        case count(Int)
    }

    /// The account that owns the topic, which never changes.
    public var account = AccountName.global
    /// The topic's name, which ``isValidName(_:)`` accepts.
    public var name: ByteString
    /// Free text for operators.
    public var description: ByteString
    /// The subjects that the topic captures, NATS wildcards allowed.
    public var subjects: [ByteString]
    /// The current number of replicas.
    public var replicas: Int
    /// The number of replicas that balancing aims for.
    public var replicaGoal = ReplicaGoal.current
    /// The limits beyond which messages are deleted.
    public var retention: Retention
    /// The key by which duplicate messages are detected.
    public var dedupKey: DedupKey
    /// How long a message's key is remembered, in nanoseconds of log time.
    public var dedupWindow: UInt64
    /// The time without a publish or a subscriber after which the topic is deleted.
    ///
    /// The unit is nanoseconds, and `nil` means never.
    public var deleteAfterIdle: UInt64?

    /// Whether a publish may delete the earlier messages of its subject or of the topic.
    public var allowsRollup = false
    /// The subject of messages that are stored without one; `nil` means the topic's name.
    ///
    /// It is set only when a backup is restored under another name.
    public var ownSubject: ByteString?
    /// The backup that the topic was restored from, or the origin for which it was a standby.
    public var restoredFrom: UniqueID?
    /// The step of its life that the topic is in.
    public var phase = Phase.active
    /// The constraints on which nodes may have a replica.
    public var placement = Placement()
    /// The limits beyond which publishes are refused.
    public var quota = Quota()

    /// Whether a publish may set a TTL for its message.
    public var allowsTimeToLive = false
    /// The TTL of messages that set none, in nanoseconds of log time; `nil` for no TTL.
    public var timeToLiveDefault: UInt64?
    /// The retention hold: no limit deletes messages from this sequence on; `nil` for no hold.
    public var keepFrom: UInt64?
    /// The compression of closed segments; a change affects only segments written later.
    public var compression = Compression.none
    /// The limits beyond which messages are kept only in the archive.
    public var localRetention = LocalRetention()
    /// The objects of other topics in the archive that have the oldest messages.
    public var borrowed = BorrowedArchive()
    /// Whether the topic is parked after a restore or a promotion, until a user activates it.
    ///
    /// This is a setting, which backups and standby topics keep.
    public var startsParked = false
    /// The log that this topic has continued since its promotion.
    public var fork: Fork?
    /// The former name, if the topic has ever been saved; it stays in later phases.
    public var saved: Saved?
    /// The settings of the JetStream API.
    public var stream = Stream()

    /// Creates a topic with the subjects `name` and `name.>`, and deduplication by ID for two
    /// minutes.
    public init(name: some UTF8Text, replicas: Int) {
        self.name = ByteString(name)
        description = ""
        subjects = [self.name, "\(name).>"]
        self.replicas = replicas
        retention = Retention()
        dedupKey = .id
        dedupWindow = 120_000_000_000
    }

    /// Creates a topic of an account, with the defaults of ``init(name:replicas:)``.
    public init(_ name: TopicName, replicas: Int) {
        self.init(name: name.name, replicas: replicas)
        account = name.account
    }

    /// The account and the name, which identify the topic in the cluster.
    public var qualifiedName: TopicName { TopicName(name, in: account) }

    /// The subject that readers see for a message that is stored without one.
    ///
    /// It ignores an invalid ``ownSubject``, which backups of commit c7260db3 can have.
    public var defaultSubject: ByteString {
        guard let ownSubject, Self.isValidName(ownSubject.utf8) else { return name }
        return ownSubject
    }

    /// The number of replicas that the topic should have; never fewer than it has.
    public func wantedReplicas(default count: Int) -> Int {
        switch replicaGoal {
        case .current: replicas
        case .clusterDefault: max(replicas, count)
        case .count(let requested): max(replicas, requested)
        }
    }

    /// The rule of ``isValidName(_:)``, for error messages.
    public static let nameRule = "use 1 to 255 bytes without spaces, dots, slashes, `*` or `>`"

    /// Whether `name` has 1 to 255 bytes of UTF-8, without spaces, controls or any of `. * > / \`.
    public static func isValidName(_ name: some Collection<UInt8>) -> Bool {
        !name.isEmpty && name.count <= 255
            && name.allSatisfy { $0 > 0x20 && $0 != 0x7f && !#".*>/\"#.utf8.contains($0) }
            && ByteString(bytes: name).isValidUTF8
    }

    /// Returns the start of a topic's name, with `_` for each byte that is not safe in a path.
    public static func pathComponent(for name: some UTF8Text) -> String {
        let bytes = name.utf8.prefix(200).map { isPlainName([$0]) ? $0 : UInt8(ascii: "_") }
        return String(decoding: bytes, as: UTF8.self)
    }

    /// Whether `name` has 1 to 255 of `A-Z a-z 0-9 _ -`.
    public static func isPlainName(_ name: some Collection<UInt8>) -> Bool {
        !name.isEmpty && name.count <= 255
            && name.allSatisfy { byte in
                switch byte {
                case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
                    UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "_"), UInt8(ascii: "-"):
                    true
                default: false
                }
            }
    }
}
