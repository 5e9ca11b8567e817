public import WiberBase

/// The users and accounts of a node, which a reload replaces as a whole.
public struct AccessPolicy: Equatable, Sendable {
    /// The bytes that a connection may send before it has authenticated.
    public static let unauthenticatedBytesMax = 4 << 10

    /// Whether clients must authenticate, which stays true if the last user is removed.
    public let isEnabled: Bool
    /// Whether the HTTP port requires a login, and a reload must keep authentication on.
    ///
    /// It equals ``isEnabled``, unless users exist only to confine some clients of an open server.
    public var protectsData: Bool
    /// The accounts, which are the same on all ports.
    public var accounts = AccountTable() {
        didSet { for index in ports.indices { ports[index].policy.accounts = accounts } }
    }
    /// The rules for users who have a JWT, which are the same on all ports.
    public var tokens = TokenAuthority() {
        didSet { for index in ports.indices { ports[index].policy.tokens = tokens } }
    }
    /// The users, in the order of the file.
    public let users: [User]
    /// The user of the client connections that present no credentials (`no_auth_user`).
    public let anonymousUser: User?
    /// The time that a connection has to send its credentials (`auth_timeout`).
    public var timeout = Instant.Span.seconds(2)
    /// Whether a user has an NKey, so that INFO must carry a nonce.
    public let needsNonce: Bool
    private let indexOfName: [ByteString: Int]
    /// The ports that have a policy of their own.
    private var ports: [PortPolicy] = []

    private struct PortPolicy: Equatable, Sendable {
        let port: ClientPort
        var policy: AccessPolicy
    }

    /// Creates a policy, which requires authentication unless `users` is `nil`.
    public init(users: [User]? = nil, anonymousUser: String? = nil) {
        isEnabled = users != nil
        protectsData = isEnabled
        self.users = users ?? []
        self.anonymousUser = anonymousUser.flatMap { name in users?.first { $0.name == name } }
        needsNonce = self.users.contains { if case .nkey = $0.proof { true } else { false } }
        indexOfName = Dictionary(zip(self.users.map(\.name), 0...)) { first, _ in first }
    }

    /// The policy for the clients of a port.
    public func on(_ port: ClientPort) -> AccessPolicy {
        ports.first { $0.port == port }?.policy ?? self
    }

    /// Gives a port a policy of its own.
    public mutating func setPolicy(_ policy: AccessPolicy, on port: ClientPort) {
        ports.removeAll { $0.port == port }
        ports.append(PortPolicy(port: port, policy: policy.withoutPorts))
    }

    /// This policy without those of the other ports.
    public var withoutPorts: AccessPolicy {
        var policy = self
        policy.ports = []
        return policy
    }

    /// The same users and timeout with another `no_auth_user`; `nil` if no user has that name.
    public func replacingAnonymousUser(with name: String) -> AccessPolicy? {
        var policy = AccessPolicy(users: users, anonymousUser: name)
        (policy.timeout, policy.accounts, policy.tokens) = (timeout, accounts, tokens)
        return policy.anonymousUser == nil ? nil : policy
    }

    /// Whether a user's role covers the nodes and all accounts, and not only the user's own account.
    public func overseesCluster(_ user: User) -> Bool {
        !accounts.hasTenants || user.account == accounts.system
            || user.account.isGlobal && user.role == .admin
    }

    /// The user with this name.
    public subscript(name: ByteString) -> User? { indexOfName[name].map { users[$0] } }

    /// The current form of a user that logged in earlier; `nil` if it is gone or its proof changed.
    public func current(_ user: User) -> User? {
        if let token = user.token { return try? self.user(for: token) }
        return self[user.name].flatMap { $0.proof == user.proof ? $0 : nil }
    }
}
