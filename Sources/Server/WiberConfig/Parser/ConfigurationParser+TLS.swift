import WiberAuth
import WiberBase
import Yams

/// The `tls` section, whose files are opened only when a node starts.
extension ConfigurationParser {
    private static let fileKeys = ["ca_file", "cert_file", "key_file"]

    mutating func parseTLS(_ node: Node?, hasWebSocket: Bool) -> TLSSettings {
        var tls = TLSSettings()
        let ports = ["clients", "http", "peers", "websocket", "mqtt", "app", "leafnodes"]
        guard let node,
            let fields = reader.fields(node, "tls", known: Self.fileKeys + ["timeout"] + ports)
        else { return tls }
        let shared = files(fields)
        let isDefault = fields["cert_file"] != nil || fields["key_file"] != nil
        if !isDefault, ports.allSatisfy({ fields[$0] == nil }) {
            reader.error(node, "`tls` needs `cert_file` and `key_file`.")
        }
        tls.timeout = reader.timeout(fields["timeout"], "tls.timeout") ?? tls.timeout
        let clientKeys = ["verify", "handshake_first", "allow_non_tls"]
        if let own = section(fields, "clients", keys: clientKeys, isDefault: isDefault) {
            tls.clients = parsePort("clients", own, shared: shared, at: node)
            tls.handshake = parseHandshake(own["handshake_first"])
            tls.allowsPlainClients = reader.flag(own["allow_non_tls"], "allow_non_tls") == true
        }
        if let own = section(fields, "http", keys: ["verify"], isDefault: isDefault) {
            tls.http = parsePort("http", own, shared: shared, at: node)
        }
        if let own = section(fields, "peers", keys: [], isDefault: isDefault), !isEmbedded {
            tls.peers = parsePort("peers", own, shared: shared, at: node)
        }
        if let own = section(fields, "websocket", keys: ["verify"], isDefault: isDefault),
            hasWebSocket
        {
            tls.webSocket = parsePort("websocket", own, shared: shared, at: node)
        }
        if let own = section(fields, "mqtt", keys: ["verify"], isDefault: isDefault),
            edge.hasMQTTPort
        {
            tls.mqtt = parsePort("mqtt", own, shared: shared, at: node)
        }
        if let own = section(fields, "app", keys: ["verify"], isDefault: isDefault), edge.hasAppPort
        {
            tls.app = parsePort("app", own, shared: shared, at: node)
        }
        let leafKeys = ["verify", "handshake_first"]
        if let own = section(fields, "leafnodes", keys: leafKeys, isDefault: isDefault),
            edge.hasLeafPort
        {
            tls.leaf = parsePort("leafnodes", own, shared: shared, at: node)
            tls.leafHandshake = parseHandshake(own["handshake_first"])
        }
        return tls
    }

    /// The settings of one port; `nil` if the port does not use TLS.
    private mutating func section(
        _ fields: [String: Node],
        _ port: String,
        keys: [String],
        isDefault: Bool
    ) -> [String: Node]? {
        guard let node = fields[port] else { return isDefault ? [:] : nil }
        if node.scalar != nil { return reader.flag(node, "tls.\(port)") == true ? [:] : nil }
        return reader.fields(node, "tls.\(port)", known: Self.fileKeys + keys)
    }

    /// The paths by key, of which an invalid one is reported and left empty.
    private mutating func files(_ fields: [String: Node]) -> [String: String] {
        var paths: [String: String] = [:]
        for key in Self.fileKeys where fields[key] != nil {
            paths[key] = reader.text(fields[key], key, limit: 1_024) ?? ""
        }
        return paths
    }

    private mutating func parsePort(
        _ name: String,
        _ own: [String: Node],
        shared: [String: String],
        at node: Node
    ) -> TLSSettings.Port {
        let paths = shared.merging(files(own)) { $1 }
        var port = TLSSettings.Port(
            certificateFile: paths["cert_file"] ?? "",
            keyFile: paths["key_file"] ?? "",
            authorityFile: paths["ca_file"]
        )
        port.requiresCertificate = reader.flag(own["verify"], "verify") ?? (name == "peers")
        for key in Self.fileKeys
        where paths[key] == nil && (key != "ca_file" || port.requiresCertificate) {
            reader.error(node, "TLS for \(name) needs `\(key)`. Add it to `tls` or `tls.\(name)`.")
        }
        return port
    }

    private mutating func parseHandshake(_ node: Node?) -> TLSSettings.Handshake {
        guard let node else { return .afterInfo }
        if let handshake = TLSSettings.Handshake(node.scalar?.string ?? "") { return handshake }
        reader.error(node, "Invalid handshake_first: \(TLSSettings.Handshake.syntax).")
        return .afterInfo
    }
}
