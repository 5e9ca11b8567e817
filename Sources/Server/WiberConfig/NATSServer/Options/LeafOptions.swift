import WiberAuth
import WiberBase
import WiberShardContext

/// The `leafnodes` block.
struct LeafOptions: Equatable, Sendable {
    private var settings = LeafSettings()
    /// The port for leaves, ``NATSServerOptions/anyPort``, or 0 for none.
    private var port = 0
    private var advertised: String?
    private var tls = TLSOptions()
    /// The one user or NKey of `authorization`.
    private var single = UserOptions()
    private var users: [UserOptions] = []
    private var loginTimeout: Instant.Span?

    /// Whether a leaf's certificate selects one of the server's users.
    var mapsUsers: Bool { port != 0 && tls.mapsUsers && !hasOwnUsers }

    /// The address of the port; `nil` for none.
    var address: HostPort? {
        port == 0 ? nil : HostPort(host: settings.host ?? "0.0.0.0", port: port)
    }

    private var hasSingle: Bool { single.name != nil || single.nkey != nil }
    private var hasOwnUsers: Bool { hasSingle || !users.isEmpty }

    /// Applies one key that ``OptionBlock/leaves`` honors, by its usual name.
    mutating func set(_ key: String, to value: SettingValue) throws(OptionError) -> Bool {
        switch key {
        case "listen": (settings.host, port) = try value.address()
        case "port": port = try value.port()
        case "host": settings.host = try value.host()
        case "advertise":
            advertised = try value.optionalString()
            guard advertised.map({ HostPort($0, defaultPort: 1) != nil }) != false else {
                throw OptionError("expected HOST or HOST:PORT, without a scheme")
            }
        case "tls":
            tls.isEnabled = true
            try value.read { try tls.set($0, to: $1) }
        case "authorization": try value.read { try setAuthorization($0, to: $1) }
        case _: return try settings.set(key, to: value)
        }
        return true
    }

    private mutating func setAuthorization(
        _ key: String,
        to value: SettingValue
    ) throws(OptionError) -> Bool {
        switch key {
        case "account": settings.account = value.isEmpty ? nil : try value.localAccount()
        case "timeout": loginTimeout = try value.optionalDuration()
        case "users": users = try UserOptions.list(value)
        case _: return try single.set(key, to: value)
        }
        return true
    }

    /// Checks the block, and adds the port, its users and the remotes to a configuration.
    func apply(
        to cluster: inout ClusterConfiguration,
        _ authorization: AuthorizationOptions,
        mapsCertificates: Bool
    ) throws(OptionError) {
        guard port != 0 || !settings.remotes.isEmpty else { return }
        try checkAccounts(in: cluster.access)
        cluster.edge.leaves = settings
        cluster.startupSettings["leafnodes"] =
            cluster.edge.leavesHash ^ "\(port) \(advertised ?? "") \(tls)".hashValue
        guard let address else { return }
        cluster.edge.leaves.host = address.host
        let secured = try tls.further(in: &cluster.tls)
        (cluster.tls.leaf, cluster.tls.leafHandshake) = (secured, try tls.settings().handshake)
        let usualPort = port > 0 ? port : LeafSettings.defaultPort
        for node in cluster.nodes {
            cluster.edge.ports[node.name, default: .init()].leaf = port
            cluster.edge.ports[node.name]?.leafAdvertised = advertised.flatMap {
                HostPort($0, defaultPort: usualPort)
            }
        }
        if authorization.anonymousUser != nil, !hasOwnUsers {
            cluster.warnings.append(
                "`no_auth_user` does not apply to leaf nodes. Give each leaf node credentials."
            )
        }
        for port in [ClientPort.leaf, .leafWebSocket] {
            var policy = try authorization.policy(mapsCertificates: mapsCertificates, on: port)
            if hasOwnUsers {
                policy = try ownPolicy(replacing: policy)
            } else if authorization.anonymousUser != nil {
                policy = policy.admittingOnly(nil)
            }
            policy.timeout = loginTimeout ?? policy.timeout
            cluster.access.setPolicy(policy, on: port)
        }
    }

    private func checkAccounts(in access: AccessPolicy) throws(OptionError) {
        let named =
            settings.remotes.map(\.account) + users.map(\.account)
            + [settings.account].compactMap { $0 }
        guard access.tokens.operatorMode != nil else {
            guard let unknown = named.first(where: { access.accounts[$0] == nil }) else { return }
            throw OptionError(
                "`leafnodes` names the account \(unknown), which does not exist. Add it to"
                    + " `accounts`, or correct the name."
            )
        }
        guard !hasOwnUsers else {
            throw OptionError(
                "With `operator`, leaf nodes log in with JWTs. Remove the users of `leafnodes`."
            )
        }
        guard named.allSatisfy({ AccountName(publicKey: $0.description) != nil }) else {
            throw OptionError(
                "With `operator`, each remote needs the public key of its local `account`."
            )
        }
    }

    /// The users of the block, about whom no auth callout decides.
    private func ownPolicy(replacing general: AccessPolicy) throws(OptionError) -> AccessPolicy {
        guard !hasSingle || users.isEmpty else {
            throw OptionError(
                "`leafnodes.authorization` needs only one of `user`, `nkey` and `users`."
            )
        }
        var single = single
        single.account = settings.account ?? .global
        var claims = UserClaims()
        let own = try (hasSingle ? [single] : users).map { entry throws(OptionError) in
            var user = User(
                name: entry.name ?? entry.nkey ?? "",
                proof: try entry.proof(mapsCertificates: tls.mapsUsers && !hasSingle),
                account: entry.account
            )
            if case .certificate = user.proof { user.acceptsReorderedSubject = true }
            user.leafAccess = .natsServer
            if let problem = claims.add(user) {
                throw OptionError("`leafnodes.authorization`: \(problem).")
            }
            return user
        }
        var policy = general.admittingOnly(own)
        policy.tokens = TokenAuthority()
        return policy
    }
}
