/// The pages and fields that prometheus-nats-exporter and KEDA read, and the figures beside them.
///
/// List no subject, nothing that identifies a user, and no free text such as a description.
extension PublicPage {
    /// The pages by their routes.
    static let all: [String: PublicPage] = [
        "GET /varz": PublicPage(parameters: [], fields: varz),
        "GET /connz": PublicPage(
            parameters: ["acc", "cid", "state", "sort", "offset", "limit"],
            fields: PublicFields(
                "server_id now num_connections total offset limit",
                ["connections": connection]
            )
        ),
        "GET /subsz": subsz,
        "GET /subscriptionsz": subsz,
        "GET /routez": PublicPage(
            parameters: [],
            fields: PublicFields("server_id now server_name num_routes", ["routes": route])
        ),
        "GET /gatewayz": PublicPage(
            parameters: [],
            fields: PublicFields(
                "server_id now",
                ["outbound_gateways": PublicFields(""), "inbound_gateways": PublicFields("")]
            )
        ),
        "GET /leafz": PublicPage(
            parameters: ["acc", "offset"],
            fields: PublicFields("server_id now leafnodes", ["leafs": leaf])
        ),
        "GET /accountz": PublicPage(
            parameters: ["acc"],
            fields: PublicFields(
                "server_id now system_account accounts",
                ["account_detail": account]
            )
        ),
        "GET /accstatz": PublicPage(
            parameters: ["acc", "accounts", "unused"],
            fields: PublicFields("server_id now", ["account_statz": accountUse])
        ),
        "GET /jsz": PublicPage(
            parameters: [
                "acc", "accounts", "streams", "consumers", "config", "raft", "offset", "limit",
                "stream-leader-only",
            ],
            fields: jsz,
            asksOtherNodes: true
        ),
    ]

    // MARK: The node

    private static let varz = PublicFields(
        """
        server_id server_name version wiber_version git_commit proto host port auth_required
        tls_required tls_verify tls_cert_not_after max_connections ping_interval ping_max http_host
        http_port https_port http_base_path max_control_line max_payload max_pending
        max_subscriptions max_topics client_memory client_memory_used write_deadline
        lame_duck_duration auth_timeout tls_timeout connect_urls ws_connect_urls start now uptime
        mem cores gomaxprocs cpu connections total_connections routes remotes leafnodes in_msgs
        in_bytes out_msgs out_bytes slow_consumers stale_connections subscriptions system_account
        config_load_time
        """,
        [
            "cluster": PublicFields("name addr cluster_port urls tls_cert_not_after"),
            "jetstream": PublicFields(
                "",
                [
                    "config": jetStreamSettings, "meta": cluster,
                    "stats": PublicFields(usage + " accounts ha_assets", ["api": api]),
                ]
            ),
            "websocket": PublicFields("host port no_tls compression"),
            "mqtt": PublicFields("host port auth_timeout tls_timeout ack_wait max_ack_pending"),
            "leaf": PublicFields("host port auth_timeout tls_required tls_verify"),
            "slow_consumer_stats": PublicFields("clients routes gateways leafs"),
            "http_req_stats": PublicFields(
                (MonitoringRoutes.natsPaths + HealthRoutes.paths).joined(separator: " ")
            ),
        ]
    )

    // MARK: Connections and accounts

    /// A client's address, name, language and version are left out, since they can identify a user.
    private static let connection = PublicFields(
        """
        cid kind type account start last_activity stop reason rtt uptime idle pending_bytes slow
        in_msgs out_msgs in_bytes out_bytes subscriptions tls_version
        """
    )

    private static let route = PublicFields(
        """
        rid remote_id remote_name did_solicit is_configured ip port start last_activity idle rtt
        pending_size subscriptions
        """
    )

    /// The exporter labels a server by its name and address, and fails if two labels are equal.
    private static let leaf = PublicFields(
        """
        id name is_spoke is_isolated is_standby account ip port rtt in_msgs out_msgs in_bytes
        out_bytes subscriptions compression
        """
    )

    private static let matches: String =
        "num_subscriptions num_inserts num_removes num_cache num_matches cache_hit_rate"
        + " max_fanout avg_fanout"

    private static let subsz = PublicPage(
        parameters: ["acc"],
        fields: PublicFields("server_id now " + matches)
    )

    private static let account = PublicFields(
        """
        account_name update_time is_system expired complete jetstream_enabled leafnode_connections
        client_connections subscriptions
        """,
        ["sublist_stats": PublicFields(matches)]
    )

    private static let accountUse = PublicFields(
        "acc name conns leafnodes total_conns num_subscriptions slow_consumers",
        ["sent": PublicFields("msgs bytes"), "received": PublicFields("msgs bytes")]
    )

    // MARK: JetStream

    private static let usage = "memory storage reserved_memory reserved_storage"
    private static let api = PublicFields("level total errors")
    private static let jetStreamSettings = PublicFields("max_memory max_storage sync_always domain")

    private static let cluster = PublicFields(
        "name leader leader_since raft_group peer cluster_size",
        ["replicas": PublicFields("name current offline active lag peer")]
    )

    private static let jsz = PublicFields(
        """
        server_id now disabled \(usage) accounts ha_assets streams streams_leader consumers
        consumers_leader messages bytes total
        """,
        [
            "api": api, "config": jetStreamSettings, "meta_cluster": cluster,
            "account_details": PublicFields(
                "name id " + usage,
                ["api": api, "stream_detail": stream]
            ),
        ]
    )

    private static let stream = PublicFields(
        "name created stream_raft_group wiber_consumers_unavailable",
        [
            "cluster": cluster, "mirror": origin, "sources": origin, "consumer_detail": consumer,
            "state": PublicFields(
                """
                messages bytes first_seq first_ts last_seq last_ts num_subjects num_deleted
                consumer_count
                """
            ),
            "config": PublicFields(
                """
                name retention storage discard num_replicas max_consumers max_msgs max_bytes
                max_age max_msgs_per_subject max_msg_size
                """
            ),
        ]
    )

    /// The exporter needs `external.api` to tell two origins with the same name apart.
    private static let origin = PublicFields("name lag active", ["external": PublicFields("api")])

    private static let position = PublicFields("consumer_seq stream_seq last_active")

    private static let consumer = PublicFields(
        """
        stream_name name created ts num_ack_pending num_redelivered num_waiting num_pending
        push_bound paused pause_remaining
        """,
        [
            "cluster": cluster, "delivered": position, "ack_floor": position,
            "config": PublicFields(
                "name durable_name ack_policy ack_wait max_deliver max_waiting max_ack_pending"
            ),
        ]
    )
}
