import WiberAuth
import WiberBase
import WiberShardContext
import Yams

/// The `remotes` section, whose keys and certificates are read only when a node connects.
extension ConfigurationParser {
    private static let remotesMax = 64
    private static let remote = Section(
        "a remote",
        "name account urls \(Section.loginKeys) tls domain inbox_prefix stored_users",
        hasSecrets: true
    )

    mutating func parseRemotes(_ node: Node?) -> [RemoteSettings] {
        let entries = reader.list(node, "remotes") ?? []
        guard entries.count <= Self.remotesMax else {
            let text = "`remotes` has \(entries.count) entries. The limit is \(Self.remotesMax)."
            reader.error(node, text)
            return []
        }
        var remotes: [RemoteSettings] = []
        for entry in entries {
            guard let remote = parseRemote(entry) else { continue }
            if remotes.contains(where: { $0.name == remote.name }) {
                reader.error(entry, "Duplicate remote '\(remote.name)'. Keep only one.")
            }
            remotes.append(remote)
        }
        return remotes
    }

    mutating func remoteName(_ node: Node?) -> String? {
        guard let name = reader.text(node, "name of a remote") else { return nil }
        guard TopicConfiguration.isPlainName(name.utf8) else {
            reader.error(node, "Invalid name of a remote: use letters, digits, `_` or `-`.")
            return nil
        }
        return name
    }

    private mutating func parseRemote(_ node: Node) -> RemoteSettings? {
        let name = remoteName(node["name"])
        return reader.value(node, "remote") { value in
            var remote = RemoteSettings(name: name ?? "")
            var keys = RemoteLogin()
            try value.read(Self.remote) { key, value in
                switch key {
                case "name": break
                case "account": remote.account = try value.localAccount()
                case "urls": remote.urls = try value.list(of: "URL", Self.url)
                case "tls": remote.tls = RemoteSettings.TLS(try value.remoteTLS())
                case "domain": remote.domain = try value.nonEmptyString()
                case "inbox_prefix": remote.inboxPrefix = try value.nonEmptyString()
                case "stored_users": remote.storedUsers = try Self.storedUsers(value)
                case _: return try keys.set(key, to: value)
                }
                return true
            }
            guard node["name"] != nil, !remote.urls.isEmpty else {
                let example = "{ name: east, urls: [nats://10.0.0.1:4222] }"
                throw OptionError("it needs `name` and `urls`, as in \(example)")
            }
            remote.login = try keys.login()
            return name == nil ? nil : remote
        } ?? nil
    }

    private static func storedUsers(_ value: YAMLValue) throws(OptionError) -> RemoteRoute.Users {
        let word = try value.nonEmptyString()
        if word == "ignore" { return .ignored }
        let role = Role.allCases.first { $0.name == word }
        guard role != nil || word == "client" else {
            throw OptionError(
                "use the highest role to copy (client, reader, operator or admin), or ignore"
            )
        }
        return .copied(upTo: role)
    }

    /// The error does not repeat the text, which may have a password.
    private static func url(_ value: YAMLValue) throws(OptionError) -> String {
        let url = try value.nonEmptyString()
        let scheme = ["nats://", "tls://"].first { url.hasPrefix($0) } ?? ""
        guard HostPort(String(url.dropFirst(scheme.count)), defaultPort: 4_222) != nil else {
            throw OptionError(
                "use nats://HOST:PORT or tls://HOST:PORT. Credentials have keys of their own, such"
                    + " as `user` and `password`"
            )
        }
        return url
    }
}

extension RemoteSettings.TLS {
    fileprivate init(_ tls: LeafSettings.RemoteTLS) {
        self.init(
            authorityFile: tls.authorityFile,
            certificateFile: tls.certificateFile,
            keyFile: tls.keyFile,
            isHandshakeFirst: tls.isFirst
        )
    }
}
