public import WiberAuth
public import WiberBase

/// The settings for leaf node connections, apart from the TLS and the users of the port.
public struct LeafSettings: Equatable, Sendable {
    /// The usual port of a hub.
    public static let defaultPort = 7_422

    /// An address of a hub.
    public struct URL: Equatable, Sendable {
        /// The host and the port.
        public var address: HostPort
        /// Whether the scheme is `tls` or `wss`.
        public var requiresTLS = false
        /// The path in front of `/leafnode` if the scheme is `ws` or `wss`, and otherwise `nil`.
        public var webSocketPath: String?
        /// The user and the password, or the token, in front of the host.
        public var login = Login()

        /// Creates an address without TLS, WebSocket or credentials.
        public init(_ address: HostPort) { self.address = address }
    }

    /// The TLS settings of the connections to one hub.
    public struct RemoteTLS: Equatable, Sendable {
        /// The PEM file with this node's certificate chain, if the hub asks for one (`cert_file`).
        public var certificateFile: String?
        /// The PEM file with this node's private key (`key_file`).
        public var keyFile: String?
        /// The PEM file with the trusted authorities; `nil` for those of the system (`ca_file`).
        public var authorityFile: String?
        /// Whether the handshake precedes the hub's INFO (`handshake_first`).
        public var isFirst = false
        /// Whether the hub's certificate is accepted without a check (`insecure`).
        public var skipsVerification = false

        /// Creates settings that verify the hub with the system's authorities.
        public init() {}
    }

    /// A hub to which this node connects as a leaf.
    public struct Remote: Equatable, Sendable {
        /// The addresses of the hub's nodes, of which one is used at a time.
        public var urls: [URL]
        /// The local account that the connection joins to an account of the hub.
        public var account = AccountName.global
        /// The file with a user's JWT and seed (`credentials`).
        public var credentialsFile: String?
        /// The seed of an NKey (`nkey`).
        public var seed: Secret?
        /// `nil` unless TLS is configured, although the hub or a URL can still ask for it.
        public var tls: RemoteTLS?
        /// Whether this node acts as the hub, although it dials (`hub`).
        public var isHub = false
        /// The subjects that must not come from the hub (`deny_imports`).
        public var deniedImports: [ByteString] = []
        /// The subjects that must not go to the hub (`deny_exports`).
        public var deniedExports: [ByteString] = []
        /// Whether the URLs are tried in their order (`no_randomize`).
        public var keepsOrder = false
        /// The time limit for connecting and for the hub's first INFO (`first_info_timeout`).
        public var firstInfoTimeout = Instant.Span.seconds(2)

        /// Creates a remote of the global account.
        public init(urls: [URL]) { self.urls = urls }
    }

    /// The address to bind; `nil` for that of the client port.
    public var host: String?
    /// The port to bind; `nil` if the node accepts no leaves.
    public var port: Int?
    /// The address that leaves are given instead of the bound one (`advertise`).
    public var advertised: HostPort?
    /// Whether INFO lists the addresses of the hub's nodes (the opposite of `no_advertise`).
    public var advertisesNodes = true
    /// Whether the interest of one leaf is kept from the others (`isolate_leafnode_interest`).
    public var isolatesLeaves = false
    /// The account of a leaf that logs in without a user (`authorization.account`).
    public var account: AccountName?
    /// The time between two attempts to connect to a hub (`reconnect`).
    public var reconnectWait = Instant.Span.seconds(1)
    /// The hubs to connect to.
    public var remotes: [Remote] = []

    /// Creates settings without a port or remotes.
    public init() {}
}
