public import WiberBase

/// The claims of a user's JWT whose signature the host has verified
/// (docs/design/security.md#operator-mode).
public struct UserToken: Equatable, Sendable {
    /// The user's public key.
    public var key: String
    /// The key that signed the JWT: the account's own, or one of its signing keys.
    public var issuer: String
    /// The account that the JWT names.
    public var account: AccountName
    /// The user's name, which need not be unique; it may be empty.
    public var name = ""
    /// The tags, of the form `key:value` if a template is to use them.
    public var tags: [String] = []
    /// The time of issue, in seconds since 1970.
    public var issuedAt: Int64 = 0
    /// The time at which the connection must end, in seconds since 1970; `nil` for never.
    public var expiresAt: Int64?
    /// The rights that the JWT states, or after a login those that are in force.
    public var rights = UserRights()
    /// Whether the JWT states no rights at all, as a signing key with a scope requires.
    public var isBare = false
    /// Whether ``rights`` has been replaced by the template of a scope.
    var isScoped = false
    /// The conditions that the host checked at the login; `nil` before that.
    public var checkedConditions: UserRights.Conditions?
    /// The account of the auth callout that issued the JWT; `nil` if the client presented it.
    public var calloutAccount: AccountName?
    /// The claims of an identity provider's token; `nil` for a JWT of NATS.
    ///
    /// With them, ``key`` is the user's name, and ``issuer`` is the provider.
    public var claims: ProviderClaims?

    /// Creates a token without restrictions.
    public init(key: String, issuer: String, account: AccountName) {
        self.key = key
        self.issuer = issuer
        self.account = account
    }

    /// Whether the token has ended at a time in seconds since 1970.
    public func isExpired(at time: Int64) -> Bool { expiresAt.map { $0 <= time } ?? false }
}

/// The reason why a JWT whose signature is valid gives no access.
public enum TokenRefusal: String, Error, Sendable {
    /// The account is unknown, deleted, expired or not pinned.
    case account = "the account is unknown, expired or not pinned"
    /// The account does not list the key that signed the JWT.
    case issuer = "the account does not list the key that signed the JWT"
    /// The JWT states rights of its own, although its signing key has a scope.
    case scope = "the JWT has permissions or limits, although its signing key has a scope"
    /// A `deny` rule is invalid, or its template lacks a value.
    case rule = "a deny rule is invalid, or uses a tag that is missing"
    /// The account does not allow bearer tokens.
    case bearer = "the account does not allow bearer tokens"
    /// The account has revoked the JWT.
    case revoked = "the JWT is revoked"
    /// The JWT, or the period of the day in which it is valid, has ended.
    case expired = "the JWT has expired"
    /// The conditions of a login have changed since the client logged in.
    case conditions = "the signing key's conditions for a login have changed"
    /// The auth callout is gone, or may not place users in this account.
    case callout = "the auth callout may not issue this user"
    /// The identity provider is gone, or has issued the token for another service.
    case audience = "the token's audience is not one that is configured for its issuer"
    /// No rule of the identity provider matches, or another one than at the login.
    case claims = "no rule gives access to a token with these claims"
    /// The claim with the user's name is unusable.
    case name = "the token's name claim is missing, too long or not a single line of text"
    /// The user's name is an address that the provider has not verified.
    case email = "the token's email address or other name is not verified"
    /// A configured user, or a stored user of the same account, has the name.
    case nameTaken = "a configured or stored user has the token's name, so set name_prefix"
}
