import WiberBase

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

/// The addresses at which clients reach a node, if they differ from the ones that nodes use.
///
///     byte  size  field
///     0     4+n   client  length u32, `host:port`; empty if not set
///     …     4+n   http
public struct AdvertisedAddresses: Equatable, Sendable {
    /// The address of the client port (`advertise`).
    public var client: HostPort?
    /// The address of the HTTP port (`http_advertise`).
    public var http: HostPort?

    /// Creates the addresses.
    public init(client: HostPort? = nil, http: HostPort? = nil) {
        self.client = client
        self.http = http
    }

    func encode(into bytes: inout [UInt8]) {
        for address in [client, http] { bytes.appendString(address?.description ?? "") }
    }

    /// Ignores an invalid address, because addresses are copied into other protocols.
    static func decode(_ reader: inout ByteReader) throws(CodecError) -> AdvertisedAddresses {
        let limit = HostName.lengthMax + "[]:65535".utf8.count
        return AdvertisedAddresses(
            client: HostPort(try reader.string(limit: limit), defaultPort: 0),
            http: HostPort(try reader.string(limit: limit), defaultPort: 0)
        )
    }
}
