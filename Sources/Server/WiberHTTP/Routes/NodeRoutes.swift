import Foundation
import HTTPTypes
package import Hummingbird
import NIOCore
import WiberAuth
import WiberBase
package import WiberConfig
import WiberCredentials
import WiberJSON
import WiberManagementAPI
package import WiberNIO
import WiberNode
package import WiberNodeClient
package import WiberRemote
package import WiberSeries
package import WiberShardContext

/// Adds the web console to a node's routes.
///
/// The program supplies it, because the console's guides need the simulator and the `wiber`
/// executable. `isMonitoringOnly` returns whether the port refuses everything but monitoring.
package typealias ConsoleInstaller =
    @Sendable (
        _ router: APIRouter,
        _ isMonitoringOnly: @escaping @Sendable () -> Bool
    ) -> Void

/// Everything that a node serves on its HTTP port.
package struct NodeRoutes: Sendable {
    private static let openAPI = OpenAPIDocument.json(version: Version.current)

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
    let configuration: ConfigurationState
    let reload: HostQueryService.Reload
    let extraMetrics: @Sendable () -> [Metric]
    private let remote: RemoteDocuments
    private let access: AccessControl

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
        configuration: ConfigurationState,
        reload: @escaping HostQueryService.Reload,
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
        self.configuration = configuration
        self.reload = reload
        self.extraMetrics = extraMetrics
        remote = RemoteDocuments(host: host, node: node.name)
        let logins = Logins(
            authenticator: host.authenticator,
            cookieName: "wiber_session_\(node.name.inURL)_\(node.httpPort)",
            audit: audit
        )
        access = AccessControl(logins: logins, tickets: remote.tickets, settings: settings)
    }

    /// A router with all routes.
    package var router: Router<BasicRequestContext> {
        let router = makeRouter()
        addHandlers(to: APIRouter(router))
        return router
    }

    /// A router with the same rules that has only the health probes.
    package var probeRouter: Router<BasicRequestContext> {
        let router = makeRouter()
        HealthRoutes(host: host, requests: requests).add(to: APIRouter(router))
        return router
    }

    private func makeRouter() -> Router<BasicRequestContext> {
        let router = Router(options: .autoGenerateHeadEndpoints)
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
        return router
    }

    private func addHandlers(to router: APIRouter) {
        let logins = access.logins
        LoginRoutes(logins: logins, isEncrypted: host.tls.http != nil).add(to: router)
        console?(router) { access.isMonitoringOnly }
        let api = JetStreamCalls {
            try await host.administerForCaller(.jetStream(subject: $0, payload: $1))
        }
        MonitoringRoutes(host: host, requests: requests).add(to: router)
        ConsumerRoutes(host: host, api: api).add(to: router)
        UnackedRoutes(api: api).add(to: router)
        let clients = ClientCalls(host: host)
        ConsumerEditRoutes(calls: clients).add(to: router)
        ScheduleEditRoutes(calls: clients).add(to: router)
        QueueRoutes(host: host, api: api, clients: clients).add(to: router)
        QueueEditRoutes(host: host, calls: clients).add(to: router)
        BucketEditRoutes(calls: clients).add(to: router)
        OriginRoutes(host: host, calls: clients, remotes: remotes).add(to: router)
        PlanRoutes(host: host, api: api).add(to: router)
        StandbyRoutes(host: host, api: api).add(to: router)
        LinkRoutes(host: host, node: node.name, others: remote, remotes: remotes).add(to: router)
        ActivationRoutes(host: host, api: api).add(to: router)
        BackupRoutes(host: host).add(to: router)
        MessageRoutes(host: host).add(to: router)
        TopicRoutes(host: host, api: api).add(to: router)
        TopicDataRoutes(host: host).add(to: router)
        SearchRoutes(host: host).add(to: router)
        BucketRoutes(host: host).add(to: router)
        ObjectRoutes(host: host).add(to: router)
        PayloadRoutes(host: host).add(to: router)
        SubjectRoutes(host: host, logins: logins).add(to: router)
        UserEditRoutes(host: host, logins: logins).add(to: router)
        UserBackupRoutes(host: host, logins: logins).add(to: router)
        UserRoutes(host: host, remote: remote, node: node.name).add(to: router)
        DelayedRoutes(host: host).add(to: router)
        MQTTRoutes(host: host).add(to: router)
        let files = ConfigurationRoutes(
            configuration,
            host: host,
            remote: remote,
            remotes: remotes,
            reload: reload
        )
        files.add(to: router)
        let doctor = DoctorRoutes(
            host: host,
            remote: remote,
            remotes: remotes,
            configuration: files,
            backupAgeMax: settings.backupAgeMax
        )
        doctor.add(to: router)
        NoteRoutes(host: host).add(to: router)
        SeriesRoutes(host: host, node: node.name, recorder: series, remote: remote, api: api)
            .add(to: router)
        MembershipRoutes(host: host).add(to: router)
        addStatus(to: router, doctor)
        remote.add(to: router)
        addIndex(to: router)
    }

    private func addStatus(to router: APIRouter, _ doctor: DoctorRoutes) {
        router.respond(to: API.monitoring.metrics) { _ in
            let metrics = try await doctor.metrics() + host.scan { $0.metrics() }
            return Response(
                status: .ok,
                headers: [.contentType: "text/plain; version=0.0.4; charset=utf-8"],
                body: .init(
                    byteBuffer: ByteBuffer(string: MetricsText.render(metrics + extraMetrics()))
                )
            )
        }
        router.respond(to: API.monitoring.stats) { _ in
            .json(try await host.scan { $0.statsJSON() })
        }
        router.on(API.monitoring.logs) { try log.page(for: $0) }
        router.respond(to: API.cluster.status) { call in
            if call.query("all") == "true" {
                try await host.administer(.confirmState, in: Caller.current.account).reply()
            }
            let account = Caller.current.overseesCluster ? nil : Caller.current.account
            return .json(try await host.scan { $0.clusterJSON(confinedTo: account) })
        }
    }

    /// Adds the list of all routes and their roles, so it must be called last.
    private func addIndex(to router: APIRouter) {
        router.respond(to: API.index.openAPI) { _ in .json(Self.openAPI) }
        let index = RouteIndex(router.rows + [API.index.routes.row])
        router.on(API.index.routes) { _ in index }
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
        .failure(APIFailure(.unreachable, "Node \(node) is not responding."))
    }
}
