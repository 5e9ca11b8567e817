public import WiberBase

/// The payload of `STREAM.EXPORT`, whose response is blocks of a backup
/// (docs/design/standby.md#following-a-primary).
///
/// It asks for a part of the messages, a page of the outline, or a block of a whole backup.
public struct ExportRequest: Equatable, Sendable {
    /// The first sequence of a part.
    public var from: UInt64 = 0
    /// Whether the leader holds the request for up to 5 seconds, until it has such a message.
    public var waits = false
    /// The size in bytes after which a part takes no further log entry; 0 for the maximum.
    public var size: UInt64 = 0
    /// Whether the part has nothing of deleted messages.
    public var omitsDeleted = false
    /// Whether the request is for the outline.
    public var isOutline = false
    /// The version for which the first page has nothing else.
    public var known: UInt64 = 0
    /// The first sequence whose deletion a later page lists; 0 for none.
    public var removedFrom: UInt64 = 0
    /// The first name of a consumer in a later page; empty for none.
    public var consumersFrom: ByteString = ""
    /// The version of the account's role since which the topic takes no writes; 0 for any state.
    ///
    /// The leader then answers only with an outline that is final.
    public var frozenSince: UInt64 = 0
    /// A random number that names a whole backup.
    public var backup: UInt64 = 0
    /// The number of its next block, from 0; a negative one ends the backup.
    public var block: Int64 = 0

    /// Creates a request for nothing.
    public init() {}

    /// Whether the request is for a later page of an outline.
    public var isContinuation: Bool { removedFrom > 0 || !consumersFrom.isEmpty }

    /// The request's fields.
    public static let table = FieldTable(
        Self(),
        [
            Field("from", \.from, .unsigned), Field("wait", \.waits, .flag),
            Field("no_deleted", \.omitsDeleted, .flag), Field("size", \.size, .unsigned),
            Field("outline", \.isOutline, .flag), Field("known", \.known, .unsigned),
            Field("removed_from", \.removedFrom, .unsigned),
            Field("consumers_from", \.consumersFrom, .text),
            Field("frozen_since", \.frozenSince, .unsigned),
            Field("backup", \.backup, .unsigned), Field("block", \.block, .signed),
        ]
    )
}

/// A page of `STREAM.NAMES` that includes the hidden topics.
public struct StreamNames: Equatable, Sendable {
    /// The version of the requests and responses between a standby and its primary.
    ///
    /// A primary ignores the fields of a request that it does not know. So a standby follows only a
    /// primary with its own version, because another one could leave out state without saying so.
    /// Raise it only for a change that a standby cannot detect in any other way.
    public static let currentProtocol: UInt64 = 1

    /// The names, sorted.
    public var names: [ByteString] = []
    /// The number of names from this page on.
    public var total: UInt64 = 0
    /// The server's ``currentProtocol``; 0 if it cannot be a primary.
    public var protocolVersion: UInt64 = 0
    /// The account's role; `nil` from nats-server.
    public var role: AccountRole?
    /// Whether the user may close the account.
    public var mayClose = false
    /// The version of each name's outline, or 0 if it is unknown.
    public var versions: [UInt64] = []
    /// The number with which the next request can ask for the changes; 0 if it cannot.
    public var cursor: UInt64 = 0
    /// Whether the account has the same topics as at the request's cursor, and the unchanged ones are left out.
    public var isChanges = false
    /// The stored users; `nil` if there is nothing to say about them.
    public var users: UserSummary?

    /// The response's fields.
    public static let table = FieldTable(
        Self(),
        [
            Field("streams", \.names, .list(.text)), Field("total", \.total, .unsigned),
            Field("wiber_protocol", \.protocolVersion, .unsigned),
            Field("wiber_role", \.role, .optional(.object(AccountRole.table))),
            Field("wiber_may_close", \.mayClose, .flag),
            Field("wiber_users", \.users, .optional(.object(UserSummary.table))),
            Field("wiber_versions", \.versions, .list(.unsigned)),
            Field("wiber_cursor", \.cursor, .unsigned), Field("wiber_changes", \.isChanges, .flag),
        ]
    )
}

/// The payload of `STREAM.PROMOTE`.
public struct PromoteRequest: Equatable, Sendable {
    /// The streams that are promoted together with the one in the subject.
    public var others: [ByteString] = []

    /// Creates a request for one stream.
    public init() {}

    /// The request's fields.
    public static let table = FieldTable(Self(), [Field("with", \.others, .list(.text))])
}

/// The field `wiber_origin`, which makes a created or updated stream a standby for `wiber migrate`.
///
/// The other fields of the request are the settings after the promotion. `STREAM.INFO` has the same
/// field for a topic that is a standby, or has been one.
public struct StandbyOrigin: Equatable, Sendable {
    /// The remote that has the origin; empty once the topic is promoted.
    public var remote: ByteString = ""
    /// The origin's time of creation, in nanoseconds since 1970.
    public var created: UInt64 = 0
    /// The sequence before which all messages have been compared.
    public var verifiedBefore: UInt64 = 0
    /// Whether the origin has messages on subjects that its settings do not imply.
    public var hasOtherSubjects = false
    /// The size of the messages here, if that exceeds `max_bytes`.
    public var neededBytes: UInt64 = 0
    /// Whether `wiber standby` looks after the topic.
    public var isSupervised = false

    /// Creates the field without values.
    public init() {}

    /// Describes a topic, or returns `nil` unless it came from somewhere else.
    public init?(_ topic: TopicConfiguration) {
        guard let identity = topic.restoredFrom, topic.isStandby || identity.low == 0 else {
            return nil
        }
        remote = topic.standbyRemote ?? ""
        created = identity.high
        if case .migrating(_, _, let verified) = topic.phase { verifiedBefore = verified.rawValue }
        isSupervised = topic.isSupervised
    }

    /// The `restoredFrom` of the standby, whose lower half is zero only after a migration.
    public var identity: UniqueID { UniqueID(high: created, low: 0) }

    /// The fields.
    public static let table = FieldTable(
        Self(),
        [
            Field("remote", \.remote, .text), Field("created", \.created, .unsigned),
            Field("verified_before", \.verifiedBefore, .unsigned),
            Field("other_subjects", \.hasOtherSubjects, .flag),
            Field("needed_bytes", \.neededBytes, .unsigned),
            Field("supervised", \.isSupervised, .flag),
        ]
    )

    /// Finds the field in a request or a response.
    public static let field = FieldTable(
        Self?.none,
        [Field("wiber_origin", \.self, .optional(.object(table)))]
    )

    /// Returns the standby for a stream with these settings.
    public func standby(
        for settings: StreamConfiguration,
        in account: AccountName,
        defaultReplicas: Int
    ) throws(APIError) -> TopicConfiguration {
        guard TopicConfiguration.isPlainName(remote.utf8), created > 0 else { throw .badRequest }
        var open = settings
        open.isSealed = false
        var topic = try settings.updated(try open.newTopic(defaultReplicas: defaultReplicas))
        if hasOtherSubjects { topic.stream.inheritedSubjects = [">"] }
        if let limit = topic.retention.maxBytes ?? topic.quota.bytes, neededBytes > limit {
            (topic.stream.statedMaxBytes, topic.stream.raisedMaxBytes) = (limit, neededBytes)
            topic.retention.maxBytes = topic.retention.maxBytes.map { _ in neededBytes }
            topic.quota.bytes = topic.quota.bytes.map { _ in neededBytes }
        }
        return TopicConfiguration(
            migrating: topic,
            on: remote,
            verifiedBefore: Sequence(verifiedBefore),
            identity: identity,
            in: account
        )
    }
}
