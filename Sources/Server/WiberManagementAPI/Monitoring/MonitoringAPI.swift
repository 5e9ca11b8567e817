package import WiberJSON

/// The routes for probes, metrics and the monitoring pages of NATS.
package struct MonitoringAPI: Sendable {
    package let healthz = Route<NoBody, ProbeResult>(
        .get,
        "/healthz",
        "Checks that the node and all its replicas work, with the parameters of nats-server.",
        access: .open,
        query: [
            RouteParameter(
                "js-enabled-only",
                .flag,
                "Whether to check only that the node is live."
            ), RouteParameter("js-enabled", .flag, "The same as `js-enabled-only`."),
            RouteParameter(
                "js-server-only",
                .flag,
                "Whether to check only that it accepts clients."
            ),
        ],
        options: .monitoring
    )
    package let livez = Route<NoBody, ProbeResult>(
        .get,
        "/livez",
        "Checks that the node is live.",
        access: .open,
        options: .monitoring
    )
    package let readyz = Route<NoBody, ProbeResult>(
        .get,
        "/readyz",
        "Checks that the node can serve clients, even if some topics are unavailable.",
        access: .open,
        options: .monitoring
    )
    package let metrics = Route<NoBody, RawBody>(
        .get,
        "/metrics",
        "Returns the node's metrics in the text format of Prometheus.",
        access: .readCluster,
        options: .monitoring
    )
    package let stats = Route<NoBody, NodeStats>(
        .get,
        "/api/stats",
        "Returns the node's traffic and latencies, and the totals of all topics.",
        access: .readCluster,
        options: [.monitoring, .betweenNodes]
    )
    package let logs = Route<NoBody, LogPage>(
        .get,
        "/api/logs",
        "Returns the latest 1,000 lines of the node's log.",
        access: .readCluster,
        query: [.logPosition],
        options: .betweenNodes
    )
    package let usage = Route<NoBody, UsageReport>(
        .get,
        "/api/usage",
        "Describes the node's disk space and budgets.",
        access: .readCluster,
        options: [.monitoring, .betweenNodes]
    )
    package let timez = Route<NoBody, TimeReport>(
        .get,
        "/timez",
        "Describes cluster time and the clocks of all nodes.",
        access: .readCluster,
        options: [.monitoring, .betweenNodes]
    )
    package let varz = Route<NoBody, JSONObject>(
        .get,
        "/varz",
        "Describes the node's settings and traffic.",
        access: .readCluster,
        options: .monitoring
    )
    package let connz = Route<NoBody, ConnectionPage>(
        .get,
        "/connz",
        "Lists the node's client connections.",
        access: .readCluster,
        query: RouteParameter.connz,
        options: [.monitoring, .betweenNodes]
    )
    package let subsz = Route<NoBody, JSONObject>(
        .get,
        "/subsz",
        "Describes the node's subscriptions.",
        access: .readCluster,
        query: RouteParameter.subsz,
        options: .monitoring
    )
    package let subscriptionsz = Route<NoBody, JSONObject>(
        .get,
        "/subscriptionsz",
        "Returns the same page as /subsz.",
        access: .readCluster,
        query: RouteParameter.subsz,
        options: .monitoring
    )
    package let routez = Route<NoBody, JSONObject>(
        .get,
        "/routez",
        "Lists the node's connections to other nodes.",
        access: .readCluster,
        options: .monitoring
    )
    package let jsz = Route<NoBody, JSONObject>(
        .get,
        "/jsz",
        "Describes the streams and consumers in the terms of JetStream.",
        access: .readCluster,
        query: RouteParameter.jsz,
        options: .monitoring
    )
    package let gatewayz = Route<NoBody, JSONObject>(
        .get,
        "/gatewayz",
        "Returns an empty list of gateways.",
        access: .readCluster,
        options: .monitoring
    )
    package let leafz = Route<NoBody, LeafPage>(
        .get,
        "/leafz",
        "Lists the node's connections to leaf nodes and hubs.",
        access: .readCluster,
        query: RouteParameter.leafz,
        options: [.monitoring, .betweenNodes]
    )
    package let accountz = Route<NoBody, JSONObject>(
        .get,
        "/accountz",
        "Lists the accounts, or describes one.",
        access: .readCluster,
        query: [.onlyAccount],
        options: .monitoring
    )
    package let accstatz = Route<NoBody, JSONObject>(
        .get,
        "/accstatz",
        "Returns the traffic of each account on the node.",
        access: .readCluster,
        query: [
            .onlyAccount,
            RouteParameter("accounts", .text, "An account to list, which can be repeated."),
            RouteParameter("unused", .flag, "Whether to list the accounts without clients."),
        ],
        options: .monitoring
    )
    package let series = Route<NoBody, SeriesHistory>(
        .get,
        "/api/series",
        "Returns the recent traffic and latencies of the cluster.",
        access: .readCluster,
        query: RouteParameter.series,
        options: .monitoring
    )
    package let topicSeries = Route<NoBody, SeriesHistory>(
        .get,
        "/api/topics/{name}/series",
        "Returns the recent rates and sizes of a topic.",
        access: .readAccount,
        query: RouteParameter.series,
        options: .monitoring
    )
    package let consumerSeries = Route<NoBody, SeriesHistory>(
        .get,
        "/api/topics/{name}/consumers/{consumer}/series",
        "Returns the recent rates and backlog of a consumer.",
        access: .readAccount,
        query: RouteParameter.series,
        options: .monitoring
    )
    package let seriesPart = Route<NoBody, JSONObject>(
        .get,
        "/api/series/part",
        "Returns the points of a series that this node has recorded.",
        access: .readCluster,
        query: RouteParameter.series + [
            RouteParameter("key", .text, "The series."),
            RouteParameter("end", .integer, "The number of the point after the last."),
        ],
        options: [.monitoring, .betweenNodes, .unpublished]
    )
}
