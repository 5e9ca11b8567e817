public import WiberBase

/// The payload of `STANDBY.CHANGE`, with which an operator changes an account's role
/// (docs/design/standby.md#roles-and-epochs).
public struct RoleRequest: Equatable, Sendable {
    /// The change to start.
    public enum Action: Sendable {
        /// Closes the primary, waits for its last data, and promotes this account.
        case switchOver
        /// Opens the primary again, unless the promotion has begun.
        case undo
        /// Promotes this account at once.
        case promote
        /// Lets the primary with the given identity replace the topics here.
        case replace
        /// Stops looking for the other cluster.
        case stop
    }

    /// The change; `nil` is invalid.
    public var action: Action?
    /// Whether a promotion also opens a closed account, and skips topics without a leader.
    public var isForced = false
    /// Whether the operator knows that a promotion loses nothing.
    public var isLossless = false
    /// The `primary_identity` in the standby's status, for ``Action/replace``.
    public var identity: UInt64 = 0

    /// Creates a request without options.
    public init(_ action: Action?) { self.action = action }

    /// The request's fields.
    public static let table = FieldTable(
        Self(nil),
        [
            Field("action", \.action, .optional(.choice(words))), Field("force", \.isForced, .flag),
            Field("lossless", \.isLossless, .flag), Field("identity", \.identity, .unsigned),
        ]
    )

    private static let words: KeyValuePairs<String, Action> = [
        "switch_over": .switchOver, "undo": .undo, "promote": .promote, "replace": .replace,
        "stop": .stop,
    ]

    /// Returns the payload of `STREAM.CREATE.$STANDBY`, for a remote with a plain name.
    public static func supervisorSettings(following remote: ByteString) -> [UInt8] {
        let name = TopicConfiguration.supervisorName
        let source = #"{"name":"\#(name)","external":{"api":"$JS.\#(remote).API"}}"#
        let json: String =
            #"{"name":"\#(name)","description":"Keeps this account a standby of \#(remote).","#
            + #""metadata":{"wiber.replicas":"default"},"sources":[\#(source)]}"#
        return Array(json.utf8)
    }
}

/// The response of `STANDBY.INFO`, and with only the role that of `CHANGE` and `CLOSE`.
public struct RoleReport: Equatable, Sendable {
    /// A topic with messages that only this cluster had when it became a standby.
    public struct SavedTopic: Equatable, Sendable {
        /// The topic's present name.
        public var name: ByteString
        /// The name under which the messages were published.
        public var origin: ByteString
        /// The number of messages.
        public var count: UInt64

        /// Creates an entry from its fields.
        public init(_ name: ByteString, of origin: ByteString, count: UInt64) {
            self.name = name
            self.origin = origin
            self.count = count
        }
    }

    /// The account's role.
    public var role: AccountRole
    /// Whether `wiber standby start` is in effect.
    public var isStarted = false
    /// The number of topics, without the supervisor.
    public var topicCount: UInt64 = 0
    /// The number of standby topics and frozen topics.
    public var copyCount: UInt64 = 0
    /// The number of topics that have yet to be compared with the primary's, or to be counted.
    public var unsettledCount: UInt64 = 0
    /// The number of messages in all saved topics.
    public var savedCount: UInt64 = 0
    /// The first 100 saved topics.
    public var saved: [SavedTopic] = []

    /// Creates a report that has only a role.
    public init(_ role: AccountRole) { self.role = role }

    /// The response's fields.
    public static let table = FieldTable(
        Self(AccountRole(site: 0)),
        [
            Field("role", \.role, .object(AccountRole.table)),
            Field("started", \.isStarted, .flag), Field("copies", \.copyCount, .unsigned),
            Field("topics", \.topicCount, .unsigned),
            Field("unsettled", \.unsettledCount, .unsigned),
            Field("saved_messages", \.savedCount, .unsigned),
            Field("saved", \.saved, .list(.object(savedTable))),
        ]
    )

    private static let savedTable = FieldTable(
        SavedTopic("", of: "", count: 0),
        [
            Field("topic", \.name, .text), Field("of", \.origin, .text),
            Field("messages", \.count, .unsigned),
        ]
    )
}

extension AccountRole {
    /// The fields of a role, which is also the payload of `STANDBY.CLOSE`.
    public static let table = FieldTable(
        Self(site: 0),
        [
            Field("state", \.state, .choice(words), .always),
            Field("users", \.users, .choice(userWords)),
            Field("epoch", \.epoch, .unsigned, .always),
            Field("newest_epoch", \.newestEpoch, .unsigned),
            Field("version", \.version, .unsigned), Field("site", \.site, .unsigned),
            Field("identity", \.identity, .unsigned), Field("family", \.family, .unsigned),
            Field("followed", \.followed, .unsigned), Field("peer", \.peer, .unsigned),
            Field("ticket", \.ticket, .unsigned), Field("skipped", \.skippedCount, .unsigned),
            Field("remote", \.remote, .text), Field("note", \.note, .text),
            Field("users_owner", \.usersOwner, .text),
            Field("superseded", \.isSuperseded, .flag), Field("planned", \.isPlanned, .flag),
            Field("owes_notice", \.owesNotice, .flag), Field("has_standby", \.isFollowed, .flag),
        ]
    )

    private static let userWords: KeyValuePairs<String, Users> = [
        "own": .own, "missing": .missing, "partial": .partial, "complete": .complete,
    ]

    private static let words: KeyValuePairs<String, State> = [
        "primary": .primary, "closed": .closed, "standby": .standby, "switching": .switching,
        "cancelling": .cancelling, "promoting": .promoting,
    ]
}
