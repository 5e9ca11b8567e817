import Glibc

/// The host and port of a server.
package struct ServerAddress: Sendable, Equatable, CustomStringConvertible {
    /// A host name or IP address.
    package var host: String
    /// The TCP port, from 1 to 65535.
    package var port: Int

    /// Creates an address without validating it.
    package init(host: String, port: Int) {
        self.host = host
        self.port = port
    }

    /// `host:port`.
    package var description: String { host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)" }

    /// Parses a comma-separated list of `nats://HOST:PORT`, `HOST:PORT`, `HOST` or `[::1]:PORT`.
    ///
    /// - Throws: ``ClientError/badAddress(_:)``
    package static func list(_ text: String) throws -> [ServerAddress] {
        try Servers(text).addresses
    }

    /// Whether traffic to this address stays on this machine.
    var isLoopback: Bool {
        var address = in_addr()
        return ["localhost", "::1"].contains(host.lowercased())
            || host.hasPrefix("127.") && inet_pton(AF_INET, host, &address) == 1
    }
}
