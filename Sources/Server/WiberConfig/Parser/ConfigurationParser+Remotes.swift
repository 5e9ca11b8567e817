import WiberAuth
import WiberBase
import Yams

/// The `remotes` section, whose files are opened only when a node connects.
extension ConfigurationParser {
    private static let remotesMax = 64
    private static let loginKeys = ["password", "token", "nkey_file", "creds_file"]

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
        let known =
            ["name", "account", "urls", "user"] + Self.loginKeys + [
                "tls", "domain", "inbox_prefix",
            ]
        guard let fields = reader.fields(node, "a remote", known: known, hasSecrets: true) else {
            return nil
        }
        let urls = reader.list(fields["urls"], "urls") ?? []
        if fields["name"] == nil || urls.isEmpty {
            let example = "{ name: east, urls: [nats://10.0.0.1:4222] }"
            reader.error(node, "A remote needs `name` and `urls`. Example: \(example)")
        }
        guard let name = remoteName(fields["name"]) else { return nil }
        var remote = RemoteSettings(name: name)
        remote.account = knownAccount(fields["account"]) ?? .global
        remote.urls = urls.compactMap { parseURL($0) }
        remote.login = parseLogin(fields, of: node)
        remote.tls = fields["tls"].flatMap { parseClientTLS($0) }
        remote.domain = reader.text(fields["domain"], "domain")
        remote.inboxPrefix = reader.text(fields["inbox_prefix"], "inbox_prefix")
        return remote
    }

    /// The error does not repeat the text, which may have a password.
    private mutating func parseURL(_ node: Node) -> String? {
        guard let url = reader.text(node, "URL", limit: 1_024) else { return nil }
        let scheme = ["nats://", "tls://"].first { url.hasPrefix($0) } ?? ""
        guard HostPort(String(url.dropFirst(scheme.count)), defaultPort: 4_222) != nil else {
            reader.error(
                node,
                "Invalid URL: use nats://HOST:PORT or tls://HOST:PORT. Credentials have keys of"
                    + " their own, such as `user` and `password`."
            )
            return nil
        }
        return url
    }

    mutating func parseLogin(
        _ fields: [String: Node],
        of node: Node
    ) -> RemoteSettings.Login? {
        if Self.loginKeys.count(where: { fields[$0] != nil }) > 1 {
            let text = "Give a remote only one of password, token, nkey_file and creds_file."
            reader.error(node, text)
        }
        if (fields["user"] == nil) != (fields["password"] == nil) {
            reader.error(node, "Give a remote both `user` and `password`, or neither.")
        }
        if let user = ProofParser.credential(fields, "user", &reader),
            let password = ProofParser.credential(fields, "password", &reader)
        {
            return .password(user: user, Secret(password))
        }
        if let token = ProofParser.credential(fields, "token", &reader) {
            return .token(Secret(token))
        }
        if let path = ProofParser.credential(fields, "nkey_file", &reader) {
            return .nkey(path: path)
        }
        return ProofParser.credential(fields, "creds_file", &reader).map { .credentials(path: $0) }
    }

    mutating func parseClientTLS(_ node: Node) -> RemoteSettings.TLS? {
        let known = ["ca_file", "cert_file", "key_file", "handshake_first"]
        guard let fields = reader.fields(node, "a remote's tls", known: known) else { return nil }
        if (fields["cert_file"] == nil) != (fields["key_file"] == nil) {
            reader.error(node, "Give a remote both `cert_file` and `key_file`, or neither.")
        }
        return RemoteSettings.TLS(
            authorityFile: reader.text(fields["ca_file"], "ca_file", limit: 1_024),
            certificateFile: reader.text(fields["cert_file"], "cert_file", limit: 1_024),
            keyFile: reader.text(fields["key_file"], "key_file", limit: 1_024),
            isHandshakeFirst: reader.flag(fields["handshake_first"], "handshake_first") == true
        )
    }
}
