import WiberAuth
import WiberBase

/// A user as the file gives it.
struct UserOptions: Equatable, Sendable {
    var name: String?
    var password: Secret?
    var token: Secret?
    var nkey: String?
    var certificate: CertificateName?
    var accessKey: AccessKey?
    var role: Role?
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

    /// Applies one key, and returns `false` if it is not a key of a user.
    mutating func set(_ key: String, to value: some ConfigurationValue) throws(OptionError) -> Bool
    {
        switch key {
        case "user": name = try value.nonEmptyString()
        case "password", "password_file": password = Secret(try value.secret(for: key))
        case "token", "token_file":
            let text = try value.secret(for: key)
            guard !text.contains(" ") else { throw OptionError("remove the token's spaces") }
            token = Secret(text)
        case "nkey": nkey = try value.nonEmptyString()
        case "certificate":
            certificate = CertificateName(try value.secret())
            guard certificate != nil else {
                throw OptionError(
                    "expected a subject such as CN=alice,O=Acme, an email address, a URI or a DNS"
                        + " name"
                )
            }
        case "access_key": accessKey = try value.accessKey()
        case "account": account = try value.localAccount()
        case "role":
            let name = try value.string()
            role = Role.allCases.first { $0.name == name }
            guard role != nil else { throw OptionError("expected admin, operator or reader") }
        case "permissions": permissions = try value.permissions(of: role)
        case "allowed_connection_types": ports = try Self.ports(value)
        case _: return false
        }
        return true
    }

    /// The ports that a list of connection types permits; an empty list permits all.
    private static func ports(_ value: some ConfigurationValue) throws(OptionError) -> [ClientPort]
    {
        guard !value.isEmpty else { return ClientPort.allCases }
        return try value.list(of: "connection type") { item -> ClientPort? in
            switch try item.string().uppercased() {
            case "STANDARD": .standard
            case "WEBSOCKET": .webSocket
            case "MQTT": .mqtt
            case "MQTT_WS": .mqttWebSocket
            case "LEAFNODE": .leaf
            case "LEAFNODE_WS": .leafWebSocket
            case "IN_PROCESS": nil
            case _: throw OptionError("expected connection types such as STANDARD and WEBSOCKET")
            }
        }
        .compactMap { $0 }
    }

    /// How the user logs in by the rules of YAML, where each kind of proof has its own key.
    var statedProof: User.Proof {
        if let password { return .password(password) }
        if let nkey { return .nkey(nkey) }
        if let token { return .token(token) }
        return certificate.map { .certificate($0) } ?? .none
    }

    /// How the user logs in by the rules of nats-server.
    ///
    /// With `mapsCertificates`, its name is a name in a certificate.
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
