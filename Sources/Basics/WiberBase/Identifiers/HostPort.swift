/// A host name or IP address, and a port.
public struct HostPort: Equatable, Sendable, CustomStringConvertible {
    /// The name or address, without brackets.
    public var host: String
    /// The TCP port.
    public var port: Int

    /// Creates an address.
    public init(host: String, port: Int) {
        self.host = host
        self.port = port
    }

    /// Parses `HOST`, `HOST:PORT`, an IPv6 address, or `[IPV6]:PORT`.
    public init?(_ text: String, defaultPort: Int) {
        var host = text[...]
        var port: Int? = defaultPort
        let hasPort = text.count { $0 == ":" } == 1 || text.hasPrefix("[") && !text.hasSuffix("]")
        if hasPort, let colon = text.lastIndex(of: ":") {
            host = text[..<colon]
            port = Int(text[colon...].dropFirst())
        }
        if host.hasPrefix("["), host.hasSuffix("]") { host = host.dropFirst().dropLast() }
        guard let port, (1...65_535).contains(port), HostName.isValid(String(host)) else {
            return nil
        }
        self.init(host: String(host), port: port)
    }

    /// `host:port`, with brackets around an IPv6 address.
    public var description: String { host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)" }
}
