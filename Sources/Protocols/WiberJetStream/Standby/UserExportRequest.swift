public import WiberBase

/// The payload of `STANDBY.USERS`, whose response is a page of stored users
/// (docs/design/backups.md#copied-users).
public struct UserExportRequest: Equatable, Sendable {
    /// A random number that the response repeats, because other clients can guess its subject.
    public var nonce: UInt64 = 0
    /// The version whose users the standby has; 0 asks for all users.
    public var since: UInt64 = 0
    /// The oldest version from which the node may answer.
    public var versionMin: UInt64 = 0
    /// The name after which the page starts.
    public var after: ByteString = ""

    /// Creates a request for the first page of all users.
    public init() {}

    /// The request's fields.
    public static let table = FieldTable(
        Self(),
        [
            Field("nonce", \.nonce, .unsigned), Field("since", \.since, .unsigned),
            Field("min_version", \.versionMin, .unsigned), Field("after", \.after, .text),
        ]
    )
}

/// The state of an account's stored users, which a standby gets with each list of topics.
public struct UserSummary: Equatable, Sendable {
    /// The number of users.
    public var count: UInt64 = 0
    /// Whether the client may use `STANDBY.USERS`.
    public var isReadable = false
    /// A version after which no user has changed; 0 unless the users are readable.
    public var version: UInt64 = 0
    /// Whether the primary has taken over users, and has since been told to keep its own.
    public var areSeparated = false

    /// Creates the summary of a primary without stored users.
    public init() {}

    /// The fields.
    public static let table = FieldTable(
        Self(),
        [
            Field("count", \.count, .unsigned), Field("readable", \.isReadable, .flag),
            Field("version", \.version, .unsigned), Field("separated", \.areSeparated, .flag),
        ]
    )
}
