public import WiberBase

/// The addresses at which clients reach a node, if they differ from the ones that nodes use.
///
///     byte  size  field
///     0     4+n   client  length u32, `host:port`; empty if not set
///     …     4+n   http
///     …     4+n   webSocket
public struct AdvertisedAddresses: Equatable, Sendable {
    /// The address of the client port (`advertise`).
    public var client: HostPort?
    /// The address of the HTTP port (`http_advertise`).
    public var http: HostPort?
    /// The address of the WebSocket port; `nil` only if the node has none.
    public var webSocket: HostPort?

    /// Creates the addresses.
    public init(client: HostPort? = nil, http: HostPort? = nil, webSocket: HostPort? = nil) {
        self.client = client
        self.http = http
        self.webSocket = webSocket
    }

    func encode(into bytes: inout [UInt8]) {
        for address in [client, http, webSocket] { bytes.appendString(address?.description ?? "") }
    }

    /// Ignores an invalid address, because addresses are copied into other protocols.
    static func decode(_ reader: inout ByteReader) throws(CodecError) -> AdvertisedAddresses {
        let limit = HostName.lengthMax + "[]:65535".utf8.count
        return AdvertisedAddresses(
            client: HostPort(try reader.string(limit: limit), defaultPort: 0),
            http: HostPort(try reader.string(limit: limit), defaultPort: 0),
            webSocket: HostPort(try reader.string(limit: limit), defaultPort: 0)
        )
    }
}
