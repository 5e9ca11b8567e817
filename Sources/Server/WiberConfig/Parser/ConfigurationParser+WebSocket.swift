import WiberAuth
import WiberBase
import WiberShardContext
import Yams

/// The `websocket` section, and the WebSocket keys of a node.
extension ConfigurationParser {
    private static let webSocketKeys = [
        "allowed_origins", "same_origin", "compression", "handshake_timeout", "ping_interval",
        "no_auth_user", "user_cookie", "pass_cookie", "token_cookie", "jwt_cookie", "headers",
    ]

    /// Reads a node's port, and returns `nil` if it has none.
    mutating func parseWebSocketAddress(
        _ fields: [String: Node]
    ) -> (port: Int, advertised: HostPort?)? {
        let advertised = fields["websocket_advertise"]
        if advertised != nil, fields["websocket_port"] == nil {
            reader.error(advertised, "`websocket_advertise` needs `websocket_port`.")
        }
        return reader.integer(fields["websocket_port"], "websocket_port", in: 1...65_535).map {
            ($0, reader.address(advertised, "websocket_advertise", port: $0))
        }
    }

    /// Reads the section, after the nodes, the limits and the users.
    mutating func parseWebSocket(_ node: Node?, into configuration: inout ClusterConfiguration) {
        guard let node, let fields = reader.fields(node, "websocket", known: Self.webSocketKeys)
        else { return }
        if configuration.webSocketPorts.isEmpty {
            reader.warn(node, "`websocket` has no effect. Give the nodes a `websocket_port`.")
        }
        configuration.webSocket = parseWebSocketSettings(fields)
        // A reload applies the other keys of the section.
        configuration.startupSettings["websocket"] = "\(configuration.webSocket)".hashValue
        let interval = reader.timeout(fields["ping_interval"], "websocket.ping_interval")
        if let interval, interval < .milliseconds(100) {
            reader.error(fields["ping_interval"], "`ping_interval` must be from 100ms to 24h.")
        }
        configuration.limits.webSocketPingInterval = interval
        guard let name = reader.text(fields["no_auth_user"], "no_auth_user") else { return }
        guard let policy = configuration.access.replacingAnonymousUser(with: name) else {
            let text = "`no_auth_user` must name one of the `users`."
            return reader.error(fields["no_auth_user"], text)
        }
        configuration.access.setPolicy(policy, on: .webSocket)
    }

    private mutating func parseWebSocketSettings(_ fields: [String: Node]) -> WebSocketSettings {
        var settings = WebSocketSettings()
        let origins = reader.list(fields["allowed_origins"], "allowed_origins")
        if origins?.isEmpty == true {
            let text = "`allowed_origins` is empty. List an origin, or remove it to allow all."
            reader.error(fields["allowed_origins"], text)
        }
        for entry in origins ?? [] {
            guard let origin = WebSocketSettings.Origin(entry.scalar?.string ?? "") else {
                reader.error(entry, "Invalid origin: \(WebSocketSettings.Origin.syntax).")
                continue
            }
            settings.allowedOrigins.append(origin)
        }
        settings.requiresSameOrigin = reader.flag(fields["same_origin"], "same_origin") == true
        settings.compresses = reader.flag(fields["compression"], "compression") == true
        if let timeout = reader.timeout(fields["handshake_timeout"], "handshake_timeout") {
            settings.handshakeTimeout = timeout
        }
        settings.userCookie = reader.text(fields["user_cookie"], "user_cookie")
        settings.passwordCookie = reader.text(fields["pass_cookie"], "pass_cookie")
        settings.tokenCookie = reader.text(fields["token_cookie"], "token_cookie")
        settings.jwtCookie = reader.text(fields["jwt_cookie"], "jwt_cookie")
        settings.headers = fields["headers"].map { parseHeaders($0) } ?? []
        return settings
    }

    private mutating func parseHeaders(_ node: Node) -> [WebSocketSettings.Header] {
        guard let pairs = node.mapping else {
            reader.error(node, "Invalid headers: expected one `NAME: VALUE` per line.")
            return []
        }
        return pairs.compactMap { key, value in
            let header = value.scalar.flatMap {
                WebSocketSettings.Header(name: key.string ?? "", value: $0.string)
            }
            if header == nil {
                reader.error(key, "Invalid header: \(WebSocketSettings.Header.syntax).")
            }
            return header
        }
    }
}
