public import WiberBase

/// A user from the configuration file, from the cluster's metadata, or from a JWT.
public struct User: Equatable, Sendable {
    /// How a client proves that it is this user.
    public enum Proof: Equatable, Sendable {
        /// The user's name and a password, given here as plain text or in a ``HashFormat``.
        case password(Secret)
        /// A token, given here as plain text or in a ``HashFormat``.
        case token(Secret)
        /// A signature of the connection's nonce, made with the seed of this public NKey.
        case nkey(String)
        /// A verified client certificate that has this name.
        case certificate(CertificateName)
        /// A signature of each request to the SQS API, made with the secret of this key.
        case accessKey(AccessKey)
        /// No client can log in as this user. It can still be the `no_auth_user`.
        case none
    }

    /// The way in which a user can get the power to connect as a leaf node.
    public enum LeafAccess: Sendable {
        /// The user needs the rule of ``ServerPower/leaf``.
        case byRule
        /// `leafnodes.users` lists the user.
        case listed
        /// The user is from a file or a JWT of NATS, and has the leaf node rules of nats-server.
        case natsServer
    }

    /// The unique name that appears in logs and monitoring.
    public var name: ByteString
    /// The account whose subjects and topics the user has.
    public var account: AccountName
    /// How a client logs in.
    public var proof: Proof
    /// The access key that the configuration file gives the user in addition to ``proof``.
    public var accessKey: AccessKey?
    /// The access to the HTTP API and the console; `nil` for none.
    public var role: Role?
    /// The subjects that the user may use on every port, with its name but no client ID filled in.
    public var permissions: Permissions
    /// The JWT from which the user was made; `nil` for a configured or stored user.
    public var token: UserToken?
    /// The ``StoredUser/firstRevision`` of a stored user; `nil` for all others.
    public var storedSince: UInt64?
    /// Whether a certificate's subject may have the parts of ``proof`` in another order.
    ///
    /// Only the users in a file of nats-server have this rule.
    public var acceptsReorderedSubject = false
    /// Whether the user may connect as a leaf node without a rule for that.
    public var leafAccess = LeafAccess.byRule

    /// Creates a user.
    ///
    /// Without `permissions`, a reader gets ``Permissions/readOnly``, and others are unrestricted.
    public init(
        name: some UTF8Text,
        proof: Proof,
        role: Role? = nil,
        permissions: Permissions? = nil,
        account: AccountName = .global
    ) {
        self.account = account
        self.name = ByteString(name)
        self.proof = proof
        self.role = role
        let rules: Permissions = permissions ?? (role == .reader ? .readOnly : Permissions())
        self.permissions = rules.filled(user: Array(name.utf8), clientID: nil)
    }
}

/// A level of access to the HTTP API and the console, which includes the lower levels.
public enum Role: Comparable, CaseIterable, Sendable {
    /// Reads status, metrics and messages.
    case reader
    /// Also publishes, and manages topics and consumers.
    case `operator`
    /// Also manages nodes and the cluster.
    case admin

    /// The name in the configuration file.
    public var name: String {
        switch self {
        case .reader: "reader"
        case .operator: "operator"
        case .admin: "admin"
        }
    }
}
