import Foundation
import HTTPTypes
import Hummingbird
import NIOCore
import Synchronization
import WiberBase
import WiberConfig
import WiberConsole
import WiberHTTP
import WiberManagementAPI
import WiberNodeClient
import WiberShardContext

/// The console of `wiber cluster up`.
///
/// It controls the nodes' processes and keeps their logs itself, and passes every other request to
/// a node that is running.
final class LauncherRoutes: Sendable {
    private static let bodyMax = 8 << 20

    private let launcher: ClusterLauncher
    private let configuration: ClusterConfiguration
    private let calls = CallLimit(64)
    /// The node that answered last.
    ///
    /// Staying with it keeps the console's view steady.
    private let preferred = Mutex<String?>(nil)

    init(launcher: ClusterLauncher, configuration: ClusterConfiguration) {
        self.launcher = launcher
        self.configuration = configuration
    }

    var router: Router<BasicRequestContext> {
        let router = Router(options: .autoGenerateHeadEndpoints)
        let (settings, hosts) = (configuration.http, configuration.nodes.flatMap(\.hosts))
        router.add(middleware: RequestGuard(settings: settings) { hosts })
        router.add(middleware: ErrorsAsJSON())
        router.add(middleware: Fallback(routes: self))
        add(to: APIRouter(router))
        return router
    }

    private func add(to router: APIRouter) {
        ConsoleRoutes(mode: .launcher, access: configuration.http.console).add(to: router)
        router.on(API.console.processes) { _ in self.processes() }
        router.respond(to: API.console.controlProcess) { call in
            // A cross-site form cannot declare its body as JSON.
            _ = try await call.bytes()
            return try await self.control(call.name, call["action"])
        }
        router.on(API.cluster.nodeLogs) { call in
            guard let log = self.launcher.log(of: call.name) else { throw HTTPError(.notFound) }
            return try log.page(for: call)
        }
    }

    private func processes() -> [ProcessReport] {
        configuration.nodes.map { node in
            let process = launcher.process(of: node.name)
            return ProcessReport(
                node: node.name,
                state: process.map { $0.isPaused ? .paused : .running } ?? .stopped,
                pid: process?.id
            )
        }
    }

    private func control(_ node: String, _ name: String) async throws(APIFailure) -> Response {
        guard configuration.nodes.contains(where: { $0.name == node }) else {
            return .failure(
                .noNode,
                "This launcher runs no node with this name.",
                status: .notFound
            )
        }
        guard let action = ProcessAction(rawValue: name) else {
            let names = ProcessAction.allCases.map(\.rawValue).joined(separator: ", ")
            throw APIFailure(.noRoute, "Unknown action. Use one of: \(names).")
        }
        if let refusal = await launcher.perform(action, on: node) {
            throw APIFailure(.badState, refusal)
        }
        return .json(Done().json)
    }

    // MARK: Forwarding

    private struct Fallback: RouterMiddleware {
        typealias Context = BasicRequestContext
        let routes: LauncherRoutes

        func handle(
            _ request: Request,
            context: BasicRequestContext,
            next: (Request, BasicRequestContext) async throws -> Response
        ) async throws -> Response {
            do {
                return try await next(request, context)
            } catch let error as HTTPError where error.status == .notFound {
                return try await routes.forward(request)
            }
        }
    }

    private func forward(_ request: Request) async throws -> Response {
        let isRelayed = Response.needsRelay(request)
        let body =
            isRelayed ? [] : Array(buffer: try await request.body.collect(upTo: Self.bodyMax))
        let (method, target) = (request.method, request.uri.string)
        let type = request.headers[.contentType] ?? "text/plain"
        let paused = configuration.nodes.map(\.name).filter {
            launcher.process(of: $0)?.isPaused == true
        }
        // A request for a paused node would wait for its timeout.
        if method == .get, let node = paused.first(where: { target.hasPrefix("/api/nodes/\($0)/") })
        {
            return .unreachable(node)
        }
        let first = preferred.withLock { $0 }
        let running = configuration.nodes.filter { !paused.contains($0.name) }
        let nodes = running.filter { $0.name == first } + running.filter { $0.name != first }
        return await calls.respond {
            for node in nodes {
                do {
                    let client = NodeHTTPClient(ServerAddress(host: node.host, port: node.httpPort))
                    let response: Response =
                        isRelayed
                        ? try await .relaying(request, with: client)
                        : try await .forwarding(
                            method,
                            target,
                            body: body,
                            type: type,
                            with: client
                        )
                    self.preferred.withLock { $0 = node.name }
                    return response
                } catch ClientError.unreachable {
                    continue
                } catch ClientError.failed(let code, let text) {
                    return .failure(code, text, status: .badRequest)
                } catch {
                    // The node may have made the change, so only a read is sent again.
                    guard method != .get else { continue }
                    let text = "Node \(node.name) did not reply. The change may still take effect."
                    return .failure(APIFailure(.unknown, text))
                }
            }
            return .failure(APIFailure(.unavailable, "No node is running. Start or resume one."))
        }
    }
}
