import WiberAuth

/// The access that a route requires once authentication is on.
struct RouteRule: Sendable {
    /// The part of the cluster that a route reveals or changes.
    enum Scope: String {
        /// Nothing that belongs to an account.
        case shared
        /// One account, in which the route acts through ``Caller``.
        case account
        /// The nodes, or all accounts, so the user must oversee the cluster.
        case cluster
    }

    /// The lowest role that may use the route; `nil` if it needs no credentials.
    let role: Role?
    /// Whether permitted requests go to the audit log, as refused ones always do.
    let isAudited: Bool

    /// Looks up a route such as `GET /api/topics/{name}`; an unlisted one is for admins only.
    init(_ route: String) {
        (role, isAudited) =
            if Self.open.contains(route) {
                (nil, false)
            } else if Self.reading.contains(route) || Self.natsPages.contains(route) {
                (.reader, false)
            } else if Self.exporting.contains(route) || route == Self.link {
                (.reader, true)
            } else if Self.writing.contains(route) || Self.inspecting.contains(route) {
                (.operator, false)
            } else {
                (Self.managing.contains(route) ? .operator : .admin, true)
            }
    }

    /// The scope of a route; an unlisted one is only for the users who oversee the cluster.
    static func scope(of route: String) -> Scope {
        if open.contains(route) || shared.contains(route) || route == link { return .shared }
        if exporting.contains(route) || route == "GET /api/users" { return .account }
        return inAccount.contains(route) || writing.contains(route) || managing.contains(route)
            ? .account : .cluster
    }

    /// The route with which a user passes its login on to a browser.
    private static let link = "POST /api/login/link"

    /// Stands for every request that matches no route.
    static let notFound = "NotFound"

    /// Whether a route changes nothing, starts no process, and reveals no message and no log line.
    ///
    /// An unlisted route does not count as such.
    static func isMonitoring(_ route: String) -> Bool {
        monitoring.contains(route) || natsPages.contains(route)
    }

    private static let natsPages = Set(MonitoringRoutes.natsPaths.map { "GET " + $0 })

    private static let monitoring: Set<String> = [
        notFound, "GET /healthz", "GET /livez", "GET /readyz",
        "GET /", "GET /console.js", "GET /console.css",
        "GET /api/console", "GET /api/login", "GET /api/routes", "GET /api/topic-settings",
        "GET /metrics", "GET /timez", "GET /api/stats", "GET /api/cluster",
        "GET /api/nodes/{name}/stats", "GET /api/nodes/{name}/connz", "GET /api/nodes/{name}/timez",
        "GET /api/nodes/{name}/leafz", "GET /api/mqtt/sessions",
        "GET /api/doctor", "GET /api/usage", "GET /api/nodes/{name}/usage",
        "GET /api/accounts", "GET /api/topics", "GET /api/topics/{name}",
        "GET /api/consumers", "GET /api/topics/{name}/consumers",
        "GET /api/topics/{name}/consumers/{consumer}",
        "GET /api/series", "GET /api/series/part", "GET /api/topics/{name}/series",
        "GET /api/topics/{name}/consumers/{consumer}/series",
    ]

    private static let open: Set = [
        "GET /healthz", "GET /livez", "GET /readyz",
        "GET /", "GET /console.js", "GET /console.css",
        "GET /api/login", "POST /api/login", "POST /api/logout", "GET /api/login/nodes/{name}",
        "GET /api/login/start", "GET /api/login/callback",
    ]

    private static let reading = shared.union(inAccount).union([
        "GET /metrics", "GET /timez", "GET /api/stats", "GET /api/logs", "GET /api/accounts",
        "GET /api/nodes/{name}/stats", "GET /api/nodes/{name}/logs",
        "GET /api/nodes/{name}/connz", "GET /api/nodes/{name}/timez",
        "GET /api/nodes/{name}/leafz",
        "GET /api/usage", "GET /api/nodes/{name}/usage",
        "GET /api/guides", "GET /api/guides/{id}", "GET /api/series", "GET /api/series/part",
        "POST /api/sandboxes", "POST /api/sandboxes/{name}", "DELETE /api/sandboxes/{name}",
    ])

    private static let shared: Set<String> = [
        notFound, "GET /api/routes", "GET /api/console", "GET /api/topic-settings",
    ]

    /// The routes that read one account.
    private static let inAccount: Set = [
        "GET /api/cluster", "GET /api/doctor",
        "GET /api/topics", "GET /api/topics/{name}", "GET /api/topics/{name}/history",
        "GET /api/topics/{name}/messages", "GET /api/topics/{name}/messages/{sequence}",
        "GET /api/topics/{name}/search",
        "GET /api/topics/{name}/removed", "GET /api/topics/{name}/delayed",
        "GET /api/consumers", "GET /api/topics/{name}/consumers",
        "GET /api/topics/{name}/consumers/{consumer}",
        "GET /api/topics/{name}/consumers/{consumer}/reset", "GET /api/remotes",
        "GET /api/topics/{name}/consumers/{consumer}/unacked",
        "GET /api/topics/{name}/consumers/{consumer}/keys",
        "GET /api/topics/{name}/series", "GET /api/topics/{name}/consumers/{consumer}/series",
        "GET /api/account", "GET /api/buckets", "GET /api/objects/{name}", "GET /api/kv/{name}",
        "GET /api/kv/{name}/{key}", "GET /api/kv/{name}/{key}/history",
        "GET /api/mqtt/sessions", "GET /api/standby", "GET /api/standby/role",
    ]

    /// The routes with which a reader takes bulk data out of one account.
    private static let exporting: Set = [
        "GET /api/objects/{name}/{object}", "GET /api/kv/{name}/{key}/value",
        "GET /api/topics/{name}/messages/{sequence}/payload", "GET /api/subscribe",
    ]

    /// The routes that show the users and their permissions.
    private static let inspecting: Set = [
        "GET /api/users", "GET /api/connected", "GET /api/nodes/{name}/connected",
    ]

    /// The routes that write messages in one account.
    private static let writing: Set = [
        "POST /api/topics/{name}/messages", "POST /api/topics/{name}/import",
        "POST /api/kv/{name}/{key}", "DELETE /api/kv/{name}/{key}",
    ]

    /// The routes that manage the topics, consumers and sessions of one account.
    private static let managing: Set = [
        "POST /api/topics", "PATCH /api/topics/{name}", "DELETE /api/topics/{name}",
        "POST /api/topics/{name}/transfer", "POST /api/topics/{name}/move",
        "POST /api/topics/{name}/replicas", "POST /api/topics/{name}/purge",
        "DELETE /api/topics/{name}/messages/{sequence}",
        "POST /api/topics/{name}/delayed/{sequence}",
        "DELETE /api/topics/{name}/delayed/{sequence}",
        "GET /api/topics/{name}/backup", "POST /api/topics/{name}/restore",
        "POST /api/topics/{name}/restored", "POST /api/topics/{name}/activate",
        "POST /api/backups", "POST /api/standby", "DELETE /api/standby",
        "POST /api/standby/promote", "POST /api/standby/role",
        "POST /api/topics/{name}/promote", "POST /api/topics/{name}/sources",
        "PATCH /api/topics/{name}/sources/{source}", "DELETE /api/topics/{name}/sources/{source}",
        "POST /api/kv", "PATCH /api/kv/{name}", "DELETE /api/kv/{name}",
        "POST /api/objects", "PATCH /api/objects/{name}", "DELETE /api/objects/{name}",
        "PATCH /api/topics/{name}/consumers/{consumer}",
        "POST /api/topics/{name}/consumers/{consumer}/reset",
        "POST /api/topics/{name}/consumers", "DELETE /api/topics/{name}/consumers/{consumer}",
        "POST /api/topics/{name}/consumers/{consumer}/pause",
        "POST /api/topics/{name}/consumers/{consumer}/resume",
        "POST /api/topics/{name}/consumers/{consumer}/redrive",
        "POST /api/topics/{name}/consumers/{consumer}/unacked/{sequence}/retry",
        "POST /api/topics/{name}/consumers/{consumer}/unacked/{sequence}/terminate",
        "DELETE /api/mqtt/sessions/{id}",
        "PUT /api/objects/{name}/{object}", "DELETE /api/objects/{name}/{object}",
        "POST /api/publish", "POST /api/request",
    ]
}
