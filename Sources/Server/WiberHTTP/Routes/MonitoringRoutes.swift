import Hummingbird
import WiberBase
import WiberJSON
import WiberManagementAPI
import WiberMonitoring
import WiberNIO
import WiberNode

/// The monitoring pages: those that nats-server's tools read, and `/timez`.
struct MonitoringRoutes: Sendable {
    /// The pages that nats-server also has, apart from its health probe.
    static let natsPaths = [
        API.monitoring.varz.row, API.monitoring.connz.row, API.monitoring.subsz.row,
        API.monitoring.subscriptionsz.row, API.monitoring.routez.row, API.monitoring.jsz.row,
        API.monitoring.gatewayz.row, API.monitoring.leafz.row, API.monitoring.accountz.row,
        API.monitoring.accstatz.row,
    ].map(\.path)

    let host: ShardHost

    let requests: RequestCounts
    private let publicMonitoring = PublicMonitoring()

    func add(to router: APIRouter) {
        HealthRoutes(host: host, requests: requests).add(to: router)
        page(API.monitoring.varz, router) { _ in
            let facts = ProcessFacts(of: host, requests)
            return try await host.scan { $0.varzJSON(facts) }
        }
        page(API.monitoring.routez, router) { _ in
            try await host.inspect { $0.reports.routezJSON() }
        }
        page(API.monitoring.timez, router) { _ in try await host.inspect { $0.timeJSON() } }
        page(API.monitoring.connz, router) { query in
            try await host.scan { $0.connzJSON(query) }
        }
        for route in [API.monitoring.subsz, API.monitoring.subscriptionsz] {
            page(route, router) { query in try await host.inspect { $0.reports.subszJSON(query) } }
        }
        addAccountPages(to: router)
        let api = JetStreamPage.calls(to: host)
        serve(API.monitoring.jsz, router) { parameters in
            var page = try JetStreamPage(parameters)
            page.showsMQTTSessions = Caller.current.publicPage == nil
            let summary = try await host.scan { $0.jetStreamSummary() }
            return try await page.json(summary, api)
        }
    }

    private func addAccountPages(to router: APIRouter) {
        page(API.monitoring.gatewayz, router) { _ in
            try await host.inspect { $0.reports.gatewayzJSON() }
        }
        page(API.monitoring.leafz, router) { query in
            try await host.inspect { $0.reports.leafzJSON(query) }
        }
        page(API.monitoring.accstatz, router) { query in
            try await host.inspect { $0.reports.accstatzJSON(query) }
        }
        page(API.monitoring.accountz, router) { query in
            let found = try await host.inspect { $0.reports.accountzJSON(query) }
            // nats-server answers 400 here, and not 404.
            guard let found else { throw APIFailure(.badArguments, AccountMonitor.unknownText) }
            return found
        }
    }

    private func page<Reply>(
        _ route: Route<NoBody, Reply>,
        _ router: APIRouter,
        _ answer: @escaping @Sendable (MonitoringQuery) async throws -> [UInt8]
    ) {
        serve(route, router) { parameters in
            let query: MonitoringQuery
            do {
                query = try MonitoringQuery(parameters)
            } catch {
                throw APIFailure(.badArguments, "\(error)")
            }
            return try await answer(query)
        }
    }

    /// Adds a page, of which a caller without credentials gets only the public part.
    private func serve<Reply>(
        _ route: Route<NoBody, Reply>,
        _ router: APIRouter,
        _ answer: @escaping @Sendable (PublicPage.Parameters) async throws -> [UInt8]
    ) {
        router.respond(to: route) { call in
            requests.count(route.row.path)
            let parameters = call.request.parameters
            guard let part = Caller.current.publicPage else {
                return .json(try await answer(parameters))
            }
            return try await publicMonitoring.respond(with: part, to: parameters, answer)
        }
    }
}
