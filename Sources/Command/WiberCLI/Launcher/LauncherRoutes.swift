import Foundation
import HTTPTypes
import Hummingbird
import NIOCore
import Synchronization
import WiberAdminClient
import WiberConfig
import WiberConsole
import WiberHTTP
import WiberJSON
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
        ConsoleRoutes(mode: .launcher, access: settings.console).add(to: router)
        router.get("/api/processes") { _, _ in self.processes() }
        router.post("/api/processes/:name/:action") { request, context in
            await self.control(context.name, context.parameters.get("action") ?? "", request)
        }
        router.get("/api/nodes/:name/logs") { request, context in
            guard let log = self.launcher.log(of: context.name) else { throw HTTPError(.notFound) }
            return log.response(to: request)
        }
        return router
    }

    private func processes() -> Response {
        var json = JSONWriter()
        json.array(configuration.nodes) { json, node in
            let process = launcher.process(of: node.name)
            json.object { json in
                json.field("node", node.name)
                json.field("state", process.map { $0.isPaused ? "paused" : "running" } ?? "stopped")
                json.field("pid", process.map { UInt64($0.id) })
            }
        }
        return .json(json.bytes)
    }

    private func control(_ node: String, _ name: String, _ request: Request) async -> Response {
        guard request.headers[.contentType]?.hasPrefix("application/json") == true else {
            return .error(.badRequest, "Send Content-Type: application/json and the body {}.")
        }
        guard configuration.nodes.contains(where: { $0.name == node }) else {
            return .error(.notFound, "This launcher runs no node with this name.")
        }
        guard let action = ProcessAction(rawValue: name) else {
            let names = ProcessAction.allCases.map(\.rawValue).joined(separator: ", ")
            return .error(.notFound, "Unknown action. Use one of: \(names).")
        }
        if let refusal = await launcher.perform(action, on: node) {
            return .error(.badRequest, refusal)
        }
        return AdminRoutes.response(.done)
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
                } catch ClientError.refused(let text) {
                    return .error(.badRequest, text)
                } catch {
                    // The node may have made the change, so only a read is sent again.
                    guard method != .get else { continue }
                    let text = "Node \(node.name) did not reply. The change may still take effect."
                    return .error(.gatewayTimeout, text)
                }
            }
            return .error(.serviceUnavailable, "No node is running. Start or resume one.")
        }
    }
}
