import Hummingbird
import UnixSignals
import WiberConfig
import WiberConsole
import WiberHTTP
import WiberManagementAPI
import WiberNIO

/// Serves the guides on this machine, without a cluster.
struct GuideServer: Sendable {
    private let port: Int

    /// Creates a server for a port of 127.0.0.1.
    ///
    /// With port 0, the system chooses one.
    init(port: Int) { self.port = port }

    /// Serves until SIGINT or SIGTERM.
    ///
    /// `ready` gets the port once requests are answered.
    ///
    /// - Throws: ``PortInUse`` if the port cannot be used.
    func run(ready: @Sendable (Int) -> Void) async throws {
        let signals = await UnixSignalsSequence(trapping: [.sigterm, .sigint])
        @Sendable func router() -> Router<BasicRequestContext> {
            let router = Router(options: .autoGenerateHeadEndpoints)
            router.add(middleware: RequestGuard(settings: HTTPSettings()) { [] })
            router.add(middleware: ErrorsAsJSON())
            ConsoleRoutes(mode: .guides, access: .enabled).add(to: APIRouter(router))
            return router
        }
        let server = HTTPServer()
        let address = ListenAddress(host: "127.0.0.1", port: port, purpose: .http)
        guard let bound = try? await server.start(router, at: address) else {
            throw PortInUse(lines: ["Cannot listen on \(address). Choose another --port."])
        }
        ready(bound)
        for await _ in signals { break }
        await server.stop()
    }
}
