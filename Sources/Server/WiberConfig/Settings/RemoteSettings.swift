package import WiberAuth
package import WiberBase
package import WiberShardContext

/// Another cluster, Wiber or nats-server, whose streams this one reads as a client
/// (docs/design/copies.md#external-origins).
package struct RemoteSettings: Equatable, Sendable {
    /// The proof of this cluster's identity.
    package enum Login: Equatable, Sendable {
        case password(user: String, Secret)
        case token(Secret)
        /// The path of a file with an NKey seed.
        case nkey(path: String)
        /// The path of a `.creds` file, which has a JWT and a seed.
        case credentials(path: String)
    }

    /// The paths of the TLS files, which are read at each connection.
    package struct TLS: Equatable, Sendable {
        package var authorityFile: String?
        package var certificateFile: String?
        package var keyFile: String?
        package var isHandshakeFirst = false
    }

    /// The name by which mirrors and sources refer to the cluster.
    package var name: String
    /// The only account whose topics may copy from the cluster, with these credentials.
    package var account = AccountName.global
    /// The URLs of the servers, which have no credentials.
    package var urls: [String] = []
    /// `nil` if the remote needs no credentials.
    package var login: Login?
    /// `nil` if TLS is used only when a URL or a server asks for it.
    package var tls: TLS?
    /// The JetStream domain that requests must name, if any.
    package var domain: String?
    /// The first tokens of the subjects on which replies arrive; `nil` for `_INBOX`.
    package var inboxPrefix: String?
    /// The treatment of the remote's stored users by a standby.
    package var storedUsers = RemoteRoute.Users.undecided

    /// The part of the settings that the shard needs.
    package var route: RemoteRoute {
        var route = RemoteRoute(name: ByteString(name))
        route.account = account
        route.storedUsers = storedUsers
        if let domain { route.apiPrefix = "$JS.\(domain).API" }
        if let inboxPrefix { route.inboxPrefix = inboxPrefix }
        return route
    }
}
