/// The table of the keys in `mqtt` and `leafnodes`.
extension OptionBlock {
    static let mqtt = OptionBlock([
        .honored("listen", "The port, as `HOST:PORT` or `PORT`."),
        .honored("port", "The port. `-1` picks a free port."),
        .honored(
            "tls_port",
            "A port for TLS, beside which `port` is plain. Only Wiber has this key."
        ),
        .honored("host net", "The address to bind, by default 0.0.0.0."),
        .honored(
            "tls",
            "As the `tls` block. The longest `timeout` applies to all ports.",
            .mqttTLS
        ),
        .honored(
            "authorization authentication",
            "The port's own login, as in `websocket`.",
            .webSocketAuthorization
        ),
        .honored("no_auth_user", "Replaces the top-level value for MQTT."),
        .honored("ack_wait ackwait", "The time until a shared subscription's message is resent."),
        .honored(
            "max_ack_pending max_pending max_inflight",
            "The unacknowledged messages of a connection, up to 16,384."
        ),
        .honored("js_domain", "It must be the server's own domain."),
        .honored("stream_replicas", "The number of replicas of sessions and messages."),
        .honored(
            "consumer_inactive_threshold consumer_auto_cleanup",
            "The longest time for which a session outlives its connection."
        ),
        .honored("reject_qos2_publish", "Disconnect a client that publishes with QoS 2."),
        .honored("downgrade_qos2_subscribe", "Grant subscriptions at most QoS 1."),
        .honored(
            "max_queued_bytes",
            "The size of a session's queue, or `none`. Only Wiber has this key."
        ),
        .honored(
            "ack_denied_publishes",
            "Acknowledge and discard forbidden publishes of MQTT 3.1.1. Only Wiber has this key."
        ),
        .ignored("consumer_replicas", "Sessions have the replicas of `stream_replicas`."),
        .ignored("consumer_memory_storage", "Sessions are always stored on disk."),
        .ignored("js_api_timeout api_timeout", "MQTT does not use the JetStream API."),
    ])

    static let leaves = OptionBlock([
        .honored("listen", "The port for leaf nodes, as `HOST:PORT` or `PORT`."),
        .honored("port", "The port for leaf nodes. `-1` picks a free port."),
        .honored("host net", "The address to bind, by default 0.0.0.0."),
        .honored("advertise leafnode_advertise", "The address that leaf nodes are given."),
        .honored("no_advertise", "Do not tell leaf nodes the addresses of other servers."),
        .honored("tls", "As the `tls` block. The longest `timeout` applies to all ports.", .tls),
        .honored(
            "authorization",
            "The port's own users, in place of the server's.",
            .leafAuthorization
        ),
        .honored("isolate_leafnode_interest isolate", "Keep a leaf's interest from other leaves."),
        .honored("remotes", "A list of the hubs to connect to.", .leafRemote),
        .honored(
            "reconnect reconnect_delay reconnect_interval",
            "The time between two attempts to connect."
        ),
        .ignored("dial_timeout", ownDialTimeout),
        .ignored("compression", noCompression),
        .ignored("min_version minimum_version", "Leaf nodes of all versions are accepted."),
        .ignored("write_deadline", "The top-level `write_deadline` applies."),
        .ignored("write_timeout", "A leaf that misses `write_deadline` is always disconnected."),
    ])

    static let leafAuthorization = OptionBlock([
        .honored("user username", "The only user."),
        .honored("password pass", "That user's password, as text or as a bcrypt hash."),
        .honored("nkey", "The only public NKey."),
        .honored("account", "The account of that user, or of leaves that need no login."),
        .honored("users", "A list of users with `user`, `password` and `account`.", .leafUser),
        .honored("timeout", "The time that a leaf has to send its credentials."),
        proxyRequired,
    ])

    static let leafRemote = OptionBlock([
        .honored(
            "url urls",
            "The hub's URLs, with the scheme `nats-leaf`, `nats`, `tls`, `ws` or `wss`."
        ),
        .honored("account local", "The local account, by default `$G`."),
        .honored("credentials creds", "The file with a user's JWT and seed."),
        .honored("nkey seed", "The seed of a user's NKey."),
        .honored("tls", "Require TLS.", .remoteTLS),
        .honored("hub", "Act as the hub, although this server connects."),
        .honored("deny_imports deny_import", "The subjects that must not come from the hub."),
        .honored("deny_exports deny_export", "The subjects that must not go to the hub."),
        .honored("no_randomize dont_randomize", "Try the URLs in their order."),
        .honored("first_info_timeout", "The time that the hub has to send its `INFO`."),
        .honored("disabled", "Do not connect to this hub."),
        .ignored("dial_timeout", ownDialTimeout),
        .ignored("compression", noCompression),
        .ignored(
            "ws_compression ws_compress websocket_compression websocket_compress",
            noCompression
        ),
        .ignored("ws_no_masking websocket_no_masking", "Wiber always masks its frames."),
        .ignored("ignore_discovered_servers", "Set `no_advertise` on the hub instead."),
        .ignored(
            "jetstream_cluster_migrate js_cluster_migrate",
            "Leaders do not move when the hub is unreachable."
        ),
        .refused("isolate_leafnode_interest isolate", isolatesAll) { $0.isFalse },
        .refused("request_isolation", isolatesAll) { $0.isFalse },
        .refused("proxy", "Wiber does not connect through an HTTP proxy."),
    ])

    /// The keys of a remote's `tls` that differ from those of `tls`.
    static let remoteTLSChanges = OptionBlock([
        .honored("ca_file", "The authorities of the hub, by default those of the system."),
        .honored("insecure", "Accept any certificate of the hub."),
        .ignored("verify", "The hub's certificate is always verified."),
        .ignored("verify_and_map", "The hub's certificate does not select a user."),
        .ignored("timeout", "A hub always has 10 seconds for the handshake."),
        .refused("certs certificates", "Use `cert_file` and `key_file`."),
        .refused("min_version", "Wiber accepts TLS 1.2 from a hub. Set it on the hub.") {
            $0 == .text("1.2")
        },
    ])

    private static let remoteTLS = OptionBlock(remoteTLSChanges.options + tls.options)

    private static let mqttTLS = OptionBlock(
        [.ignored("handshake_first first immediate", "MQTT always starts with TLS.")] + tls.options
    )

    private static let leafUser = OptionBlock([
        .honored("user username", "The name."),
        .honored("password pass", "The password, as text or as a bcrypt hash."),
        .honored("account", "The account."),
        proxyRequired,
    ])

    private static let ownDialTimeout = "Wiber adapts the time limit for connecting to the link."
    private static let noCompression = "Traffic with leaf nodes is not compressed."
    private static let isolatesAll = "Set `isolate` in the hub's `leafnodes` block instead."
}
