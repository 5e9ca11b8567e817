public import WiberAuth
public import WiberBase
public import WiberPeerProtocol

/// The name and the addresses of one node.
public struct NodeAddress: Equatable, Sendable {
    /// The node's `id` in the configuration file.
    public var name: String
    /// The host that other nodes dial.
    public var host: String
    /// The client port.
    public var port: Int
    /// The port for other nodes; `nil` for a node without a cluster.
    public var rpcPort: Int?
    /// The HTTP port.
    public var httpPort: Int
    /// The address to bind.
    public var listen: String
    /// The addresses that clients are given, which nodes never use to reach each other.
    public var advertised = AdvertisedAddresses()

    /// The address at which clients reach the client port.
    public var forClients: HostPort { advertised.client ?? HostPort(host: host, port: port) }
    /// The address at which clients reach the HTTP port.
    public var forHTTPClients: HostPort { advertised.http ?? HostPort(host: host, port: httpPort) }
    /// The names under which clients and other nodes reach this node.
    public var hosts: [String] { [host, forClients.host, forHTTPClients.host] }

    /// The address at which clients reach a port; `nil` if the node does not have the port.
    public func forClients(of port: ClientPort) -> HostPort? {
        guard port == .webSocket else { return forClients }
        guard var address = advertised.webSocket else { return nil }
        if ["0.0.0.0", "::"].contains(address.host) { address.host = forClients.host }
        return address
    }

    /// Creates an address that advertises nothing else to clients.
    public init(
        name: String,
        host: String,
        port: Int,
        rpcPort: Int?,
        httpPort: Int,
        listen: String
    ) {
        self.name = name
        self.host = host
        self.port = port
        self.rpcPort = rpcPort
        self.httpPort = httpPort
        self.listen = listen
    }
}
