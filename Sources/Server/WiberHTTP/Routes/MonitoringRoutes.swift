import Hummingbird
import WiberMonitoring
import WiberNIO
import WiberNode

/// The monitoring pages: those that nats-server's tools read, and `/timez`.
struct MonitoringRoutes: Sendable {
    /// The pages that nats-server also has, apart from its health probe.
    static let natsPaths = [
        "/varz", "/connz", "/subsz", "/subscriptionsz", "/routez", "/jsz", "/gatewayz", "/leafz",
        "/accountz", "/accstatz",
    ]

    let host: ShardHost

    let requests: RequestCounts
    private let publicMonitoring = PublicMonitoring()

    func add(to router: Router<BasicRequestContext>) {
        HealthRoutes(host: host, requests: requests).add(to: router)
        page("/varz", router) { _ in
            let facts = ProcessFacts(of: host, requests)
            return try await host.inspect { $0.reports.varzJSON(facts) }
        }
        page("/routez", router) { _ in try await host.inspect { $0.reports.routezJSON() } }
        page("/timez", router) { _ in try await host.inspect { $0.timeJSON() } }
        page("/connz", router) { query in try await host.inspect { $0.reports.connzJSON(query) } }
        for path in ["/subsz", "/subscriptionsz"] {
            page(path, router) { query in try await host.inspect { $0.reports.subszJSON(query) } }
        }
        addAccountPages(to: router)
        let api = JetStreamPage.calls(to: host)
        serve("/jsz", router) { parameters in
            var page = try JetStreamPage(parameters)
            page.showsMQTTSessions = Caller.current.publicPage == nil
            let summary = try await host.inspect { $0.reports.jetStreamSummary() }
            return try await page.json(summary, api)
        }
    }

    private func addAccountPages(to router: Router<BasicRequestContext>) {
        page("/gatewayz", router) { _ in try await host.inspect { $0.reports.gatewayzJSON() } }
        page("/leafz", router) { query in try await host.inspect { $0.reports.leafzJSON(query) } }
        page("/accstatz", router) { query in
            try await host.inspect { $0.reports.accstatzJSON(query) }
        }
        page("/accountz", router) { query in
            let found = try await host.inspect { $0.reports.accountzJSON(query) }
            guard let found else { throw JetStreamFailure(.badRequest, AccountMonitor.unknownText) }
            return found
        }
    }

    private func page(
        _ path: String,
        _ router: Router<BasicRequestContext>,
        _ answer: @escaping @Sendable (MonitoringQuery) async throws -> [UInt8]
    ) {
        serve(path, router) { parameters in
            let query: MonitoringQuery
            do {
                query = try MonitoringQuery(parameters)
            } catch {
                throw JetStreamFailure(.badRequest, "\(error)")
            }
            return try await answer(query)
        }
    }

    /// Adds a page, of which a caller without credentials gets only the public part.
    private func serve(
        _ path: String,
        _ router: Router<BasicRequestContext>,
        _ answer: @escaping @Sendable (PublicPage.Parameters) async throws -> [UInt8]
    ) {
        router.get(RouterPath(path)) { request, _ -> Response in
            requests.count(path)
            let parameters = request.parameters
            return try await JetStreamFailure.responding {
                guard let part = Caller.current.publicPage else {
                    return Response.json(try await answer(parameters))
                }
                return try await publicMonitoring.respond(with: part, to: parameters, answer)
            }
        }
    }
}
