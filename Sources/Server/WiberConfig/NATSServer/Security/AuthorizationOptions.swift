import WiberAuth
import WiberBase

/// The `authorization` block, `no_auth_user`, and the flags for credentials.
struct AuthorizationOptions: Equatable, Sendable {
    /// A user as the file gives it.
    private struct Entry: Equatable {
        var name: String?
        var password: Secret?
        var nkey: String?
        var permissions: Permissions?

        mutating func set(_ key: String, to value: SettingValue) throws(OptionError) -> Bool {
            switch key {
            case "user", "username": name = try value.nonEmptyString()
            case "pass", "password": password = Secret(try value.string())
            case "nkey": nkey = try value.nonEmptyString()
            case "permissions", "permission", "authorization": permissions = try value.permissions()
            case _: return false
            }
            return true
        }
    }

    /// Whether the file has the block, even an empty one.
    var hasBlock = false
    var anonymousUser: String?
    private var single = Entry()
    private var token: Secret?
    private var entries: [Entry]?
    private var defaultPermissions: Permissions?
    private var timeout = AccessPolicy().timeout

    /// Applies one key, and returns `false` if Wiber does not support it.
    mutating func set(_ key: String, to value: SettingValue) throws(OptionError) -> Bool {
        switch key {
        case "user", "username", "pass", "password": return try single.set(key, to: value)
        case "token": token = Secret(try value.nonEmptyString())
        case "timeout": timeout = try value.duration()
        case "default_permissions", "default_permission", "permissions":
            defaultPermissions = try value.permissions()
        case "users":
            entries = []
            for item in value.items {
                var entry = Entry()
                try item.read { try entry.set($0, to: $1) }
                entries?.append(entry)
            }
        case _: return false
        }
        return true
    }

    /// Checks the users; with `mapsCertificates`, their names are names in certificates.
    func policy(mapsCertificates: Bool) throws(OptionError) -> AccessPolicy {
        guard self != Self() || mapsCertificates else { return AccessPolicy() }
        guard !mapsCertificates || entries != nil else {
            throw OptionError("`verify_and_map` needs `users` in the `authorization` block.")
        }
        guard [single != Entry(), token != nil, entries != nil].count(where: { $0 }) == 1 else {
            throw OptionError(
                "Authorization needs exactly one of `user` (--user), `token` (--auth) and `users`."
            )
        }
        var users = token.map { [user("token", .token($0), nil)] } ?? []
        for entry in entries ?? (token == nil ? [single] : []) {
            let proof = try Self.proof(of: entry, mapsCertificates: mapsCertificates)
            users.append(user(entry.name ?? entry.nkey ?? "", proof, entry.permissions))
        }
        var claims = UserClaims()
        for (number, user) in zip(1..., users) {
            if let problem = claims.add(user) { throw OptionError("User \(number): \(problem).") }
        }
        var policy = AccessPolicy(users: users, anonymousUser: anonymousUser)
        guard anonymousUser == nil || entries != nil && policy.anonymousUser != nil else {
            throw OptionError("`no_auth_user` must name one of the `users`.")
        }
        policy.timeout = timeout
        return policy
    }

    /// The file has no roles, so the HTTP port admits the users that may do everything anyway.
    ///
    /// nats-server accepts a user without a password, which gets no role.
    private func user(_ name: String, _ proof: User.Proof, _ own: Permissions?) -> User {
        let permissions = own ?? defaultPermissions
        let role: Role? = permissions == nil && proof != .password(Secret("")) ? .admin : nil
        return User(name: name, proof: proof, role: role, permissions: permissions)
    }

    private static func proof(
        of entry: Entry,
        mapsCertificates: Bool
    ) throws(OptionError) -> User.Proof {
        if let nkey = entry.nkey, entry.name == nil, entry.password == nil { return .nkey(nkey) }
        guard let name = entry.name, entry.nkey == nil else {
            throw OptionError("Each user needs either `user` (--user) and its password, or `nkey`.")
        }
        guard mapsCertificates else { return .password(entry.password ?? Secret("")) }
        guard entry.password?.revealed.isEmpty != false, let mapped = CertificateName(name) else {
            throw OptionError(
                "With `verify_and_map`, each `user` is a name in a certificate, such as"
                    + " \"CN=alice,O=Acme\", and has no `password`."
            )
        }
        return .certificate(mapped)
    }
}
