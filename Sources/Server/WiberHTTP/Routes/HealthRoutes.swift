import Hummingbird
import WiberAuth
import WiberCredentials
import WiberJSON
import WiberNIO

/// The health probes.
///
/// Each answers 200, or 503 with the reason. If authentication is on, only the users who oversee
/// the cluster get the reason.
struct HealthRoutes: Sendable {
    /// The paths of the probes.
    static let paths = ["/healthz", "/livez", "/readyz"]

    let host: ShardHost
    let requests: RequestCounts

    func add(to router: Router<BasicRequestContext>) {
        for path in Self.paths {
            router.get(RouterPath(path)) { request, _ in await respond(to: request, at: path) }
        }
    }

    private func respond(to request: Request, at path: String) async -> Response {
        requests.count(path)
        var check = path == "/livez" ? HealthCheck.live : .ready
        // NATS's Helm chart uses js-enabled-only for liveness, and js-server-only for readiness.
        for (name, value) in request.parameters where path == "/healthz" {
            guard ["js-enabled-only", "js-enabled", "js-server-only"].contains(name) else {
                continue
            }
            switch value.lowercased() {
            case "1", "t", "true":
                check = name == "js-server-only" || check == .accepting ? .accepting : .live
            case "0", "f", "false", "": break
            default:
                return .error(
                    .badRequest,
                    "Error decoding boolean for '\(name)': use true or false."
                )
            }
        }
        guard let problem = await Health(of: host).problem(check) else {
            return .json(Array(#"{"status":"ok"}"#.utf8))
        }
        var json = JSONWriter()
        json.object { json in
            json.field("status", "unavailable")
            if Caller.current.overseesCluster {
                json.field("error", problem)
            }
        }
        return .json(json.bytes, status: .serviceUnavailable)
    }
}
