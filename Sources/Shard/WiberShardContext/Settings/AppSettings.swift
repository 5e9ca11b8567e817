public import WiberAuth
public import WiberBase

/// The settings of a node's HTTP port for applications, apart from TLS and the users.
public struct AppSettings: Equatable, Sendable {
    /// The port to bind.
    public var port = 0
    /// The web pages that may use the port (`allowed_origins`).
    public var allowedOrigins: [WebSocketSettings.Origin] = []
    /// Whether every web page may use the port, which `allowed_origins` states with `*`.
    public var allowsAnyOrigin = false
    /// The host names with a dot that requests without credentials may use, in lower case.
    public var allowedHosts: [ByteString] = []
    /// The start of the URLs of SQS queues, without a final slash; `nil` for a request's host.
    public var publicURL: ByteString?
    /// The proxies that may state a client's address.
    public var trustedProxies = TrustedProxies()

    /// Creates the default settings, which admit no web page.
    public init() {}
}
