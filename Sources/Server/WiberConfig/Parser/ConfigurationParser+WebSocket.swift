import WiberAuth
import WiberBase
import WiberShardContext
import Yams

/// The `websocket` section, and the WebSocket keys of a node.
extension ConfigurationParser {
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
        guard let node else { return }
        let fields = reader.read(node, .webSocket) { key, value in
            switch key {
            case "ping_interval":
                configuration.limits.webSocketPingInterval = try value.pingInterval()
            case "no_auth_user": break
            case _: return try configuration.webSocket.set(key, to: value)
            }
            return true
        }
        if configuration.webSocketPorts.isEmpty {
            reader.warn(node, "`websocket` has no effect. Give the nodes a `websocket_port`.")
        }
        // A reload applies the other keys of the section.
        configuration.startupSettings["websocket"] = "\(configuration.webSocket)".hashValue
        parseGuest(fields?["no_auth_user"], on: [.webSocket], &configuration.access)
    }
}
