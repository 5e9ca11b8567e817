extension RouteParameter {
    static let onlyAccount = RouteParameter("acc", .text, "The only account to describe.")
    static let logPosition = RouteParameter("after", .unsigned, "The `next` of the last reply.")
    private static let subs = RouteParameter(
        "subs",
        .text,
        "`1` or `detail` to list subscriptions."
    )

    static let connz =
        paging + [
            onlyAccount, subs,
            RouteParameter("cid", .unsigned, "The ID of the only connection to list."),
            RouteParameter("state", .text, "`open`, `closed` or `any`."),
            RouteParameter("sort", .text, "The sort key, as in nats-server."),
            RouteParameter("user", .text, "The user whose connections to list."),
            RouteParameter("mqtt_client", .text, "The MQTT client ID whose connections to list."),
            RouteParameter("filter_subject", .text, "A pattern that must cover a subscription."),
        ]
    static let subsz =
        paging + [
            onlyAccount, subs,
            RouteParameter("test", .text, "A subject that the subscriptions must match."),
        ]
    static let leafz = [
        onlyAccount, subs, RouteParameter("offset", .unsigned, "The number of entries to skip."),
    ]
    static let jsz =
        paging + [
            onlyAccount, RouteParameter("accounts", .flag, "Whether to list the accounts."),
            RouteParameter("streams", .flag, "Whether to list the streams."),
            RouteParameter("consumers", .flag, "Whether to list the consumers."),
            RouteParameter("config", .flag, "Whether to include the settings."),
            RouteParameter("raft", .flag, "Whether to include the Raft groups."),
            RouteParameter(
                "stream-leader-only",
                .flag,
                "Whether to list only the streams led here."
            ), RouteParameter("leader-only", .flag, "Has an effect only in a `$SYS` request."),
        ]
    static let series = [
        RouteParameter("range", Schema(SeriesHistory.Range.self), "The span, by default `5m`."),
        RouteParameter("points", .unsigned, "The number of newest points to return."),
    ]
}
