public import WiberBase

/// The settings of operator mode as the configuration states them, before any JWT is verified.
public struct OperatorSettings: Equatable, Sendable {
    /// The settings of the resolver that accepts pushed JWTs.
    public struct FullResolver: Equatable, Sendable {
        /// The directory of `*.jwt` files, which a node without JetStream also writes to.
        public var directory: String?
        /// Whether `$SYS.REQ.CLAIMS.DELETE` may delete accounts.
        public var allowsDelete = false
        /// The most accounts; `nil` for no limit.
        public var limit: Int?

        /// Creates the defaults.
        public init() {}
    }

    /// The longest JWT in a file, in bytes, as in nats-server.
    public static let tokenBytesMax = 1 << 20

    /// The JWTs of the trusted operators, or the paths of files that have them.
    public var operators: [String] = []
    /// The public keys that may sign accounts, for a configuration without an operator's JWT.
    public var trustedKeys: [String] = []
    /// The system account; `nil` for the one that the operator's JWT names.
    public var systemAccount: AccountName?
    /// `nil` for the memory resolver, which has only the ``preloaded`` accounts.
    public var fullResolver: FullResolver?
    /// The JWTs of accounts, by their public keys.
    public var preloaded: [ByteString: String] = [:]
    /// The only accounts besides the system account whose users may log in; empty for all.
    public var pinnedAccounts: Set<AccountName> = []
    /// The bearer JWT for clients that present none.
    public var defaultSentinel: Secret?

    /// Creates settings that trust no operator.
    public init() {}
}
