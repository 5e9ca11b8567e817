import WiberAuth
import WiberBase

/// The `authorization` block, `no_auth_user`, the system account, and the flags for credentials.
struct AuthorizationOptions: Equatable, Sendable {
    /// A user as the file gives it.
    private struct Entry: Equatable {
        var name: String?
        var password: Secret?
        var nkey: String?
        var permissions: Permissions?
        var ports = ClientPort.allCases

        mutating func set(_ key: String, to value: SettingValue) throws(OptionError) -> Bool {
            switch key {
            case "user": name = try value.nonEmptyString()
            case "password": password = Secret(try value.string())
            case "nkey": nkey = try value.nonEmptyString()
            case "permissions": permissions = try value.permissions()
            case "allowed_connection_types": ports = try value.clientPorts()
            case _: return false
            }
            return true
        }
    }

    /// Whether the file has the block, even an empty one.
    var hasBlock = false
    var anonymousUser: String?
    /// The value of `system_account`.
    var systemAccount: String?
    private var accounts: [String] = []
    private var accountUsers: [Entry] = []
    private var single = Entry()
    private var token: Secret?
    private var entries: [Entry]?
    private var defaultPermissions: Permissions?
    private var timeout = AccessPolicy().timeout

    /// Applies one key, and returns `false` if Wiber does not support it.
    mutating func set(_ key: String, to value: SettingValue) throws(OptionError) -> Bool {
        switch key {
        case "user", "password": return try single.set(key, to: value)
        case "token": token = Secret(try value.nonEmptyString())
        case "timeout": timeout = try value.duration(or: timeout)
        case "default_permissions": defaultPermissions = try value.permissions()
        case "users": entries = try Self.entries(in: value)
        case _: return false
        }
        return true
    }

    /// Reads `accounts`, which is a block of accounts or a list of their names.
    mutating func setAccounts(_ value: SettingValue) throws(OptionError) {
        guard case .map(let settings) = value else {
            for item in value.items { accounts.append(try item.nonEmptyString()) }
            return
        }
        for account in settings {
            accounts.append(account.key)
            try account.value.read { key, value in
                if key == "users" { accountUsers += try Self.entries(in: value) }
                return key == "users"
            }
        }
    }

    /// The differences from nats-server that the log must mention.
    var warnings: [String] {
        guard !accountUsers.isEmpty else { return [] }
        return [
            "The users of the system account can log in, but cannot publish or subscribe. Wiber has"
                + " no `$SYS` services."
        ]
    }

    /// Whether the file has a list of users.
    var hasUsers: Bool { entries != nil || !accountUsers.isEmpty }

    /// Checks the users, and returns those that may connect to `port`.
    ///
    /// With `mapsCertificates`, their names are names in certificates.
    func policy(
        mapsCertificates: Bool,
        on port: ClientPort = .standard
    ) throws(OptionError) -> AccessPolicy {
        var users = try systemUsers(mapsCertificates: mapsCertificates)
        let isOpen =
            !hasBlock && !mapsCertificates && single == Entry() && token == nil && entries == nil
            && anonymousUser == nil
        if isOpen, users.isEmpty { return AccessPolicy() }
        // As on nats-server, a system account alone does not close the server to other clients.
        let everyone = User(name: "$G", proof: .none)
        users = (isOpen ? [everyone] : try ownUsers(mapsCertificates: mapsCertificates)) + users
        var claims = UserClaims()
        for (number, user) in zip(1..., users) {
            if let problem = claims.add(user) { throw OptionError("User \(number): \(problem).") }
        }
        guard
            anonymousUser == nil
                || entries != nil && users.contains(where: { $0.name.text == anonymousUser })
        else {
            throw OptionError("`no_auth_user` must name one of the `users`.")
        }
        let barred = Set(
            ((entries ?? []) + accountUsers).filter { !$0.ports.contains(port) }.map {
                $0.name ?? $0.nkey
            }
        )
        var policy = AccessPolicy(
            users: users.filter { !barred.contains($0.name.text) },
            anonymousUser: isOpen ? everyone.name.text : anonymousUser
        )
        policy.timeout = timeout
        policy.protectsData = !isOpen
        return policy
    }

    /// The users of the system account, which may use no subject and have no role.
    private func systemUsers(mapsCertificates: Bool) throws(OptionError) -> [User] {
        let system = systemAccount ?? "$SYS"
        if let other = accounts.first(where: { $0 != system }) {
            throw OptionError(
                "Wiber does not support the account '\(ConfigurationReader.shown(other))', because"
                    + " it cannot isolate accounts. Only the system account may be in `accounts`."
                    + " List the other users under `authorization`."
            )
        }
        guard system == "$SYS" || !accounts.isEmpty else {
            throw OptionError("`system_account` must name one of the `accounts`.")
        }
        let none = Permissions(publish: SubjectRules(allow: []), subscribe: SubjectRules(allow: []))
        return try accountUsers.map { entry throws(OptionError) in
            let proof = try Self.proof(of: entry, mapsCertificates: mapsCertificates)
            return user(entry.name ?? entry.nkey ?? "", proof, none)
        }
    }

    /// The users of the `authorization` block and of the flags.
    private func ownUsers(mapsCertificates: Bool) throws(OptionError) -> [User] {
        guard !mapsCertificates || entries != nil else {
            throw OptionError("`verify_and_map` needs `users` in the `authorization` block.")
        }
        // Beside `users`, a password without a user is usually a variable named PASS.
        let hasSingle = entries == nil ? single != Entry() : single.name != nil
        guard [hasSingle, token != nil, entries != nil].count(where: { $0 }) == 1 else {
            throw OptionError(
                "Authorization needs exactly one of `user` (--user), `token` (--auth) and `users`."
            )
        }
        var users = token.map { [user("token", .token($0), nil)] } ?? []
        for entry in entries ?? (token == nil ? [single] : []) {
            let proof = try Self.proof(of: entry, mapsCertificates: mapsCertificates)
            users.append(user(entry.name ?? entry.nkey ?? "", proof, entry.permissions))
        }
        return users
    }

    private static func entries(in list: SettingValue) throws(OptionError) -> [Entry] {
        try list.items.map { item throws(OptionError) in
            var entry = Entry()
            try item.read { try entry.set($0, to: $1) }
            return entry
        }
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
