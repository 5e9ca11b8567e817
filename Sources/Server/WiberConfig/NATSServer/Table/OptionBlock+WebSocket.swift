/// The table of the keys in `websocket`.
extension OptionBlock {
    static let webSocket = OptionBlock([
        .honored("listen", "The port, as `HOST:PORT` or `PORT`."),
        .honored("port", "The port. `-1` picks a free port."),
        .honored("host net", "The address to bind, by default 0.0.0.0."),
        .honored("advertise", "The address that WebSocket clients are given for this server."),
        .honored(
            "tls",
            "As the `tls` block, but `timeout` and `handshake_first` have no effect.",
            .webSocketTLS
        ),
        .honored("no_tls", "Permit a port without `tls`."),
        .honored("same_origin", "Admit only pages from the address that they connect to."),
        .honored(
            "allowed_origins allowed_origin allow_origins allow_origin origins origin",
            "Admit only pages from these origins."
        ),
        .honored("compression compress", "Accept permessage-deflate."),
        .honored("handshake_timeout", "The time limit of the handshakes, by default 5 seconds."),
        .honored("ping_interval", "Replaces the top-level value on this port."),
        .honored("authorization authentication", "The port's own login.", .webSocketAuthorization),
        .honored("no_auth_user", "Replaces the top-level value on this port."),
        .honored("user_cookie", "The cookie with the user's name."),
        .honored("pass_cookie", "The cookie with the password."),
        .honored("token_cookie", "The cookie with the token."),
        .honored("jwt_cookie", "The cookie with a user's JWT."),
        .honored("headers", "More headers for the reply to a handshake."),
    ])

    static let webSocketAuthorization = OptionBlock([
        .honored("user username", "The only user of the port."),
        .honored("password pass", "That user's password, as text or as a bcrypt hash."),
        .honored("token", "The only token of the port, as text or as a bcrypt hash."),
        .honored("timeout", "The time that a client has to send its credentials."),
    ])

    /// The first option with a name decides.
    private static let webSocketTLS = OptionBlock(
        [
            .ignored("timeout", "`handshake_timeout` includes the TLS handshake."),
            .ignored("handshake_first first immediate", "A WebSocket always starts with TLS."),
        ] + tls.options
    )
}
