import Glibc
import NIOCore

/// Where to listen.
public struct ListenAddress: Sendable, CustomStringConvertible {
    /// Who connects there.
    public enum Purpose: Sendable {
        /// Clients.
        case clients
        /// The other nodes of the cluster.
        case nodes
        /// Browsers and monitoring.
        case http

        /// The key of a node's port in the configuration.
        var key: String {
            switch self {
            case .clients: "port"
            case .nodes: "rpc_port"
            case .http: "http_port"
            }
        }
    }

    /// The address to bind.
    public var host: String
    /// The port to bind; 0 for one that is free.
    public var port: Int
    /// Who connects there.
    public var purpose: Purpose

    /// Where to listen.
    public init(host: String, port: Int, purpose: Purpose = .clients) {
        self.host = host
        self.port = port
        self.purpose = purpose
    }

    /// `host:port`.
    public var description: String { "\(host):\(port)" }
}

/// Why a port cannot be had.
public struct ListenError: Error, CustomStringConvertible {
    /// Which one.
    public var address: ListenAddress
    /// What is wrong, and what to do.
    public var description: String

    /// A port that cannot be had, because of what the system said.
    public init(address: ListenAddress, cause: any Error) {
        self.address = address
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
