/// The table of the keys for TLS and users.
extension OptionBlock {
    static let tls = OptionBlock([
        .honored("cert_file", "The server's certificate chain."),
        .honored("key_file", "The certificate's private key."),
        .honored("certs certificates", "A list with one pair of `cert_file` and `key_file`."),
        .honored("ca_file", "The authorities that sign the other side's certificates."),
        .honored("verify", "Require a client certificate."),
        .honored("verify_and_map", "Also select the user by a name in that certificate."),
        .honored("timeout", "The time limit of a handshake."),
        .honored("handshake_first first immediate", "Start the handshake before `INFO`."),
        .honored("min_version", "`1.2` or `1.3`."),
        .ignored("cipher_suites", strongCiphers),
        .ignored("allow_insecure_cipher_suites", strongCiphers),
        .ignored("curve_preferences", "The TLS library selects the curve."),
        .ignored("connection_rate_limit", "Wiber paces handshakes itself."),
        .ignored("insecure", "Certificates are always verified."),
        .refused("pinned_certs", "Wiber does not pin certificates. Use an authority of your own."),
        .refused("ocsp_peer", "Wiber does not check whether a certificate is revoked.") {
            $0.isFalse || $0["verify"]?.isFalse == true
        },
        .refused("verify_cert_and_check_known_urls", "Wiber does not compare these names.") {
            $0.isFalse
        },
        .refused("cert_store", noCertificateStore),
        .refused("cert_match", noCertificateStore),
        .refused("cert_match_by", noCertificateStore),
        .refused("ca_certs_match", noCertificateStore),
        .ignored("cert_match_skip_invalid", "It applies only with `cert_store`."),
    ])

    static let authorization = OptionBlock([
        .honored("user username", "The only user."),
        .honored("password pass", "That user's password, as text or as a bcrypt hash."),
        .honored("token", "The only token, as text or as a bcrypt hash."),
        .honored("users", "A list of users.", .user),
        .honored(
            "users_file",
            "A password file of Mosquitto, with more users. Only Wiber has this key."
        ),
        .honored(
            "default_permissions default_permission permissions",
            "The permissions of users that have none.",
            .permissions
        ),
        .honored("timeout", "The time that a client has to send its credentials."),
        .honored(
            "auth_callout auth_hook",
            "The [service](../how-to/manage-users.md#use-an-auth-callout) that decides about logins.",
            .callout
        ),
        proxyRequired,
    ])

    static let user = OptionBlock([
        .honored("user username", "The name."),
        .honored(
            "password pass",
            "The password, as text, as a bcrypt hash or as a hash of Mosquitto."
        ),
        .honored("nkey", "The public NKey, in place of a name and a password."),
        .honored("permissions permission authorization", "The user's subjects.", .permissions),
        .honored(
            "allowed_connection_types connection_types clients",
            "`STANDARD` (the client and HTTP ports), `WEBSOCKET`, `MQTT`, `MQTT_WS`, `LEAFNODE`"
                + " or `LEAFNODE_WS`."
        ),
        proxyRequired,
    ])

    static let permissions = OptionBlock([
        .honored("publish pub import", "A subject, a list, or a block with `allow` and `deny`."),
        .honored("subscribe sub export", "The same. A queue group may follow a subject."),
        .honored("allow_responses publish_allow_responses", "Permit replies.", .responses),
    ])

    static let responses = OptionBlock([
        .honored("max max_msgs max_messages max_responses", "The replies to one request."),
        .honored("expires expiration ttl", "The time in which replies are permitted."),
    ])

    static let proxyRequired =
        ServerOption.refused("proxy_required", "Clients could bypass the proxy.") { $0.isFalse }
    private static let strongCiphers = "Wiber always uses ECDHE with AES-GCM or ChaCha20."
    private static let noCertificateStore =
        "The certificate store of Windows is not available. Use `cert_file` and `key_file`."
}
