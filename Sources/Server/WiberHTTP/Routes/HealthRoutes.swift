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
        if path == "/healthz" {
            do { check = try HealthCheck(request.parameters) } catch {
                return .error(error.status, error.text)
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

extension HealthCheck {
    /// Selects the check of `/healthz` by its parameters.
    init(_ parameters: [(name: String, value: String)]) throws(JetStreamFailure) {
        self = .ready
        // NATS's Helm chart uses js-enabled-only for liveness, and js-server-only for readiness.
        for (name, value) in parameters
        where ["js-enabled-only", "js-enabled", "js-server-only"].contains(name) {
            switch value.lowercased() {
            case "1", "t", "true":
                self = name == "js-server-only" || self == .accepting ? .accepting : .live
            case "0", "f", "false", "": break
            default:
                throw JetStreamFailure(
                    .badRequest,
                    "Error decoding boolean for '\(name)': use true or false."
                )
            }
        }
    }
}
