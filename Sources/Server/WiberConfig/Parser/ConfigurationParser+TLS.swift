import WiberAuth
import WiberBase
import Yams

/// The `tls` section, whose files are opened only when a node starts.
extension ConfigurationParser {
    /// The key of a port in the section, its own keys, and whether a node has that port.
    private typealias Port = (name: String, keys: String, exists: Bool)

    mutating func parseTLS(_ node: Node?, hasWebSocket: Bool) -> TLSSettings {
        var tls = TLSSettings()
        guard let node else { return tls }
        let ports: [Port] = [
            ("clients", "verify handshake_first allow_non_tls", true), ("http", "verify", true),
            ("peers", "", !isEmbedded), ("websocket", "verify", hasWebSocket),
            ("mqtt", "verify", edge.hasMQTTPort), ("app", "verify", edge.hasAppPort),
            ("leafnodes", "verify handshake_first", edge.hasLeafPort),
        ]
        let names = ports.map(\.name)
        let keys = Section.certificateKeys + " timeout " + names.joined(separator: " ")
        var shared = TLSOptions()
        let errorCount = reader.errors.count
        let fields = reader.read(node, Section("tls", keys)) { key, value in
            try names.contains(key) || shared.set(key, to: value)
        }
        guard let fields else { return tls }
        let isDefault = fields["cert_file"] != nil || fields["key_file"] != nil
        if !isDefault, names.allSatisfy({ fields[$0] == nil }) {
            reader.error(node, "`tls` needs `cert_file` and `key_file`.")
        }
        var own: [String: TLSOptions] = [:]
        for port in ports where isDefault || fields[port.name] != nil {
            let options = parsePort(port, fields[port.name], shared: shared)
            if port.exists { own[port.name] = options }
        }
        // An invalid path has been reported, and must not cause a second error.
        for name in reader.errors.count == errorCount ? names : [] {
            for key in own[name]?.missingKeys ?? [] {
                reader.error(
                    node,
                    "TLS for \(name) needs `\(key)`. Add it to `tls` or `tls.\(name)`."
                )
            }
        }
        tls.timeout = shared.timing.timeout
        (tls.clients, tls.http, tls.peers) = (
            own["clients"]?.port, own["http"]?.port, own["peers"]?.port
        )
        (tls.webSocket, tls.mqtt) = (own["websocket"]?.port, own["mqtt"]?.port)
        (tls.app, tls.leaf) = (own["app"]?.port, own["leafnodes"]?.port)
        tls.handshake = own["clients"]?.timing.handshake ?? tls.handshake
        tls.leafHandshake = own["leafnodes"]?.timing.handshake ?? tls.leafHandshake
        tls.allowsPlainClients = own["clients"]?.allowsPlainClients == true
        return tls
    }

    /// The shared options with those of one port; `nil` if the port does not use TLS.
    private mutating func parsePort(_ port: Port, _ node: Node?, shared: TLSOptions) -> TLSOptions?
    {
        var options = shared
        options.port.requiresCertificate = port.name == "peers"
        guard let node else { return options }
        let name = "tls." + port.name
        if node.scalar != nil { return reader.flag(node, name) == true ? options : nil }
        let section = Section(name, Section.certificateKeys + " " + port.keys)
        _ = reader.read(node, section) { try options.set($0, to: $1) }
        return options
    }
}
