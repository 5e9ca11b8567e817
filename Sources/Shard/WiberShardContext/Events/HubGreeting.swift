public import WiberAuth

/// The outcome of a ``ShardEffect/dialHub(_:_:url:)``, up to the point at which CONNECT is due.
public struct HubGreeting: Sendable {
    /// The hub's IP address and port.
    public var address: String
    /// The JSON of the hub's first INFO.
    public var info: [UInt8]
    /// The credentials for CONNECT, with the signature of the hub's nonce if they have a seed.
    public var login: Login
    /// `nil` if the connection is not encrypted.
    public var tlsVersion: String?

    /// Creates the greeting of a connection without TLS.
    public init(address: String, info: [UInt8], login: Login) {
        self.address = address
        self.info = info
        self.login = login
    }
}
