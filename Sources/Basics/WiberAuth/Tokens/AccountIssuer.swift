public import WiberBase

/// The parts of an account's JWT that decide which users the account has.
public struct AccountIssuer: Equatable, Sendable {
    /// The account's readable name.
    public var name = ""
    /// The account's tags, for templates.
    public var tags: [String] = []
    /// The signing keys without a scope.
    public var signingKeys: Set<ByteString> = []
    /// The templates of the signing keys that have a scope.
    public var scopes: [ByteString: UserRights] = [:]
    /// The revoked users.
    public var revocations = Revocations()
    /// The permissions of the users that have none.
    public var defaultPermissions = Permissions()
    /// Whether a JWT may be enough to log in, without a signature.
    public var allowsBearer = true
    /// The service to which the account's logins are passed; `nil` for none.
    public var callout: CalloutSettings?

    /// Creates an account without signing keys or revocations.
    public init() {}
}

/// The JWTs that an account has withdrawn, by their subject and their time of issue.
public struct Revocations: Equatable, Sendable {
    private let times: [ByteString: Int64]

    /// `times` maps a public key, or `*` for all, to seconds since 1970.
    public init(_ times: [ByteString: Int64] = [:]) { self.times = times }

    /// Whether a JWT for `key` was issued at or before the time of a revocation.
    public func covers(_ key: String, issuedAt: Int64) -> Bool {
        [times[ByteString(key)], times["*"]].contains { $0.map { issuedAt <= $0 } ?? false }
    }
}
