import Glibc
import NIOCore

/// A host and port to listen on.
public struct ListenAddress: Sendable, CustomStringConvertible {
    /// The kind of connections that a port accepts.
    public enum Purpose: Sendable {
        /// NATS and text-protocol clients.
        case clients
        /// The other nodes of the cluster.
        case nodes
        /// Browsers and monitoring.
        case http
        /// Clients that use WebSocket.
        case webSocket
        /// MQTT clients on their only port, which uses TLS if MQTT has TLS settings.
        case mqtt
        /// MQTT clients without TLS, beside ``secureMQTT``.
        case plainMQTT
        /// MQTT clients with TLS, on a port of their own.
        case secureMQTT
        /// Leaf nodes.
        case leaves
        /// Applications that use plain HTTP.
        case applications

        /// The key of a node's port in the configuration.
        var key: String {
            switch self {
            case .clients: "port"
            case .nodes: "rpc_port"
            case .http: "http_port"
            case .webSocket: "websocket_port"
            case .mqtt, .plainMQTT: "mqtt_port"
            case .secureMQTT: "mqtt_tls_port"
            case .leaves: "leafnode_port"
            case .applications: "app_port"
            }
        }
    }

    /// The address to bind.
    public var host: String
    /// The port to bind, or 0 for any free port.
    public var port: Int
    /// The kind of connections, which error messages use to name the setting.
    public var purpose: Purpose

    /// Creates an address without resolving or validating it.
    public init(host: String, port: Int, purpose: Purpose = .clients) {
        self.host = host
        self.port = port
        self.purpose = purpose
    }

    /// `host:port`.
    public var description: String { "\(host):\(port)" }
}

/// A failure to bind a port.
public struct ListenError: Error, CustomStringConvertible {
    /// The address that could not be bound.
    public var address: ListenAddress
    /// The cause alone, such as "Address already in use".
    public var reason: String
    /// The cause, with advice for the operator.
    public var description: String

    /// Explains the error that binding `address` has thrown.
    public init(address: ListenAddress, cause: any Error) {
        self.address = address
        reason = (cause as? IOError).map { String(cString: strerror($0.errnoCode)) } ?? "\(cause)"
        let key = address.purpose.key
        description =
            switch (cause as? IOError)?.errnoCode {
            case EADDRINUSE:
                "Port \(address.port) on \(address.host) is in use by another program. Stop"
                    + " that program, or change this node's `\(key)`."
            case EACCES:
                "Permission denied for port \(address.port) on \(address.host). Set this"
                    + " node's `\(key)` to 1024 or higher."
            case EADDRNOTAVAIL:
                "Cannot listen on port \(address.port): \(address.host) is not an address of"
                    + " this machine. Set the node's `listen` to a local address or to 0.0.0.0."
            default:
                "Cannot listen on \(address) (`\(key)`): \(cause). Check the node's `host`,"
                    + " `listen` and `\(key)`."
            }
    }
}
