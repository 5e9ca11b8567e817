import Foundation
import Hummingbird
import Synchronization
import WiberAuth
import WiberCredentials
import WiberFrontend
import WiberNIO
import WiberNode

/// The number of requests for each monitoring page.
final class RequestCounts: Sendable {
    private let counts = Mutex<[String: UInt64]>([:])

    /// Counts a request.
    ///
    /// Pass only existing pages, so that clients cannot grow the table.
    func count(_ path: String) { counts.withLock { $0[path, default: 0] &+= 1 } }

    var all: [(path: String, count: UInt64)] {
        counts.withLock { $0.map { (path: $0.key, count: $0.value) } }.sorted { $0.path < $1.path }
    }
}

/// The monitoring pages: those that nats-server's tools read, and `/timez`.
struct MonitoringRoutes: Sendable {
    /// The pages that nats-server also has, apart from its health probe.
    static let natsPaths = [
        "/varz", "/connz", "/subsz", "/subscriptionsz", "/routez", "/jsz", "/gatewayz", "/leafz",
        "/accountz", "/accstatz",
    ]

    let host: ShardHost
    let api: JetStreamCalls
    let requests: RequestCounts

    func add(to router: Router<BasicRequestContext>) {
        HealthRoutes(host: host, requests: requests).add(to: router)
        page("/varz", router) { _ in
            let facts = facts
            return .json(try await host.inspect { $0.varzJSON(facts) })
        }
        page("/routez", router) { _ in .json(try await host.inspect { $0.routezJSON() }) }
        page("/timez", router) { _ in .json(try await host.inspect { $0.timeJSON() }) }
        page("/connz", router) { query in .json(try await host.inspect { $0.connzJSON(query) }) }
        for path in ["/subsz", "/subscriptionsz"] {
            page(path, router) { query in .json(try await host.inspect { $0.subszJSON(query) }) }
        }
        addAccountPages(to: router)
        router.get("/jsz") { request, _ in
            requests.count("/jsz")
            return try await JetStreamFailure.responding {
                let page = try JetStreamPage(request.parameters)
                let summary = try await host.inspect { $0.jetStreamSummary() }
                return .json(try await page.json(summary, api))
            }
        }
    }

    private func addAccountPages(to router: Router<BasicRequestContext>) {
        @Sendable func summary(for path: String) async throws -> AccountSummary {
            requests.count(path)
            return try await host.inspect { $0.accountSummary() }
        }
        router.get("/gatewayz") { _, _ in
            Response.json(try await summary(for: "/gatewayz").gatewayzJSON)
        }
        router.get("/leafz") { _, _ in Response.json(try await summary(for: "/leafz").leafzJSON) }
        router.get("/accstatz") { request, _ -> Response in
            let unused = request.uri.queryParameters["unused"]?.lowercased() ?? ""
            let includesUnused = ["1", "t", "true"].contains(unused)
            return .json(
                try await summary(for: "/accstatz").accstatzJSON(includesUnused: includesUnused)
            )
        }
        router.get("/accountz") { request, _ -> Response in
            let name = request.uri.queryParameters["acc"] ?? ""
            guard name.isEmpty || name == AccountSummary.accountName else {
                return .error(.badRequest, "The account does not exist. The only account is $G.")
            }
            return .json(
                try await summary(for: "/accountz").accountzJSON(isDetailed: !name.isEmpty)
            )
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

    private var facts: ProcessFacts {
        let use = ProcessMetrics.use
        var facts = ProcessFacts(
            memory: use.memory,
            cpu: use.cpu,
            cores: UInt64(ProcessInfo.processInfo.activeProcessorCount),
            connectionsMax: UInt64(host.clientsMax),
            requests: requests.all
        )
        facts.clientCertificateExpiry = expiry(of: .clients)
        facts.peerCertificateExpiry = expiry(of: .peers)
        return facts
    }

    private func expiry(of port: TLSSettings.PortName) -> String? {
        host.tls.certificates.first { $0.expiry.kind == .own && $0.expiry.ports.contains(port) }?
            .notAfterText
    }
}
