import WiberAuth
import WiberBase

/// The keys `authorization` and `no_auth_user` of the blocks `websocket` and `mqtt`.
struct PortLogin: Equatable, Sendable {
    /// The one user or token that replaces the server's users.
    private var login = AuthorizationOptions()
    private var timeout: Instant.Span?
    private var anonymousUser: String?

    /// Applies one key, and returns `false` if it is neither of the two.
    mutating func set(_ key: String, to value: SettingValue) throws(OptionError) -> Bool {
        switch key {
        case "authorization":
            try value.read { key, value in
                guard key == "timeout" else { return try login.set(key, to: value) }
                timeout = try value.optionalDuration()
                return true
            }
        case "no_auth_user": anonymousUser = try value.optionalString()
        case _: return false
        }
        return true
    }

    /// Sets the policy of `ports`, which the file configures in `block`, for the protocol `title`.
    func apply(
        to access: inout AccessPolicy,
        on ports: [ClientPort],
        _ authorization: AuthorizationOptions,
        mapsCertificates: Bool,
        names: (block: String, title: String)
    ) throws(OptionError) {
        var hasAnonymousUser = false
        for port in ports {
            var policy = try authorization.policy(mapsCertificates: mapsCertificates, on: port)
            let timeout = timeout ?? policy.timeout
            if login != AuthorizationOptions() {
                policy = try ownPolicy(access, authorization, block: names.block)
                policy.admitsStoredUsers = false
            }
            if let anonymousUser, authorization.hasUsers,
                let open = policy.replacingAnonymousUser(with: anonymousUser)
            {
                (policy, hasAnonymousUser) = (open, true)
            }
            (policy.timeout, policy.tokens) = (timeout, access.tokens)
            access.setPolicy(policy, on: port)
        }
        guard anonymousUser == nil || hasAnonymousUser else {
            throw OptionError(
                "`\(names.block).no_auth_user` must name one of the `users` that may use"
                    + " \(names.title)."
            )
        }
    }

    private func ownPolicy(
        _ access: AccessPolicy,
        _ authorization: AuthorizationOptions,
        block: String
    ) throws(OptionError) -> AccessPolicy {
        guard !authorization.hasUsers else {
            throw OptionError(
                "`\(block).authorization` cannot have a user or a token if the server has"
                    + " `users`. Add the user to that list."
            )
        }
        guard access.tokens.operatorMode == nil else {
            throw OptionError("`operator` does not allow a user or token in `\(block)`. Remove it.")
        }
        var login = login
        login.accounts = authorization.accounts
        return try login.policy(mapsCertificates: false)
    }
}
