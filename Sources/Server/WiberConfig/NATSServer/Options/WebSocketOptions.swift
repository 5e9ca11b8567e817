import WiberAuth
package import WiberBase
package import WiberShardContext

/// The `websocket` block.
struct WebSocketOptions: Equatable, Sendable {
    /// The settings, with a port of 0 for none, or ``NATSServerOptions/anyPort``.
    fileprivate var settings = WebSocketSettings()
    fileprivate var advertised: String?
    private var tls = TLSOptions()
    private var allowsPlainText = false
    private var pingInterval: Instant.Span?
    private var login = PortLogin()

    /// Whether a client's certificate selects its user.
    var mapsUsers: Bool { settings.port != 0 && tls.mapsUsers }
    /// The settings that a reload cannot change.
    var startupText: String { "\(settings) \(advertised ?? "") \(tls)" }

    /// Applies one key that ``OptionBlock/webSocket`` honors, by its usual name.
    mutating func set(_ key: String, to value: SettingValue) throws(OptionError) -> Bool {
        switch key {
        case "listen": (settings.host, settings.port) = try value.address()
        case "port": settings.port = try value.port()
        case "host": settings.host = try value.host()
        case "advertise":
            advertised = try value.optionalString()
            guard advertised.map({ HostPort($0, defaultPort: 1) != nil }) != false else {
                throw OptionError("expected HOST or HOST:PORT, without a scheme")
            }
        case "tls":
            tls.isEnabled = true
            try value.read { try tls.set($0, to: $1) }
        case "no_tls": allowsPlainText = try value.flag()
        case "same_origin": settings.requiresSameOrigin = try value.flag()
        case "allowed_origins": settings.allowedOrigins = try value.items.map(Self.origin)
        case "compression": settings.compresses = try value.flag()
        case "handshake_timeout":
            settings.handshakeTimeout = try value.duration(or: settings.handshakeTimeout)
        case "ping_interval": pingInterval = try value.optionalDuration()
        case "authorization", "no_auth_user": return try login.set(key, to: value)
        case "user_cookie": settings.userCookie = try value.optionalString()
        case "pass_cookie": settings.passwordCookie = try value.optionalString()
        case "token_cookie": settings.tokenCookie = try value.optionalString()
        case "jwt_cookie": settings.jwtCookie = try value.optionalString()
        case "headers": settings.headers = try Self.headers(value)
        case _: return false
        }
        return true
    }

    /// Checks the block, and adds the port's TLS settings, users and limits to a configuration.
    func apply(
        to cluster: inout ClusterConfiguration,
        _ authorization: AuthorizationOptions,
        mapsCertificates: Bool
    ) throws(OptionError) {
        guard settings.port != 0 else { return }
        cluster.tls.webSocket = try tls.settings().clients
        guard cluster.tls.webSocket != nil || allowsPlainText else {
            throw OptionError("websocket requires TLS configuration. Add `tls`, or `no_tls: true`.")
        }
        cluster.webSocket = settings
        cluster.webSocket.host = host
        for node in cluster.nodes { cluster.webSocketPorts[node.name] = settings.port }
        cluster.limits.webSocketPingInterval = pingInterval
        try login.apply(
            to: &cluster.access,
            on: [.webSocket],
            authorization,
            mapsCertificates: mapsCertificates,
            names: ("websocket", "WebSocket")
        )
    }

    /// As on nats-server, the client port's address is not the default.
    fileprivate var host: String { settings.host ?? "0.0.0.0" }

    private static func origin(
        _ value: SettingValue
    ) throws(OptionError) -> WebSocketSettings.Origin {
        guard let origin = WebSocketSettings.Origin(try value.string()) else {
            throw OptionError(WebSocketSettings.Origin.syntax)
        }
        return origin
    }

    private static func headers(
        _ value: SettingValue
    ) throws(OptionError) -> [WebSocketSettings.Header] {
        guard case .map(let settings) = value else { throw OptionError("expected a block in { }") }
        return try settings.map { setting throws(OptionError) in
            let text = try setting.value.string()
            guard let header = WebSocketSettings.Header(name: setting.key, value: text) else {
                throw OptionError(WebSocketSettings.Header.syntax)
            }
            return header
        }
    }
}

extension NATSServerOptions {
    /// The address of the WebSocket port, whose number may be ``anyPort``; `nil` for none.
    package var webSocketAddress: HostPort? {
        let port = webSocket.settings.port
        return port == 0 ? nil : HostPort(host: webSocket.host, port: port)
    }

    /// Gives a node the WebSocket port that has been reserved for it.
    package func serveWebSockets(on host: String, _ port: Int, in node: inout NodeConfiguration) {
        var settings = webSocket.settings
        (settings.host, settings.port) = (host, port)
        let advertised = webSocket.advertised.flatMap { HostPort($0, defaultPort: port) }
        node.serveWebSockets(settings, advertised: advertised)
    }
}

extension SettingValue {
    /// The ports that a list of connection types permits; an empty list permits all.
    func clientPorts() throws(OptionError) -> [ClientPort] {
        guard !isEmpty else { return ClientPort.allCases }
        var ports: [ClientPort] = []
        for item in items {
            switch try item.string().uppercased() {
            case "STANDARD": ports.append(.standard)
            case "WEBSOCKET": ports.append(.webSocket)
            case "MQTT": ports.append(.mqtt)
            case "MQTT_WS": ports.append(.mqttWebSocket)
            case "LEAFNODE": ports.append(.leaf)
            case "LEAFNODE_WS": ports.append(.leafWebSocket)
            case "IN_PROCESS": break
            case _: throw OptionError("expected connection types such as STANDARD and WEBSOCKET")
            }
        }
        return ports
    }
}
