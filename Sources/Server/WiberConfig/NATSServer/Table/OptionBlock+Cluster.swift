/// The table of the keys in the `cluster` block.
extension OptionBlock {
    static let cluster = OptionBlock([
        .honored("name", "The name that all servers of the cluster share."),
        .honored("listen", "The port for other servers, as `HOST:PORT` or `PORT`."),
        .honored("port", "The port for other servers. Without one, the server runs alone."),
        .honored("host net", "The address to bind for that port."),
        .honored("routes", "The URLs of other servers. They may include this one."),
        .honored("advertise cluster_advertise", "The address that other servers are given."),
        .honored("no_advertise", "Leave `connect_urls` out of `INFO`."),
        .honored("authorization", "The credentials that other servers need.", routeAuthorization),
        .honored("tls", "TLS between the servers, with certificates on both sides.", routeTLS),
        .refused("permissions", noRoutePermissions),
        .ignored("connect_retries", ownRetries),
        .ignored("connect_backoff", ownRetries),
        .ignored("pool_size", ownLinks),
        .ignored("accounts", ownLinks),
        .ignored("compression", "Traffic between servers is not compressed."),
        .ignored("ping_interval", ownHeartbeats),
        .ignored("ping_max", ownHeartbeats),
        .ignored("write_deadline", ownHeartbeats),
        .ignored("write_timeout", ownHeartbeats),
    ])

    static let routeAuthorization = OptionBlock([
        .honored("user username", "The user in the route URLs."),
        .honored("password pass", "That user's password, as text or as a bcrypt hash."),
        .ignored("timeout", "Another server always has 10 seconds to send its credentials."),
        .refused("users", onlyOneUser),
        .refused("token", onlyOneUser),
        .refused("auth_callout auth_hook", onlyOneUser),
        .refused("default_permissions default_permission permissions", noRoutePermissions),
    ])

    /// The keys of `cluster.tls` that differ from those of `tls`.
    static let routeTLSChanges = OptionBlock([
        .honored("insecure", "Accept a certificate that is not for the route's host."),
        .refused("verify_and_map", "A server's certificate does not select a user.") {
            $0.isFalse
        },
        .ignored("handshake_first first immediate", "Servers always start with the handshake."),
        .ignored("timeout", "Servers always have at least 5 seconds for a handshake."),
    ])

    private static let routeTLS = OptionBlock(
        routeTLSChanges.options + tls.options.filter { routeTLSChanges[$0.name] == nil }
    )

    private static let noRoutePermissions =
        "Wiber does not restrict the subjects between servers. Give the users permissions instead."
    private static let onlyOneUser = "Servers authenticate with `user` and `password`."
    private static let ownRetries = "Wiber retries each server about once a second."
    private static let ownLinks = "Each pair of servers has two connections."
    private static let ownHeartbeats = "Heartbeats detect a server that does not respond."
}
