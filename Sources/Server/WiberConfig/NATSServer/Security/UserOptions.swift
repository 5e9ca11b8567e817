import WiberAuth
import WiberBase

/// A user as the file gives it.
struct UserOptions: Equatable, Sendable {
    var name: String?
    var password: Secret?
    var nkey: String?
    var permissions: Permissions?
    var ports = ClientPort.allCases
    var account = AccountName.global
    /// Whether the user comes from a password file, and so is a device without a role.
    var isFromFile = false

    /// Reads the users of a password file.
    static func list(inFile path: String) throws(OptionError) -> [Self] {
        var users: [Self] = []
        var user = Self()
        user.isFromFile = true
        let file = try PasswordFile.read(path)
        for entry in file.entries {
            user.name = entry.name.text
            user.password = entry.hash
            users.append(user)
        }
        return users
    }

    /// Reads a list of users.
    static func list(_ value: SettingValue) throws(OptionError) -> [Self] {
        try value.items.map { item throws(OptionError) in
            var entry = Self()
            try item.read { try entry.set($0, to: $1) }
            return entry
        }
    }

    /// Applies one key that ``OptionBlock/user`` honors, by its usual name.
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

    /// How the user logs in; with `mapsCertificates`, its name is a name in a certificate.
    func proof(mapsCertificates: Bool) throws(OptionError) -> User.Proof {
        if let nkey, name == nil, password == nil { return .nkey(nkey) }
        guard let name, nkey == nil else {
            throw OptionError("Each user needs either `user` (--user) and its password, or `nkey`.")
        }
        guard mapsCertificates else { return .password(password ?? Secret("")) }
        guard password?.revealed.isEmpty != false, let mapped = CertificateName(name) else {
            throw OptionError(
                "With `verify_and_map`, each `user` is a name in a certificate, such as"
                    + " \"CN=alice,O=Acme\", and has no `password`."
            )
        }
        return .certificate(mapped)
    }
}
