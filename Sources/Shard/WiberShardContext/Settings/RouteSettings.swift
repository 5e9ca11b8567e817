public import WiberAuth
public import WiberBase

/// The settings of a node that finds the other nodes through routes, as nats-server does.
///
/// The configuration of such a node lists only the node itself (docs/design/membership.md#routes).
public struct RouteSettings: Sendable {
    /// A user name and a password for the peer port.
    public struct Credentials: Equatable, Sendable {
        /// The user's name.
        public var user: String
        /// The password, or its bcrypt hash if the credentials are only checked.
        public var password: Secret

        /// Creates credentials.
        public init(user: String, password: Secret) {
            self.user = user
            self.password = password
        }
    }

    /// The peer port of a node, which may be this one.
    public struct Route: Equatable, Sendable {
        /// The address to dial.
        public var address: HostPort
        /// The credentials in the route's URL.
        public var credentials: Credentials?

        /// Creates a route.
        public init(address: HostPort, credentials: Credentials? = nil) {
            self.address = address
            self.credentials = credentials
        }
    }

    /// The name that all nodes must share; empty if this node accepts any name.
    public var clusterName = ""
    /// The IP address on which the peer port listens.
    public var listen = "0.0.0.0"
    /// The address at which other nodes reach the peer port.
    ///
    /// With `nil`, they use the address from which this node connects to them.
    public var advertised: HostPort?
    /// The `host` in INFO; `nil` for the host that `connect_urls` has.
    public var hostInInfo: String?
    /// The nodes to contact first.
    public var routes: [Route] = []
    /// The credentials that other nodes must present.
    public var required: Credentials?
    /// The number of nodes that a new cluster needs before it stores anything.
    public var founderCount = 3
    /// Whether the data directory is deleted at exit.
    public var hasTemporaryStore = false

    /// Creates settings without routes.
    public init() {}

    /// The credentials to present at `address`.
    public func credentials(for address: HostPort) -> Credentials? {
        routes.first { $0.address == address }?.credentials
            ?? (required?.password.isHash == false ? required : nil)
            ?? routes.lazy.compactMap(\.credentials).first
    }
}
