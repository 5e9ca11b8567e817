import WiberAuth
import WiberBase
import WiberShardContext
import Yams

/// Reads the sections `mqtt`, `app` and `leafnodes`, after the nodes, the accounts and the users.
struct EdgeParser {
    /// The keys of a node.
    static let nodeKeys = [
        "mqtt_port", "mqtt_tls_port", "app_port", "leafnode_port", "leafnode_advertise",
    ]
    private static let mqttKeys = [
        "max_ack_pending", "ack_wait", "replicas", "max_session_expiry", "reject_qos2_publish",
        "downgrade_qos2_subscribe", "max_queued_bytes", "ack_denied_publishes", "no_auth_user",
    ]
    private static let leafKeys = [
        "users", "account", "no_advertise", "isolate", "reconnect", "hubs", "remotes",
    ]
    private static let remoteKeys = [
        "urls", "account", "user", "password", "token", "nkey_file", "creds_file", "tls", "hub",
        "deny_imports", "deny_exports", "no_randomize", "first_info_timeout",
    ]

    /// Collects the errors, and knows the accounts.
    private var parser: ConfigurationParser

    private var reader: ConfigurationReader {
        get { parser.reader }
        set { parser.reader = newValue }
    }

    /// Reads the ports of a node, and adds them to `claims`.
    static func ports(
        _ fields: [String: Node],
        claims: inout [NodeClaims.Port],
        _ reader: inout ConfigurationReader
    ) -> EdgeSettings.Ports {
        func port(_ key: String) -> Int? {
            let number = reader.integer(fields[key], key, in: 1...65_535)
            if let number { claims.append(NodeClaims.Port(key: key, number: number)) }
            return number
        }
        var ports = EdgeSettings.Ports(
            mqtt: port("mqtt_port"),
            mqttTLS: port("mqtt_tls_port"),
            app: port("app_port"),
            leaf: port("leafnode_port")
        )
        let advertised = fields["leafnode_advertise"]
        if advertised != nil, fields["leafnode_port"] == nil {
            reader.error(advertised, "`leafnode_advertise` needs `leafnode_port`.")
        }
        ports.leafAdvertised = reader.address(
            advertised,
            "leafnode_advertise",
            port: ports.leaf ?? 1
        )
        return ports
    }

    /// Reads the sections among the top-level `fields`.
    static func parse(
        _ fields: [String: Node],
        into configuration: inout ClusterConfiguration,
        _ parser: inout ConfigurationParser
    ) {
        let needsTLS = configuration.edge.ports.values.contains { $0.mqttTLS != nil }
        if needsTLS, configuration.tls.mqtt == nil {
            parser.reader.error(
                fields["tls"] ?? fields["nodes"],
                "`mqtt_tls_port` needs a certificate. Add `cert_file` and `key_file` to `tls` or"
                    + " `tls.mqtt`."
            )
        }
        var edge = EdgeParser(parser: parser)
        if let node = fields["mqtt"] { edge.parseMQTT(node, into: &configuration) }
        edge.parseApp(fields["app"], nodes: fields["nodes"], into: &configuration)
        edge.parseLeaves(fields["leafnodes"], into: &configuration)
        parser = edge.parser
    }

    private mutating func parseMQTT(_ node: Node, into configuration: inout ClusterConfiguration) {
        guard let fields = reader.fields(node, "mqtt", known: Self.mqttKeys) else { return }
        if !configuration.edge.hasMQTTPort {
            reader.warn(node, "`mqtt` has no effect. Give the nodes an `mqtt_port`.")
        }
        var settings = MQTTSettings()
        let inFlight = 1...MQTTSettings.inFlightLimit
        settings.inFlightMax =
            reader.integer(fields["max_ack_pending"], "max_ack_pending", in: inFlight)
            ?? settings.inFlightMax
        settings.ackWait = reader.timeout(fields["ack_wait"], "ack_wait") ?? settings.ackWait
        let replicas = 1...max(1, configuration.nodes.count)
        settings.replicas = reader.integer(fields["replicas"], "mqtt.replicas", in: replicas)
        settings.sessionExpiryMax = reader.duration(
            fields["max_session_expiry"],
            "max_session_expiry"
        )
        .map { Instant.Span(nanoseconds: $0) }
        settings.rejectsQoS2Publish = flag(fields, "reject_qos2_publish")
        settings.downgradesQoS2Subscribe = flag(fields, "downgrade_qos2_subscribe")
        let queued = fields["max_queued_bytes"]
        let text = queued?.scalar?.string ?? ""
        if text == "none" || Quantities.bytes(text) == 0 {
            settings.queuedBytesMax = UInt64.max
        } else {
            settings.queuedBytesMax = reader.bytes(queued, "max_queued_bytes")
        }
        settings.acknowledgesDeniedPublishes = flag(fields, "ack_denied_publishes")
        configuration.edge.mqtt = settings
        // A reload applies `no_auth_user`.
        configuration.startupSettings["mqtt"] = "\(settings)".hashValue
        guard let name = reader.text(fields["no_auth_user"], "no_auth_user") else { return }
        guard let policy = configuration.access.replacingAnonymousUser(with: name) else {
            return reader.error(
                fields["no_auth_user"],
                "`no_auth_user` must name one of the `users`."
            )
        }
        for port in [ClientPort.mqtt, .mqttWebSocket] {
            configuration.access.setPolicy(policy, on: port)
        }
    }

    private mutating func parseApp(
        _ node: Node?,
        nodes: Node?,
        into configuration: inout ClusterConfiguration
    ) {
        var settings = AppSettings()
        let fields = node.flatMap { reader.fields($0, "app", known: ["allowed_origins"]) } ?? [:]
        for entry in reader.list(fields["allowed_origins"], "app.allowed_origins") ?? [] {
            let text = entry.scalar?.string ?? ""
            if let origin = WebSocketSettings.Origin(text) {
                settings.allowedOrigins.append(origin)
            } else if text == "*" {
                settings.allowsAnyOrigin = true
            } else {
                reader.error(entry, "Invalid origin: \(WebSocketSettings.Origin.syntax), or \"*\".")
            }
        }
        let hosts = configuration.http.allowedHosts + configuration.nodes.flatMap(\.hosts)
        settings.allowedHosts = hosts.map { ByteString($0.lowercased()) }
        configuration.edge.app = settings
        guard configuration.edge.hasAppPort else {
            if let node { reader.warn(node, "`app` has no effect. Give the nodes an `app_port`.") }
            return
        }
        guard !configuration.jetStream.isEnabled else { return }
        reader.error(
            nodes,
            "`app_port` needs the JetStream API. Enable `jetstream`, or remove the port."
        )
    }

    private mutating func parseLeaves(_ node: Node?, into configuration: inout ClusterConfiguration)
    {
        let fields = node.flatMap { reader.fields($0, "leafnodes", known: Self.leafKeys) } ?? [:]
        parseLeafUsers(fields["users"], into: &configuration)
        guard let node else { return }
        var settings = LeafSettings()
        settings.account = parser.knownAccount(fields["account"])
        if settings.account != nil, configuration.access.isEnabled {
            let text = "With users, a leaf node joins the account of its user. Remove `account`."
            reader.error(fields["account"], text)
        }
        settings.advertisesNodes = !flag(fields, "no_advertise")
        settings.isolatesLeaves = flag(fields, "isolate")
        settings.reconnectWait =
            reader.timeout(fields["reconnect"], "reconnect") ?? settings.reconnectWait
        // Release 0.1 and nats-server call the hubs `remotes`.
        let key = fields["remotes"] == nil ? "hubs" : "remotes"
        if key != "hubs", fields["hubs"] != nil {
            reader.error(
                fields[key],
                "`leafnodes.remotes` is the old name of `hubs`. Keep only one."
            )
        }
        settings.remotes = list(fields, key).compactMap { parseRemote($0) }
        if !configuration.edge.hasLeafPort, fields[key] == nil {
            let text =
                "`leafnodes` has no effect. Add `hubs`, or give the nodes a `leafnode_port`."
            reader.warn(node, text)
        }
        configuration.edge.leaves = settings
        // A reload applies `users`.
        configuration.startupSettings["leafnodes"] = configuration.edge.leavesHash
    }

    /// Gives the leaf ports the listed users, or else all users, but never a `no_auth_user`.
    private mutating func parseLeafUsers(
        _ node: Node?,
        into configuration: inout ClusterConfiguration
    ) {
        let access = configuration.access
        guard node != nil || configuration.edge.hasLeafPort && access.anonymousUser != nil else {
            return
        }
        let listed = reader.list(node, "leafnodes.users")?.compactMap { entry in
            let user = access[ByteString(entry.scalar?.string ?? "")]
            if user == nil {
                reader.error(entry, "`leafnodes.users` must list names of the `users`.")
            }
            return user
        }
        for port in [ClientPort.leaf, .leafWebSocket] {
            configuration.access.setPolicy(access.admittingOnly(listed ?? access.users), on: port)
        }
    }

    private mutating func parseRemote(_ node: Node) -> LeafSettings.Remote? {
        guard let fields = reader.fields(node, "a hub", known: Self.remoteKeys, hasSecrets: true)
        else { return nil }
        let entries = list(fields, "urls")
        if entries.isEmpty {
            reader.error(node, "A hub needs `urls`. Example: { urls: [nats-leaf://10.0.0.1:7422] }")
        }
        var remote = LeafSettings.Remote(urls: [])
        remote.urls = entries.compactMap { entry in
            let url = LeafSettings.URL(parsing: entry.scalar?.string ?? "")
            if url == nil { reader.error(entry, "Invalid URL: \(LeafSettings.URL.syntax).") }
            return url
        }
        remote.account = parser.knownAccount(fields["account"]) ?? .global
        var login = Login()
        switch parser.parseLogin(fields, of: node) {
        case .password(let user, let password):
            (login.user, login.password) = (ByteString(user), password)
        case .token(let token): login.token = token
        case .nkey(let path), .credentials(let path): remote.credentialsFile = path
        case nil: break
        }
        remote.shareLogin(login)
        if let given = fields["tls"].flatMap({ parser.parseClientTLS($0) }) {
            var tls = LeafSettings.RemoteTLS()
            (tls.certificateFile, tls.keyFile) = (given.certificateFile, given.keyFile)
            (tls.authorityFile, tls.isFirst) = (given.authorityFile, given.isHandshakeFirst)
            remote.tls = tls
        }
        remote.isHub = flag(fields, "hub")
        remote.deniedImports = subjects(fields, "deny_imports")
        remote.deniedExports = subjects(fields, "deny_exports")
        remote.keepsOrder = flag(fields, "no_randomize")
        remote.firstInfoTimeout =
            reader.timeout(fields["first_info_timeout"], "first_info_timeout")
            ?? remote.firstInfoTimeout
        return remote
    }

    private mutating func subjects(_ fields: [String: Node], _ key: String) -> [ByteString] {
        (reader.list(fields[key], key) ?? []).compactMap { entry in
            let subject = LeafSettings.Remote.deniedSubject(entry.scalar?.string ?? "")
            if subject == nil {
                reader.error(entry, "Invalid `\(key)`: expected subjects, such as orders.>.")
            }
            return subject
        }
    }

    private mutating func list(_ fields: [String: Node], _ key: String) -> [Node] {
        let entries = reader.list(fields[key], key) ?? []
        if entries.count > EdgeSettings.remotesMax {
            let text =
                "`\(key)` has \(entries.count) entries. The limit is \(EdgeSettings.remotesMax)."
            reader.error(fields[key], text)
        }
        return entries
    }

    private mutating func flag(_ fields: [String: Node], _ key: String) -> Bool {
        reader.flag(fields[key], key) == true
    }
}
