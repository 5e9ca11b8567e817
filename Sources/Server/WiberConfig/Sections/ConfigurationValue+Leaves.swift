import Foundation
import WiberAuth
import WiberBase
import WiberNATSProtocol
import WiberShardContext

extension LeafSettings {
    /// Applies one key of the `leafnodes` block, and returns `false` if it is not one of these.
    mutating func set(_ key: String, to value: some ConfigurationValue) throws(OptionError) -> Bool
    {
        switch key {
        case "no_advertise": advertisesNodes = try !value.flag()
        case "isolate", "isolate_leafnode_interest": isolatesLeaves = try value.flag()
        case "reconnect": reconnectWait = try value.duration(or: reconnectWait)
        case "hubs", "remotes":
            remotes = try value.list(of: "hub") { try $0.hub() }.compactMap { $0 }
            guard remotes.count <= EdgeSettings.remotesMax else {
                throw OptionError("expected at most \(EdgeSettings.remotesMax) entries")
            }
        case _: return false
        }
        return true
    }
}

/// The values below `leafnodes`.
extension ConfigurationValue {
    /// One of the `hubs`, which nats-server calls `remotes`; `nil` if it is disabled.
    fileprivate func hub() throws(OptionError) -> LeafSettings.Remote? {
        var remote = LeafSettings.Remote(urls: [])
        var keys = RemoteLogin()
        var isDisabled = false
        try read(.hub) { key, value in
            switch key {
            case "urls", "url": remote.urls += try value.list(of: "URL") { try $0.leafURL() }
            case "account": remote.account = try value.localAccount()
            case "credentials":
                remote.credentialsFile = try value.optionalString().map(Self.expanded)
            case "nkey":
                let seed = try value.string()
                guard NKeyText.seed.decode(seed) != nil else {
                    throw OptionError("expected a user's seed, which starts with SU")
                }
                remote.seed = Secret(seed)
            case "tls": remote.tls = try value.remoteTLS()
            case "hub": remote.isHub = try value.flag()
            case "deny_imports": remote.deniedImports = try value.deniedSubjects()
            case "deny_exports": remote.deniedExports = try value.deniedSubjects()
            case "no_randomize": remote.keepsOrder = try value.flag()
            case "first_info_timeout":
                remote.firstInfoTimeout = try value.duration(or: remote.firstInfoTimeout)
            case "disabled": isDisabled = try value.flag()
            case _: return try keys.set(key, to: value)
            }
            return true
        }
        guard 1...EdgeSettings.remotesMax ~= remote.urls.count else {
            let example = #"["nats-leaf://10.0.0.1:7422"]"#
            throw OptionError("expected 1 to \(EdgeSettings.remotesMax) `urls`, such as \(example)")
        }
        guard remote.seed == nil || remote.credentialsFile == nil else {
            throw OptionError("expected either `credentials` or `nkey`")
        }
        var login = Login()
        switch try keys.login() {
        case .password(let user, let password):
            (login.user, login.password) = (ByteString(user), password)
        case .token(let token): login.token = token
        case .nkey(let path), .credentials(let path): remote.credentialsFile = path
        case nil: break
        }
        remote.shareLogin(login)
        return isDisabled ? nil : remote
    }

    private func leafURL() throws(OptionError) -> LeafSettings.URL {
        guard let url = LeafSettings.URL(parsing: try string().trimmingCharacters(in: .whitespaces))
        else {
            throw OptionError(LeafSettings.URL.syntax)
        }
        return url
    }

    private func deniedSubjects() throws(OptionError) -> [ByteString] {
        try list(of: "denied subject") { item in
            guard let subject = LeafSettings.Remote.deniedSubject(try item.string()) else {
                throw OptionError("expected subjects, such as orders.>")
            }
            return subject
        }
    }

    /// The `tls` of a hub, or of another cluster.
    func remoteTLS() throws(OptionError) -> LeafSettings.RemoteTLS {
        var tls = LeafSettings.RemoteTLS()
        try read(.remoteTLS) { key, value in
            switch key {
            case "cert_file": tls.certificateFile = try value.optionalString()
            case "key_file": tls.keyFile = try value.optionalString()
            case "ca_file": tls.authorityFile = try value.optionalString()
            case "insecure": tls.skipsVerification = try value.flag()
            case "handshake_first":
                guard let handshake = TLSSettings.Handshake(try value.string()) else {
                    throw OptionError("expected true or false")
                }
                tls.isFirst = handshake != .afterInfo
            case _: return false
            }
            return true
        }
        guard (tls.certificateFile == nil) == (tls.keyFile == nil) else {
            throw OptionError("expected both `cert_file` and `key_file`, or neither")
        }
        return tls
    }

    /// Replaces `~` at the start of a path, and each part of the form `$NAME` or `${NAME}`.
    private static func expanded(_ path: String) -> String {
        let environment = ProcessInfo.processInfo.environment
        let parts = (path.hasPrefix("~/") ? "$HOME" + path.dropFirst() : path)
            .split(separator: "/", omittingEmptySubsequences: false)
        return parts.map { part in
            let name = part.dropFirst().filter { $0 != "{" && $0 != "}" }
            return (part.hasPrefix("$") ? environment[String(name)] : nil) ?? String(part)
        }
        .joined(separator: "/")
    }
}
