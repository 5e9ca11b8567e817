/// A sample request for one HTTP route, and the access that it needs.
struct HTTPRouteCase {
    /// The lowest role, or `nil` for an open route.
    var role: String?
    let route: String
    let name: String
    let query: String
    let body: String
    /// The status for a user with that role.
    let status: Int
    /// Whether the request would reach a message that the restricted user is denied.
    let isDenied: Bool

    init(
        _ route: String,
        name: String = "orders",
        query: String = "",
        body: String = "{}",
        status: Int = 200,
        isDenied: Bool = false
    ) {
        (self.route, self.name, self.query) = (route, name, query)
        (self.body, self.status, self.isDenied) = (body, status, isDenied)
    }

    /// The part of the cluster that the route concerns: `shared`, `account` or `cluster`.
    ///
    /// It is `nil` for a new kind of route, which needs a decision here.
    var scope: String? {
        let parts = route.split { $0 == " " || $0 == "/" }.dropFirst().map(String.init)
        guard role != nil else { return "shared" }
        guard parts.first == "api" else { return "cluster" }
        return switch parts[1] {
        case "routes", "openapi.json", "console", "login", "topic-settings", "consumer-settings":
            "shared"
        case "standby" where parts.last == "part": "cluster"
        case "topics", "consumers", "buckets", "kv", "objects", "mqtt", "standby": "account"
        case "subscribe", "publish", "request", "users", "account", "doctor", "remotes": "account"
        case "backups", "plans", "queues", "user-batches", "user-removals": "account"
        case "series", "usage", "silences", "config": "cluster"
        case "cluster": parts.count == 2 ? "account" : "cluster"
        case "accounts", "connected", "nodes", "stats", "logs", "guides", "sandboxes": "cluster"
        default: nil
        }
    }

    var request: String {
        [
            "name": name, "source": "spare", "sequence": "1", "consumer": "billing", "key": "pin",
            "id": "none", "object": "copy", "schedule": "nightly", "workflow": "none",
        ]
        .reduce(route) { $0.replacing("{\($1.key)}", with: $1.value) } + query
    }

    /// Every route, in an order in which each request finds what it needs.
    static var all: [Self] {
        let groups: [(String?, [Self])] = [
            (nil, open), ("reader", reader), ("operator", changes), ("admin", admin),
        ]
        return groups.flatMap { role, cases in
            cases.map { sample in
                var sample = sample
                sample.role = role
                return sample
            }
        }
    }

    private static let open: [Self] = [
        Self("GET /"), Self("GET /console.js"), Self("GET /console.css"),
        Self("GET /healthz"), Self("GET /livez"), Self("GET /readyz"),
        Self("GET /api/login"), Self("GET /api/login/nodes/{name}"), Self("POST /api/logout"),
        Self("POST /api/login", body: #"{"token":"SEEDED-reader"}"#),
        Self("GET /api/login/start", status: 303), Self("GET /api/login/callback", status: 303),
    ]

    private static let reader: [Self] = [
        Self("GET /api/backups/user-counts"),
        Self("GET /metrics"), Self("GET /varz"), Self("GET /routez"), Self("GET /timez"),
        Self("GET /gatewayz"), Self("GET /leafz"), Self("GET /accountz"), Self("GET /accstatz"),
        Self("GET /subscriptionsz"), Self("POST /api/plans/check", body: #"{"steps":[]}"#),
        Self("GET /connz", query: "?state=any&auth=1&subs=detail"),
        Self("GET /subsz", query: "?subs=1"), Self("GET /jsz", query: "?consumers=1&config=1"),
        Self("GET /api/routes"), Self("GET /api/openapi.json"), Self("GET /api/console"),
        Self("GET /api/topic-settings"),
        Self("GET /api/consumer-settings"),
        Self("GET /api/cluster"),
        Self("GET /api/accounts"), Self("GET /api/stats"), Self("GET /api/logs"),
        Self("GET /api/nodes/{name}/stats", name: "n1"),
        Self("GET /api/nodes/{name}/logs", name: "n1"),
        Self("GET /api/nodes/{name}/connz", name: "n1"),
        Self("GET /api/nodes/{name}/timez", name: "n1"),
        Self("GET /api/nodes/{name}/leafz", name: "n1"),
        Self("GET /api/nodes/{name}/usage", name: "n1"), Self("GET /api/usage"),
        Self("GET /api/doctor"), Self("GET /api/config/part"),
        Self("GET /api/standby/links"), Self("GET /api/standby/links/part"),
        Self("GET /api/mqtt/sessions", status: 404), Self("GET /api/standby", status: 404),
        Self("GET /api/standby/role"),
        Self("GET /api/topics"), Self("GET /api/topics/{name}"),
        Self("GET /api/topics/{name}/history", isDenied: true),
        Self("GET /api/topics/{name}/search", query: "?text=private", isDenied: true),
        Self("GET /api/topics/{name}/messages", query: "?last=orders.private", isDenied: true),
        Self("GET /api/topics/{name}/messages/{sequence}", isDenied: true),
        Self("GET /api/topics/{name}/removed", isDenied: true),
        Self("GET /api/topics/{name}/delayed"),
        Self("GET /api/consumers"), Self("GET /api/topics/{name}/consumers"),
        Self("GET /api/topics/{name}/consumers/{consumer}"),
        Self("GET /api/topics/{name}/consumers/{consumer}/unacked"),
        Self("GET /api/topics/{name}/consumers/{consumer}/keys", isDenied: true),
        Self("GET /api/series"), Self("GET /api/series/part", query: "?key=0.0.0&end=1"),
        Self("GET /api/topics/{name}/series"),
        Self("GET /api/topics/{name}/consumers/{consumer}/series"),
        Self("GET /api/topics/{name}/consumers/{consumer}/reset", query: "?position=end"),
        Self("GET /api/queues"),
        Self("GET /api/queues/{name}", name: "mail", status: 404),
        Self("GET /api/queues/{name}/settings", name: "mail", status: 404),
        Self("GET /api/queues/{name}/series", name: "mail", status: 404),
        Self("GET /api/queues/{name}/jobs", name: "mail", status: 404),
        Self("GET /api/queues/{name}/jobs/{id}", name: "mail", status: 404),
        Self("GET /api/queues/{name}/jobs/{id}/message", name: "mail", status: 404),
        Self("GET /api/queues/{name}/workflows", name: "mail", status: 404),
        Self("GET /api/queues/{name}/workflows/{workflow}", name: "mail", status: 404),
        Self("GET /api/queues/{name}/workflows/{workflow}/results", name: "mail", status: 404),
        Self("GET /api/queues/{name}/workers", name: "mail", status: 404),
        Self("GET /api/queues/{name}/moves", name: "mail", status: 404),
        Self("GET /api/queues/{name}/keys", name: "mail", status: 404, isDenied: true),
        Self("GET /api/queues/{name}/keys/{key}", name: "mail", status: 404),
        Self("GET /api/queues/{name}/schedules", name: "mail", status: 404, isDenied: true),
        Self("GET /api/remotes"), Self("GET /api/buckets"),
        Self("GET /api/objects/{name}", name: "files", isDenied: true),
        Self("GET /api/kv/{name}", name: "vault", isDenied: true),
        Self("GET /api/kv/{name}/{key}", name: "vault", isDenied: true),
        Self("GET /api/kv/{name}/{key}/history", name: "vault", isDenied: true),
        Self("GET /api/kv/{name}/{key}/value", name: "vault", isDenied: true),
        Self("GET /api/objects/{name}/{object}", name: "files", status: 404, isDenied: true),
        Self("GET /api/topics/{name}/messages/{sequence}/payload", isDenied: true),
        Self("GET /api/subscribe", query: "?subject=orders.private&seconds=0", isDenied: true),
        Self("GET /api/account"), Self("POST /api/login/link"),
        Self("GET /api/guides"), Self("GET /api/guides/{id}", status: 404),
        Self("POST /api/sandboxes", status: 400), Self("POST /api/sandboxes/{name}", status: 404),
        Self("DELETE /api/sandboxes/{name}", status: 204),
    ]

    private static let changes: [Self] = [
        Self("GET /api/topics/{name}/backup", isDenied: true),
        Self("POST /api/topics/{name}/restore", status: 400),
        Self("POST /api/topics/{name}/import", status: 400),
        Self("POST /api/topics/{name}/restored", name: "none", status: 400),
        Self("POST /api/topics/{name}/messages", body: #"{"data":"x"}"#),
        Self("POST /api/kv/{name}/{key}", name: "vault", body: #"{"data":"x"}"#),
        Self("DELETE /api/kv/{name}/{key}", name: "vault"),
        Self("PUT /api/objects/{name}/{object}", name: "files", isDenied: true),
        Self("DELETE /api/objects/{name}/{object}", name: "files", isDenied: true),
        Self("POST /api/publish", body: #"{"subject":"news","data":"x"}"#),
        Self("POST /api/request", body: #"{"subject":"news","data":"x"}"#),
        Self("GET /api/users"), Self("GET /api/connected"),
        Self("GET /api/users/{name}", name: "none", status: 404),
        Self("GET /api/nodes/{name}/connected", name: "n1"),
        Self("POST /api/topics/{name}/consumers", body: #"{"name":"all"}"#, isDenied: true),
        Self(
            "PATCH /api/topics/{name}/consumers/{consumer}",
            body: #"{"filter_subject":">"}"#,
            isDenied: true
        ),
        Self("POST /api/topics/{name}/consumers/{consumer}/reset", body: #"{"sequence":1}"#),
        Self("POST /api/topics/{name}/consumers/{consumer}/pause"),
        Self("POST /api/topics/{name}/consumers/{consumer}/resume"),
        Self("POST /api/topics/{name}/consumers/{consumer}/redrive", status: 400),
        Self("POST /api/topics/{name}/consumers/{consumer}/unacked/{sequence}/retry", status: 400),
        Self(
            "POST /api/topics/{name}/consumers/{consumer}/unacked/{sequence}/terminate",
            status: 400
        ),
        Self("DELETE /api/topics/{name}/consumers/{consumer}"),
        Self("POST /api/topics/{name}/transfer", body: #"{"node":"n1"}"#),
        Self("POST /api/topics/{name}/move", body: #"{"nodes":["n9"]}"#, status: 400),
        Self("POST /api/topics/{name}/replicas", body: #"{"replicas":3}"#, status: 400),
        Self("DELETE /api/topics/{name}/messages/{sequence}"),
        Self("POST /api/topics/{name}/delayed/{sequence}", body: #"{"delay":"1h"}"#, status: 400),
        Self("DELETE /api/topics/{name}/delayed/{sequence}", status: 400),
        Self("DELETE /api/mqtt/sessions/{id}", status: 400), Self("POST /api/standby", status: 400),
        Self("POST /api/backups", isDenied: true),
        Self("POST /api/backups/holds"),
        Self("POST /api/standby/promote", status: 404, isDenied: true),
        Self(
            "POST /api/standby/role",
            body: #"{"action":"switch_over"}"#,
            status: 400,
            isDenied: true
        ),
        Self("DELETE /api/standby", status: 404, isDenied: true),
        Self("POST /api/topics/{name}/purge"),
        Self("POST /api/topics", body: #"{"name":"extra"}"#),
        Self("PATCH /api/topics/{name}", name: "extra", body: #"{"description":"x"}"#),
        Self(
            "POST /api/topics/{name}/sources",
            name: "extra",
            body: #"{"name":"spare"}"#,
            isDenied: true
        ),
        Self(
            "PATCH /api/topics/{name}/sources/{source}",
            name: "extra",
            body: #"{"start_sequence":2}"#,
            isDenied: true
        ),
        Self("DELETE /api/topics/{name}/sources/{source}", name: "extra"),
        Self("POST /api/topics/{name}/promote", name: "extra", status: 400),
        Self("POST /api/topics/{name}/activate", name: "extra"),
        Self("DELETE /api/topics/{name}", name: "extra"),
        Self("POST /api/queues", body: #"{"name":"mail","key":"subject:2"}"#),
        Self("PATCH /api/queues/{name}", name: "mail", body: #"{"attempts":5}"#),
        Self("POST /api/queues/{name}/jobs/{id}/cancel", name: "mail", query: "?key=pin"),
        Self("POST /api/queues/{name}/jobs/{id}/retry", name: "mail", query: "?key=pin"),
        Self("POST /api/queues/{name}/jobs", name: "mail", body: #"{"key":"pin","data":"x"}"#),
        Self(
            "POST /api/queues/{name}/jobs/{id}/reschedule",
            name: "mail",
            query: "?key=pin",
            body: #"{"delay":"1h"}"#
        ),
        Self("POST /api/queues/{name}/jobs/{id}/erase", name: "mail", query: "?key=pin"),
        Self(
            "POST /api/queues/{name}/jobs/{id}/skip",
            name: "mail",
            query: "?key=pin",
            status: 400
        ),
        Self(
            "POST /api/queues/{name}/workflows/{workflow}/retry",
            name: "mail",
            query: "?key=pin",
            status: 400
        ),
        Self(
            "POST /api/queues/{name}/workflows/{workflow}/skip",
            name: "mail",
            query: "?key=pin",
            status: 400
        ),
        Self(
            "POST /api/queues/{name}/workflows/{workflow}/cancel",
            name: "mail",
            query: "?key=pin",
            status: 400
        ),
        Self("POST /api/queues/{name}/retry", name: "mail", body: #"{"state":"dead"}"#),
        Self("POST /api/queues/{name}/cancel", name: "mail", body: #"{"key":"pin"}"#),
        Self("POST /api/queues/{name}/moves", name: "mail", status: 400),
        Self("POST /api/queues/{name}/moves/{id}/cancel", name: "mail", status: 400),
        Self("POST /api/queues/{name}/pause", name: "mail"),
        Self("POST /api/queues/{name}/resume", name: "mail"),
        Self("POST /api/queues/{name}/keys/{key}/pause", name: "mail"),
        Self("POST /api/queues/{name}/keys/{key}/resume", name: "mail"),
        Self("POST /api/queues/{name}/keys/{key}/limit", name: "mail", body: #"{"rate":"1/s"}"#),
        Self(
            "POST /api/queues/{name}/schedules/{schedule}",
            name: "mail",
            body: #"{"cron":"@every 24h","subject":"mail.pin"}"#
        ),
        Self(
            "PATCH /api/queues/{name}/schedules/{schedule}",
            name: "mail",
            body: #"{"cron":"@every 48h"}"#
        ),
        Self("POST /api/queues/{name}/schedules/{schedule}/pause", name: "mail"),
        Self("POST /api/queues/{name}/schedules/{schedule}/resume", name: "mail"),
        Self("POST /api/queues/{name}/schedules/{schedule}/run", name: "mail"),
        Self("DELETE /api/queues/{name}/schedules/{schedule}", name: "mail"),
        Self("POST /api/queues/{name}/purge", name: "mail", body: #"{"key":"pin"}"#),
        Self("DELETE /api/queues/{name}", name: "mail"),
        Self("POST /api/kv", body: #"{"name":"extra"}"#),
        Self("PATCH /api/kv/{name}", name: "extra", body: #"{"history":2}"#),
        Self("DELETE /api/kv/{name}", name: "extra"),
        Self("POST /api/objects", body: #"{"name":"extra"}"#),
        Self("PATCH /api/objects/{name}", name: "extra", body: #"{"ttl":"none"}"#),
        Self("DELETE /api/objects/{name}", name: "extra"),
    ]

    private static let admin: [Self] = [
        Self("POST /api/silences", body: #"{"kind":"topics_ahead","duration":"1s"}"#),
        Self("POST /api/config/reload"), Self("POST /api/config/part/reload"),
        Self("GET /api/backups/users"), Self("POST /api/backups/users", status: 400),
        Self("POST /api/cluster/balance"), Self("POST /api/nodes", status: 400),
        Self("POST /api/cluster/accept-loss"),
        Self("POST /api/nodes/{name}/drain", name: "n9", body: #"{"drained":true}"#, status: 400),
        Self("POST /api/users", body: #"{"name":"till","permissions":{}}"#, isDenied: true),
        Self(
            "POST /api/user-batches",
            body: #"{"users":[{"name":"scale","permissions":{}}]}"#,
            isDenied: true
        ),
        Self("PATCH /api/users/{name}", name: "till", body: #"{"role":"reader"}"#, isDenied: true),
        Self("DELETE /api/users/{name}", name: "till"),
        Self("POST /api/user-removals", body: #"{"names":["nobody"]}"#),
        Self("POST /api/nodes/{name}/replace", name: "n9", status: 400),
        Self("DELETE /api/nodes/{name}", name: "n9", status: 400),
    ]
}
