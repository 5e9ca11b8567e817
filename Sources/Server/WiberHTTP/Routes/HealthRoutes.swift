import Hummingbird
import WiberAuth
import WiberBase
import WiberCredentials
import WiberManagementAPI
import WiberNIO

/// The health probes.
///
/// Each answers 200, or 503 with the reason. If authentication is on, only the users who oversee
/// the cluster get the reason.
struct HealthRoutes: Sendable {
    /// The rows of the probes.
    static let rows = [API.monitoring.healthz, API.monitoring.livez, API.monitoring.readyz].map(
        \.row
    )
    /// The paths of the probes.
    static let paths = rows.map(\.path)

    let host: ShardHost
    let requests: RequestCounts

    func add(to router: APIRouter) {
        probe(API.monitoring.healthz, router) { try HealthCheck($0.parameters) }
        probe(API.monitoring.livez, router) { _ in .live }
        probe(API.monitoring.readyz, router) { _ in .serving }
    }

    private func probe(
        _ route: Route<NoBody, ProbeResult>,
        _ router: APIRouter,
        _ check: @escaping @Sendable (Request) throws -> HealthCheck
    ) {
        router.respond(to: route) { call in
            requests.count(route.row.path)
            guard let problem = await Health(of: host).problem(try check(call.request)) else {
                return .json(ProbeResult(status: "ok").json)
            }
            // Nobody can log in to ask why a cluster has not formed, because it has no admin yet.
            let hasNoAdmin: Bool = host.authenticator.policy.source == .awaitedAdmin
            let reason = Caller.current.overseesCluster || hasNoAdmin ? problem : nil
            let result = ProbeResult(status: "unavailable", error: reason)
            return .json(result.json, status: .serviceUnavailable)
        }
    }
}

extension HealthCheck {
    /// Selects the check of `/healthz` by its parameters.
    init(_ parameters: [(name: String, value: String)]) throws(APIFailure) {
        self = .healthy
        // NATS's Helm chart uses js-enabled-only for liveness, and js-server-only for readiness.
        for (name, value) in parameters
        where ["js-enabled-only", "js-enabled", "js-server-only"].contains(name) {
            switch value.lowercased() {
            case "1", "t", "true":
                self = name == "js-server-only" || self == .accepting ? .accepting : .live
            case "0", "f", "false", "": break
            default:
                throw APIFailure(
                    .badArguments,
                    "Error decoding boolean for '\(name)': use true or false."
                )
            }
        }
    }
}
