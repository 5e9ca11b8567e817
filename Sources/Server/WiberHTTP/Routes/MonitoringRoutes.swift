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

    func add(to router: Router<BasicRequestContext>) {
        HealthRoutes(host: host, requests: requests).add(to: router)
        page("/varz", router) { _ in
            let facts = ProcessFacts(of: host, requests)
            return .json(try await host.inspect { $0.reports.varzJSON(facts) })
        }
        page("/routez", router) { _ in .json(try await host.inspect { $0.reports.routezJSON() }) }
        page("/timez", router) { _ in .json(try await host.inspect { $0.timeJSON() }) }
        page("/connz", router) { query in
            .json(try await host.inspect { $0.reports.connzJSON(query) })
        }
        for path in ["/subsz", "/subscriptionsz"] {
            page(path, router) { query in
                .json(try await host.inspect { $0.reports.subszJSON(query) })
            }
        }
        addAccountPages(to: router)
        let api = JetStreamPage.calls(to: host)
        router.get("/jsz") { request, _ in
            requests.count("/jsz")
            return try await JetStreamFailure.responding {
                let page = try JetStreamPage(request.parameters)
                let summary = try await host.inspect { $0.reports.jetStreamSummary() }
                return .json(try await page.json(summary, api))
            }
        }
    }

    private func addAccountPages(to router: Router<BasicRequestContext>) {
        page("/gatewayz", router) { _ in .json(try await host.inspect { $0.reports.gatewayzJSON() })
        }
        page("/leafz", router) { query in
            .json(try await host.inspect { $0.reports.leafzJSON(query) })
        }
        page("/accstatz", router) { query in
            .json(try await host.inspect { $0.reports.accstatzJSON(query) })
        }
        page("/accountz", router) { query in
            try await host.inspect { $0.reports.accountzJSON(query) }.map { Response.json($0) }
                ?? .error(.badRequest, AccountMonitor.unknownText)
        }
    }

    private func page(
        _ path: String,
        _ router: Router<BasicRequestContext>,
        _ answer: @escaping @Sendable (MonitoringQuery) async throws -> Response
    ) {
        let requests = requests
        router.get(RouterPath(path)) { request, _ in
            requests.count(path)
            let query: MonitoringQuery
            do {
                query = try MonitoringQuery(request.parameters)
            } catch {
                return Response.error(.badRequest, "\(error)")
            }
            return try await answer(query)
        }
    }
}
