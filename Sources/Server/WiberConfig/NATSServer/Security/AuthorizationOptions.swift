import WiberAuth
import WiberBase

/// The `authorization` block, `no_auth_user`, the accounts, and the flags for credentials.
struct AuthorizationOptions: Equatable, Sendable {
    /// Whether the file has the block, even an empty one.
    var hasBlock = false
    var anonymousUser: String?
    var accounts = AccountOptions()
    var operatorMode = OperatorOptions()
    /// The ports for MQTT and for leaf nodes on which a certificate selects one of these users.
    ///
    /// Users without a password then need a certificate on every port. The others keep their
    /// passwords, and cannot use these ports.
    var mappedPorts: [ClientPort] = []
    /// The policy of the client port, once it is built; ports with the same users share it.
    var standardPolicy: AccessPolicy?
    private var callout: CalloutSettings?
    private var single = UserOptions()
    private var token: Secret?
    private var entries: [UserOptions]?
    /// The path of `users_file`.
    private var userFile: String?
    private var defaultPermissions: Permissions?
    private var timeout = AccessPolicy().timeout

    /// Applies one key, and returns `false` if Wiber does not support it.
    mutating func set(_ key: String, to value: SettingValue) throws(OptionError) -> Bool {
        switch key {
        case "user", "password": return try single.set(key, to: value)
        case "token": token = Secret(try value.nonEmptyString())
        case "timeout": timeout = try value.duration(or: timeout)
        case "default_permissions": defaultPermissions = try value.permissions()
        case "auth_callout": callout = try value.callout()
        case "users_file": userFile = try value.nonEmptyString()
        case "users": entries = try UserOptions.list(value)
        case _: return false
        }
        return true
    }

    /// Whether the file has a list of users.
    var hasUsers: Bool { entries != nil || accounts.hasUsers }

    /// Adds the users of every `users_file` to their lists.
    mutating func readUserFiles() throws(OptionError) {
        try accounts.readUserFiles()
        guard let userFile else { return }
        let members = try UserOptions.list(inFile: userFile)
        entries = (entries ?? []) + members
    }

    /// Checks the users, and returns those that may connect to `port`.
    ///
    /// With `mapsCertificates`, their names are names in certificates. That and ``mappedPorts``
    /// require ``hasUsers``.
    func policy(
        mapsCertificates: Bool,
        on port: ClientPort = .standard
    ) throws(OptionError) -> AccessPolicy {
        if let standardPolicy, hasStandardUsers(on: port) { return standardPolicy }
        guard let settings = try operatorMode.settings(system: accounts.system) else {
            var policy = try userPolicy(mapsCertificates: mapsCertificates, on: port)
            guard var callout else { return policy }
            callout.defaultPermissions = accounts.defaultPermissions
            // The service may log in on either port.
            var both = try userPolicy(mapsCertificates: mapsCertificates, on: .standard)
            both.setPolicy(
                try userPolicy(mapsCertificates: mapsCertificates, on: .webSocket),
                on: .webSocket
            )
            if let problem = both.problem(with: callout) { throw OptionError(problem) }
            policy.tokens.callout = callout
            return policy
        }
        guard !hasUsers, accounts.isEmpty, single == UserOptions(), token == nil,
            anonymousUser == nil, callout == nil
        else {
            throw OptionError(
                "With `operator`, all accounts, users and auth callouts come from JWTs. Remove them"
                    + " from the file."
            )
        }
        var policy = AccessPolicy(settings)
        policy.timeout = timeout
        return policy
    }

    private func hasStandardUsers(on port: ClientPort) -> Bool {
        guard !mappedPorts.contains(port) else { return false }
        for list in [entries ?? [], accounts.users] {
            for entry in list where entry.ports.contains(port) != entry.ports.contains(.standard) {
                return false
            }
        }
        return true
    }

    private func userPolicy(
        mapsCertificates: Bool,
        on port: ClientPort
    ) throws(OptionError) -> AccessPolicy {
        let table = try accounts.table()
        let hasNoLogin =
            !hasBlock && !mapsCertificates && mappedPorts.isEmpty && single == UserOptions()
            && token == nil
            && entries == nil && anonymousUser == nil
        if hasNoLogin, !accounts.hasUsers {
            var policy = AccessPolicy()
            policy.accounts = table
            return policy
        }
        // As on nats-server, a system account alone does not close the server to other clients.
        // Any `authorization` block does (CVE-2023-47090).
        let isOpen = hasNoLogin && !accounts.hasTenants
        var everyone = User(name: "$G", proof: .none)
        everyone.leafAccess = .natsServer
        var users = isOpen ? [everyone] : try ownUsers(mapsCertificates: mapsCertificates)
        for entry in accounts.users {
            users.append(try user(entry, mapsCertificates: mapsCertificates))
        }
        var claims = UserClaims()
        for (number, user) in zip(1..., users) {
            if let problem = claims.add(user) { throw OptionError("User \(number): \(problem).") }
        }
        guard
            anonymousUser == nil
                || hasUsers && users.contains(where: { $0.name.text == anonymousUser })
        else {
            throw OptionError("`no_auth_user` must name one of the `users`.")
        }
        let barred = Set(
            ((entries ?? []) + accounts.users).filter { !$0.ports.contains(port) }.map {
                $0.name ?? $0.nkey
            }
        )
        if mappedPorts.contains(port) {
            users.removeAll { if case .certificate = $0.proof { false } else { true } }
        }
        var policy = AccessPolicy(
            users: users.filter { !barred.contains($0.name.text) },
            anonymousUser: isOpen ? everyone.name.text : anonymousUser
        )
        policy.timeout = timeout
        policy.protectsData = !isOpen
        policy.admitsStoredUsers = !mapsCertificates && !mappedPorts.contains(port)
        policy.hasDefaultPermissions =
            defaultPermissions != nil || !accounts.defaultPermissions.isEmpty
        policy.accounts = table
        return policy
    }

    /// The users of the `authorization` block and of the flags.
    private func ownUsers(mapsCertificates: Bool) throws(OptionError) -> [User] {
        // Beside `users`, a password without a user is usually a variable named PASS.
        let hasSingle = hasUsers ? single.name != nil : single != UserOptions()
        let kinds = [hasSingle, token != nil, entries != nil].count(where: { $0 })
        guard kinds == 1 || kinds == 0 && hasUsers else {
            throw OptionError(
                "Authorization needs exactly one of `user` (--user), `token` (--auth) and `users`."
            )
        }
        if let token {
            return [
                user(UserOptions(name: "token", permissions: defaultPermissions), .token(token))
            ]
        }
        return try (hasSingle ? [single] : entries ?? []).map { entry throws(OptionError) in
            var entry = entry
            entry.permissions = entry.permissions ?? defaultPermissions
            return try user(entry, mapsCertificates: mapsCertificates)
        }
    }

    private func user(_ entry: UserOptions, mapsCertificates: Bool) throws(OptionError) -> User {
        let isMapped = !mappedPorts.isEmpty && entry.password?.revealed.isEmpty != false
        return user(entry, try entry.proof(mapsCertificates: mapsCertificates || isMapped))
    }

    /// The file has no roles, so the HTTP port admits the users that may do everything anyway.
    ///
    /// A tenant's user gets no power over the cluster. nats-server accepts a user without a
    /// password, which gets no role.
    private func user(_ entry: UserOptions, _ proof: User.Proof) -> User {
        let isUnrestricted = entry.permissions == nil && proof != .password(Secret(""))
        let role: Role =
            accounts.hasTenants && entry.account != accounts.system ? .operator : .admin
        var made = User(
            name: entry.name ?? entry.nkey ?? "",
            proof: proof,
            role: isUnrestricted && !entry.isFromFile ? role : nil,
            permissions: entry.permissions,
            account: entry.account
        )
        if case .certificate = proof { made.acceptsReorderedSubject = true }
        if !entry.isFromFile { made.leafAccess = .natsServer }
        return made
    }
}
