import Foundation
import HTTPTypes
package import Hummingbird
import NIOCore
package import WiberAdminClient
import WiberAuth
import WiberBase
package import WiberConfig
import WiberCredentials
import WiberJSON
package import WiberNIO
import WiberNode
package import WiberRemote
package import WiberSeries
package import WiberShardContext

/// Adds the web console to a node's routes.
///
/// The program supplies it, because the console's guides need the simulator and the `wiber`
/// executable. `isMonitoringOnly` returns whether the port refuses everything but monitoring.
package typealias ConsoleInstaller =
    @Sendable (
        _ router: Router<BasicRequestContext>,
        _ isMonitoringOnly: @escaping @Sendable () -> Bool
    ) -> Void

/// Everything that a node serves on its HTTP port.
package struct NodeRoutes: Sendable {
    let host: ShardHost
    /// This node.
    let node: NodeAddress
    let settings: HTTPSettings
    let console: ConsoleInstaller?
    let log: RecentLines
    let audit: @Sendable (AuditRecord) -> Void
    let requests: RequestCounts
    let series: SeriesRecorder
    let remotes: RemotePool
    let extraMetrics: @Sendable () -> [Metric]

    package init(
        host: ShardHost,
        node: NodeAddress,
        settings: HTTPSettings,
        console: ConsoleInstaller?,
        log: RecentLines,
        audit: @escaping @Sendable (AuditRecord) -> Void,
        requests: RequestCounts,
        series: SeriesRecorder,
        remotes: RemotePool,
        extraMetrics: @escaping @Sendable () -> [Metric]
    ) {
        self.host = host
        self.node = node
        self.settings = settings
        self.console = console
        self.log = log
        self.audit = audit
        self.requests = requests
        self.series = series
        self.remotes = remotes
        self.extraMetrics = extraMetrics
    }

    package var router: Router<BasicRequestContext> {
        let router = Router(options: .autoGenerateHeadEndpoints)
        let remote = RemoteDocuments(host: host, node: node.name)
        let logins = Logins(
            authenticator: host.authenticator,
            cookieName: "wiber_session_\(node.name.inURL)_\(node.httpPort)",
            audit: audit
        )
        let access = AccessControl(logins: logins, tickets: remote.tickets, settings: settings)
        router.add(middleware: access)
        router.add(middleware: RequestLimit())
        router.add(
            middleware: RequestGuard(settings: settings) {
                try await host.inspect { $0.nodeAddresses() }.flatMap(\.hosts) + [node.listen]
            }
        )
        router.add(middleware: ErrorsAsJSON())
        router.add(middleware: UnknownAccountGuard(host: host))
        router.add(middleware: BodyBudget(host: host))
        router.add(middleware: ResponseBudget(host: host))
        LoginRoutes(logins: logins, isEncrypted: host.tls.http != nil).add(to: router)
        console?(router) { access.isMonitoringOnly }
        let api = JetStreamCalls {
            try await host.administerForCaller(.jetStream(subject: $0, payload: $1))
        }
        MonitoringRoutes(host: host, requests: requests).add(to: router)
        ConsumerRoutes(host: host, api: api).add(to: router)
        UnackedRoutes(api: api).add(to: router)
        AdminRoutes(host: host).add(to: router)
        let clients = ClientCalls(host: host)
        ConsumerEditRoutes(calls: clients).add(to: router)
        BucketEditRoutes(calls: clients).add(to: router)
        OriginRoutes(calls: clients, remotes: remotes).add(to: router)
        StandbyRoutes(api: api).add(to: router)
        ActivationRoutes(host: host, api: api).add(to: router)
        BackupRoutes(host: host).add(to: router)
        MessageRoutes(host: host).add(to: router)
        TopicDataRoutes(host: host).add(to: router)
        SearchRoutes(host: host).add(to: router)
        BucketRoutes(host: host).add(to: router)
        ObjectRoutes(host: host).add(to: router)
        PayloadRoutes(host: host).add(to: router)
        SubjectRoutes(host: host, logins: logins).add(to: router)
        UserRoutes(host: host, remote: remote, node: node.name).add(to: router)
        DelayedRoutes(host: host).add(to: router)
        MQTTRoutes(host: host).add(to: router)
        let doctor = DoctorRoutes(host: host, remote: remote, backupAgeMax: settings.backupAgeMax)
        doctor.add(to: router)
        NoteRoutes(host: host).add(to: router)
        SeriesRoutes(host: host, node: node.name, recorder: series, remote: remote, api: api)
            .add(to: router)
        addStatus(to: router, doctor)
        remote.add(to: router)
        addIndex(to: router)
        return router
    }

    private func addStatus(to router: Router<BasicRequestContext>, _ doctor: DoctorRoutes) {
        router.get("/metrics") { _, _ in
            let metrics = try await doctor.metrics() + host.inspect { $0.metrics() }
            return Response(
                status: .ok,
                headers: [.contentType: "text/plain; version=0.0.4; charset=utf-8"],
                body: .init(
                    byteBuffer: ByteBuffer(string: MetricsText.render(metrics + extraMetrics()))
                )
            )
        }
        router.get("/api/stats") { _, _ in Response.json(try await host.inspect { $0.statsJSON() })
        }
        router.get("/api/logs") { request, _ in log.response(to: request) }
        router.get("/api/cluster") { request, _ in
            if let confirmationFailure = try await confirmationFailure(request) {
                return confirmationFailure
            }
            let account = Caller.current.overseesCluster ? nil : Caller.current.account
            return Response.json(try await host.inspect { $0.clusterJSON(confinedTo: account) })
        }
        router.get("/api/accounts") { _, _ in
            Response.json(try await host.inspect { $0.accountListing() }.json)
        }
        router.get("/api/topics") { request, _ in
            if let confirmationFailure = try await confirmationFailure(request) {
                return confirmationFailure
            }
            return try await topics(request)
        }
        router.get("/api/topics/:name") { _, context in
            try await host.withTopic(context.name) { .json($0) }
        }
    }

    private func topics(_ request: Request) async throws -> Response {
        let parameters = request.uri.queryParameters
        let search = String(parameters["search"] ?? "")
        guard let offset = UInt32(parameters["offset"] ?? "0"),
            let limit = parameters["limit"].map({ UInt32($0) }) ?? .max
        else { return .error(.badRequest, "Invalid `limit` or `offset`: expected a whole number.") }
        let account = Caller.current.coversAllAccounts ? nil : Caller.current.account
        let page = try await host.inspect { core in
            core.topicsPage(in: account, search: search, offset: Int(offset), limit: Int(limit))
        }
        var response = Response.json(page.json)
        if let name = HTTPField.Name("X-Total-Count") { response.headers[name] = "\(page.total)" }
        return response
    }

    /// Adds the list of all routes and their roles, so it must be called last.
    private func addIndex(to router: Router<BasicRequestContext>) {
        let routes = router.routes.map(\.description) + ["GET /api/routes"]
        var json = JSONWriter()
        json.object { json in
            json.array("routes", routes.sorted()) { json, route in
                json.object { json in
                    json.field("route", route)
                    json.field("role", RouteRule(route).role?.name)
                    json.field("scope", RouteRule.scope(of: route).rawValue)
                }
            }
        }
        router.get("/api/routes") { [bytes = json.bytes] _, _ in Response.json(bytes) }
    }

    /// The error response if `all=true` is set and the meta leader does not confirm the metadata.
    private func confirmationFailure(_ request: Request) async throws -> Response? {
        guard request.uri.queryParameters["all"] == "true" else { return nil }
        let outcome = try await host.administer(.confirmState, in: Caller.current.account)
        return outcome == .done ? nil : AdminRoutes.response(outcome)
    }
}

extension ShardHost {
    /// Passes a topic's JSON to `body`, or answers that the topic does not exist.
    func withTopic(
        _ name: String,
        _ body: ([UInt8]) async throws -> Response
    ) async throws -> Response {
        let topic = Caller.current.topic(name)
        if let json = try await inspect({ $0.topicJSON(topic) }) {
            return try await body(json)
        }
        // It may have been created through another node just now.
        let outcome = try await administer(.confirmState, in: Caller.current.account)
        guard outcome == .done else { return AdminRoutes.response(outcome) }
        if let json = try await inspect({ $0.topicJSON(topic) }) {
            return try await body(json)
        }
        return .error(.notFound, "The topic does not exist. GET /api/topics lists all topics.")
    }
}

extension Request {
    /// The query's parameters, decoded.
    var parameters: [(name: String, value: String)] {
        uri.queryParameters.map { (name: String($0.key), value: String($0.value)) }
    }
}

extension Response {
    /// Sends a request to a node and returns its response.
    ///
    /// - Throws: ``ClientError``
    package static func forwarding(
        _ method: HTTPRequest.Method,
        _ target: String,
        body: [UInt8] = [],
        type: String = "application/json",
        with client: NodeHTTPClient
    ) async throws -> Response {
        let answer = try await client.send(method.rawValue, target, body: body, type: type)
        guard (200...599).contains(answer.status) else {
            throw ClientError.unexpected("HTTP \(answer.status)")
        }
        var headers = HTTPFields()
        let names = ["Content-Type", "Content-Disposition", "Location", "X-Total-Count"]
        for name in names.compactMap({ HTTPField.Name($0) }) {
            headers[name] = answer.header(name.rawName)
        }
        return Response(
            status: HTTPResponse.Status(code: answer.status),
            headers: headers,
            body: .init(byteBuffer: ByteBuffer(bytes: try await answer.bytes()))
        )
    }

    package static func unreachable(_ node: String) -> Response {
        .error(.badGateway, "Node \(node) is not responding.")
    }
}

extension RecentLines {
    /// The lines after the one that the request's parameter `after` names.
    package func response(to request: Request) -> Response {
        guard let after = UInt64(request.uri.queryParameters["after"] ?? "0") else {
            return .error(.badRequest, "Invalid `after`: expected the `next` of the last reply.")
        }
        return .json(json(after: after))
    }
}
