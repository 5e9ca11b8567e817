import NIOCore

/// The IP address on which a node listens, resolved once for all of its ports.
public struct BindAddress: Sendable {
    /// The name or address in the configuration.
    public let name: String
    /// The address to bind; the name itself if it cannot be resolved, so that binding reports why.
    public let ip: String

    /// Resolves `name`, and blocks until the resolver answers.
    public init(resolving name: String) {
        let resolved = try? SocketAddress.makeAddressResolvingHost(name, port: 0)
        // A literal address is kept as it is, because it may have an IPv6 scope.
        self.init(name: name, ip: name.contains(":") ? name : resolved?.ipAddress ?? name)
    }

    init(name: String, ip: String) {
        self.name = name
        self.ip = ip
    }

    /// Why the other nodes may be unable to connect, without a final period.
    ///
    /// - Returns: `nil` unless this is a loopback address and a peer may be on another machine.
    public func problem(forPeers hosts: [String]) -> String? {
        guard Self.isLoopback(ip),
            hosts.contains(where: { $0 != name && !Self.isLoopback($0) })
                || !Self.isLoopback(name) && hosts.contains(where: { $0 != name })
        else { return nil }
        let cause = name == ip ? "" : ", because \(name) resolves to it here (see /etc/hosts)"
        return "This node listens on the loopback address \(ip)\(cause). Nodes on other machines"
            + " cannot connect. Set the node's `listen` to its network address or to 0.0.0.0"
    }

    private static func isLoopback(_ host: String) -> Bool {
        let isAddress = (try? SocketAddress(ipAddress: host, port: 0)) != nil
        return host == "localhost" || host == "::1" || isAddress && host.hasPrefix("127.")
    }
}
