public import WiberBase

/// The state of an account's standby, which `STREAM.INFO` of `$STANDBY` has as `wiber_standby`.
///
/// All times are those of the standby cluster.
public struct StandbyStatus: Equatable, Sendable {
    /// The state of the primary at the last request.
    public enum Primary: Sendable {
        /// No request has ended since this node took over.
        case unknown
        /// It is running.
        case answers
        /// It is running, but refuses the standby.
        case refuses
        /// It cannot be reached, or has no majority.
        case silent
        /// It is a standby itself, is closed, or has older data than this cluster.
        case unfit
        /// Another cluster answers at its address.
        case replaced
    }

    /// A topic that is not current.
    public struct Topic: Equatable, Sendable {
        /// The problem of a topic whose name is taken on the standby.
        public static let taken =
            "This cluster has another topic of that name. To rename it and follow the primary's,"
            + " run `wiber standby start` with --replace."

        /// The problem of `$STANDBY` if copying the primary's stored users would remove others.
        public static let ownUsers =
            "This cluster has stored users of its own in the account. To replace them with the"
            + " primary's, back them up, and run `wiber standby start` with --replace."

        /// The problem of a topic whose primary has lost messages.
        public static let ahead =
            "The primary has lost messages that this standby has. Back up both clusters. Then promote"
            + " the standby with --force, or delete the topic here to follow the primary again."
            + " Either step loses the data that only one cluster has."
        /// The start of the problem of a topic whose subjects are taken on the standby.
        public static let blocked = "It cannot be promoted, because its subjects overlap those of"

        /// The topic's name.
        public var name: ByteString
        /// The reason and the remedy; empty if the topic is catching up.
        public var problem: String

        /// Creates an entry from its fields.
        public init(_ name: ByteString, _ problem: String) {
            (self.name, self.problem) = (name, problem)
        }
    }

    /// The name of the primary's remote.
    public var remote: ByteString = ""
    /// The time of the status.
    public var now: Timestamp?
    /// The time before which the standby has all acknowledged data; `nil` until it is complete.
    public var completeUntil: Timestamp?
    /// The state of the primary.
    public var primary = Primary.unknown
    /// The identity of the remote's data at its last answer; 0 before the first.
    public var primaryIdentity: UInt64 = 0
    /// Whether this standby can close its primary for a switchover.
    public var mayClose = false
    /// The time of the primary's last answer to this node.
    public var lastContact: Timestamp?
    /// The last time at which this node has seen new messages or progress of consumers.
    public var lastWrite: Timestamp?
    /// The topic in which it has seen them.
    public var lastWritten: ByteString = ""
    /// The reason why no topic is followed now; empty if there is none.
    public var problem = ""
    /// The number of topics, including hidden ones.
    public var topicCount: UInt64 = 0
    /// The number of those that are not current.
    public var behindCount: UInt64 = 0
    /// The first 100 of these, beginning with those that have a problem.
    public var topics: [Topic] = []

    /// Creates an empty status.
    public init() {}

    /// The time for which a failover would lose data, in nanoseconds; `nil` if it may lose any.
    public var lag: UInt64? {
        guard let now, let completeUntil else { return nil }
        return now.rawValue - min(now, completeUntil).rawValue
    }

    /// The fields.
    public static let table = FieldTable(
        Self(),
        [
            Field("remote", \.remote, .text), Field("now", \.now, .optional(.time)),
            Field("complete_until", \.completeUntil, .optional(.time)),
            Field("primary", \.primary, .choice(primaryWords)),
            Field("primary_identity", \.primaryIdentity, .unsigned),
            Field("may_close", \.mayClose, .flag),
            Field("last_contact", \.lastContact, .optional(.time)),
            Field("last_write", \.lastWrite, .optional(.time)),
            Field("last_written", \.lastWritten, .text), Field("problem", \.problem, .text),
            Field("topic_count", \.topicCount, .unsigned),
            Field("behind_count", \.behindCount, .unsigned),
            Field("behind", \.topics, .list(.object(topicTable))),
        ]
    )

    /// Finds the status in a response.
    public static let field = FieldTable(
        Self?.none,
        [Field("wiber_standby", \.self, .optional(.object(table)))]
    )

    private static let primaryWords: KeyValuePairs<String, Primary> = [
        "unknown": .unknown, "answers": .answers, "refuses": .refuses, "silent": .silent,
        "replaced": .replaced, "unfit": .unfit,
    ]

    private static let topicTable = FieldTable(
        Topic("", ""),
        [Field("topic", \.name, .text), Field("problem", \.problem, .text)]
    )
}
