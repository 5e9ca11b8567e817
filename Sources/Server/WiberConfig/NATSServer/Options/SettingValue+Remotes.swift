import Foundation
import WiberAuth
import WiberBase
import WiberNATSProtocol
import WiberShardContext

/// The values below `leafnodes`.
extension SettingValue {
    /// One of the `remotes`; `nil` if it is disabled.
    func leafRemote() throws(OptionError) -> LeafSettings.Remote? {
        var remote = LeafSettings.Remote(urls: [])
        var isDisabled = false
        try read { key, value in
            switch key {
            case "url": remote.urls += try value.items.map { try $0.leafURL() }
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
            case _: return false
            }
            return true
        }
        guard 1...EdgeSettings.remotesMax ~= remote.urls.count else {
            throw OptionError("expected a `url`, or up to \(EdgeSettings.remotesMax) `urls`")
        }
        guard remote.seed == nil || remote.credentialsFile == nil else {
            throw OptionError("expected either `credentials` or `nkey`")
        }
        remote.shareLogin()
        return isDisabled ? nil : remote
    }

    /// The name of any account, including the global one.
    func localAccount() throws(OptionError) -> AccountName {
        self == .text("$G") || isEmpty ? .global : try accountName()
    }

    private func leafURL() throws(OptionError) -> LeafSettings.URL {
        guard let url = LeafSettings.URL(parsing: try string().trimmingCharacters(in: .whitespaces))
        else {
            throw OptionError(LeafSettings.URL.syntax)
        }
        return url
    }

    private func deniedSubjects() throws(OptionError) -> [ByteString] {
        try items.map { item throws(OptionError) in
            guard let subject = LeafSettings.Remote.deniedSubject(try item.string()) else {
                throw OptionError("expected subjects, such as orders.>")
            }
            return subject
        }
    }

    private func remoteTLS() throws(OptionError) -> LeafSettings.RemoteTLS {
        var tls = LeafSettings.RemoteTLS()
        try read { key, value in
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
