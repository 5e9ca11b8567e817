import WiberAuth

/// The credentials with which a node logs in to a hub or to another cluster.
struct RemoteLogin {
    private var user: String?
    private var password: Secret?
    /// The credentials that need no user name.
    private var others: [RemoteSettings.Login] = []

    /// Applies one key, and returns `false` if it is not one of ``Section/loginKeys``.
    mutating func set(_ key: String, to value: some ConfigurationValue) throws(OptionError) -> Bool
    {
        switch key {
        case "user": user = try value.secret()
        case "password", "password_file":
            guard password == nil else {
                throw OptionError("expected either `password` or `password_file`")
            }
            password = Secret(try value.secret(for: key))
        case "token", "token_file": others.append(.token(Secret(try value.secret(for: key))))
        case "nkey_file": others.append(.nkey(path: try value.secret()))
        case "creds_file": others.append(.credentials(path: try value.secret()))
        case _: return false
        }
        return true
    }

    /// Checks that the keys fit together, and returns `nil` if there are none.
    func login() throws(OptionError) -> RemoteSettings.Login? {
        guard others.count <= (password == nil ? 1 : 0) else {
            throw OptionError("expected only one of password, token, nkey_file and creds_file")
        }
        if let user, let password { return .password(user: user, password) }
        guard user == nil, password == nil else {
            throw OptionError("expected both `user` and `password`, or neither")
        }
        return others.first
    }
}
