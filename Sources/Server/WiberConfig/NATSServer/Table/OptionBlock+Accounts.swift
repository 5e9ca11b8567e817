import WiberBase

/// The table of the keys below `accounts`.
extension OptionBlock {
    static let accounts = OptionBlock([.honored(ServerOption.anyName, "An account.", .account)])

    static let account = OptionBlock([
        .honored("users", "A list of the account's users.", .user),
        .honored(
            "users_file",
            "A password file of Mosquitto, with more users. Only Wiber has this key."
        ),
        .honored("default_permissions", "The permissions of users that have none.", .permissions),
        .honored("exports", "A list of the subjects that other accounts may import.", .export),
        .honored("imports", "A list of the subjects that come from other accounts.", .importRule),
        .honored("mappings maps", "The subject mappings of the account."),
        .honored("jetstream", "`enabled`, `disabled` or a block of limits.", .accountJetStream),
        .honored("limits", "The limits on the account's clients.", .accountLimits),
        .ignored("nkey", "Only the name identifies an account."),
        .ignored(
            "msg_trace trace_dest",
            "Only `\(Header.traceDestination)` starts the trace of a message."
        ),
    ])

    static let export = OptionBlock([
        .honored("stream", "The subjects of the messages that importers receive."),
        .honored("service", "The subjects of the requests that importers may send."),
        .honored("accounts", "The accounts that may import. Without any, all may."),
        .honored("account_token_position", "The token that must be the importer's name."),
        .honored("response response_type", "`singleton`, `stream` or `chunked`."),
        .honored(
            "response_threshold threshold response_max_time response_time",
            "The time in which replies are passed on, by default 2 minutes."
        ),
        .ignored("latency", "Wiber does not measure the latency of services."),
        .ignored("allow_trace", traceEnds),
    ])

    static let importRule = OptionBlock([
        .honored("stream", "A block with the `account` and the `subject` of a stream export."),
        .honored("service", "The same for a service export."),
        .honored("prefix", "The tokens that are put before the subjects of a stream."),
        .honored("to", "The subjects in this account."),
        .honored("share", "Give a service the details of the requesting client."),
        .ignored("allow_trace", traceEnds),
    ])

    static let accountLimits = OptionBlock([
        .honored("max_connections max_conn", "The account's connections in the cluster."),
        .honored("max_subscriptions max_subs", "The subscriptions of each connection."),
        .honored("max_payload max_pay", "The size of a message."),
        .honored("max_messages_per_second", "The rate on each server. Only Wiber has this key."),
        .honored("max_bytes_per_second", "The same in bytes. Only Wiber has this key."),
        .honored("max_users", "The number of stored users. Only Wiber has this key."),
        .honored("max_user_bytes", "Their total size. Only Wiber has this key."),
        .ignored("max_leafnodes max_leafs", "Leaf nodes have no limit of their own."),
    ])

    static let accountJetStream = OptionBlock([
        .honored("max_memory max_mem memory mem", "The total size of the memory streams."),
        .honored("max_file max_store max_disk store disk", "The total size of the file streams."),
        .honored("max_streams streams", "The number of streams."),
        .honored("max_consumers consumers", "The consumers of each stream."),
        .honored("max_ack_pending", "The highest `max_ack_pending` of a consumer."),
        .honored(
            "memory_max_stream_bytes mem_max_stream_bytes",
            "The highest `max_bytes` of a memory stream."
        ),
        .honored(
            "disk_max_stream_bytes store_max_stream_bytes",
            "The highest `max_bytes` of a file stream."
        ),
        .honored(
            "max_bytes_required max_stream_bytes max_bytes",
            "Whether every stream must set `max_bytes`."
        ),
        .ignored("cluster_traffic", "Replication uses no account."),
    ])

    private static let traceEnds = "The trace of a message ends at the border of its account."
}
