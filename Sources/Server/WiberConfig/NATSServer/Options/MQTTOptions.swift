import WiberAuth
import WiberBase
import WiberShardContext

/// The `mqtt` block.
struct MQTTOptions: Equatable, Sendable {
    /// The settings, with a port of 0 for none, or ``NATSServerOptions/anyPort``.
    private var settings = MQTTSettings()
    private var tls = TLSOptions()
    private var login = PortLogin()
    private var domain: String?
    private var exceedsInFlightLimit = false

    /// Whether a client's certificate selects one of the server's users.
    var mapsUsers: Bool { (address ?? tlsAddress) != nil && tls.mapsUsers }

    /// The address of `tls_port`; `nil` for none.
    var tlsAddress: HostPort? {
        settings.tlsPort.map { HostPort(host: settings.host ?? "0.0.0.0", port: $0) }
    }

    /// The address of the port; `nil` for none.
    var address: HostPort? {
        settings.port == 0 ? nil : HostPort(host: settings.host ?? "0.0.0.0", port: settings.port)
    }

    /// Applies one key that ``OptionBlock/mqtt`` honors, by its usual name.
    mutating func set(_ key: String, to value: SettingValue) throws(OptionError) -> Bool {
        switch key {
        case "listen": (settings.host, settings.port) = try value.address()
        case "port": settings.port = try value.port()
        case "tls_port":
            let number = try value.port()
            settings.tlsPort = number == 0 ? nil : number
        case "host": settings.host = try value.host()
        case "tls":
            tls.isEnabled = true
            try value.read { try tls.set($0, to: $1) }
        case "js_domain": domain = try value.optionalString()
        case "authorization", "no_auth_user": return try login.set(key, to: value)
        case _:
            if key == "max_ack_pending" {
                let count = try value.limit(in: 1...Int.max) ?? 0
                exceedsInFlightLimit = count > MQTTSettings.inFlightLimit
            }
            return try settings.set(key, to: value, replicasMax: 5)
        }
        return true
    }

    /// Checks the block, and adds the port, its TLS settings and its users to a configuration.
    func apply(
        to cluster: inout ClusterConfiguration,
        _ authorization: AuthorizationOptions,
        mapsCertificates: Bool,
        isAlone: Bool
    ) throws(OptionError) {
        guard let host = (address ?? tlsAddress)?.host else { return }
        guard cluster.jetStream.isEnabled else {
            throw OptionError(
                "MQTT keeps its sessions in this server's JetStream. Add `jetstream`."
            )
        }
        guard domain == nil || domain == cluster.jetStream.domain else {
            throw OptionError(
                "MQTT keeps its sessions in this server's JetStream domain. Remove `mqtt.js_domain`."
            )
        }
        let port = try tls.further(in: &cluster.tls)
        try checkTLSPort(hasTLS: port != nil)
        cluster.tls.mqtt = port
        cluster.edge.mqtt = settings
        cluster.edge.mqtt.host = host
        if isAlone { cluster.edge.mqtt.replicas = nil }
        for node in cluster.nodes {
            cluster.edge.ports[node.name, default: .init()].mqtt = address?.port
            cluster.edge.ports[node.name]?.mqttTLS = settings.tlsPort
        }
        cluster.startupSettings["mqtt"] = "\(settings) \(tls)".hashValue
        if exceedsInFlightLimit {
            cluster.warnings.append(
                "`mqtt.max_ack_pending` is set to \(settings.inFlightMax), the nearest value that"
                    + " Wiber allows."
            )
        }
        try login.apply(
            to: &cluster.access,
            on: [.mqtt, .mqttWebSocket],
            authorization,
            mapsCertificates: mapsCertificates,
            names: ("mqtt", "MQTT")
        )
    }

    private func checkTLSPort(hasTLS: Bool) throws(OptionError) {
        guard let tlsPort = settings.tlsPort else { return }
        guard hasTLS else { throw OptionError("`mqtt.tls_port` needs a `tls` block in `mqtt`.") }
        guard tlsPort != settings.port || tlsPort == NATSServerOptions.anyPort else {
            throw OptionError("`mqtt.port` and `mqtt.tls_port` are the same. Change one of them.")
        }
        guard settings.port == 0 || !tls.mapsUsers else {
            throw OptionError(
                "With `verify_and_map`, no client can log in on the plain MQTT port. Remove"
                    + " `mqtt.port`, or use `verify`."
            )
        }
    }
}
