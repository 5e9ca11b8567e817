package import Hummingbird
import HummingbirdCore
import Logging
import NIOCore
import NIOPosix
import Synchronization
package import WiberNIO
import WiberNodeClient

/// An HTTP listener with limits on its connections.
///
/// It does not run on the shard's event loop, so that a slow HTTP client cannot delay the shard.
package final class HTTPServer: Sendable {
    /// How long a client may send nothing, or read nothing of a response.
    static let idleTimeout = TimeAmount.seconds(60)

    private let connections = HTTPConnections { FileLimit.current.http }
    private let running = TaskBox()

    package init() {}

    /// Starts listening, and returns the port once requests are answered.
    ///
    /// A router is built for its first request, because it would take a quarter of a node's start.
    /// The small router `probes` gets the plain health probes, which a new node gets first.
    /// `host` supplies the certificates, and the limits before authentication.
    ///
    /// - Throws: ``ListenError`` if the port cannot be bound.
    @discardableResult
    package func start(
        _ router: @escaping @Sendable () -> Router<BasicRequestContext>,
        probes: (@Sendable () -> Router<BasicRequestContext>)? = nil,
        at address: ListenAddress,
        securedBy host: ShardHost? = nil
    ) async throws -> Int {
        let logger = Logger(label: "http") { _ in SwiftLogNoOpLogHandler() }
        let started = AsyncStream<Result<Int, ListenError>>.makeStream()
        let connections = connections
        // This thread only accepts connections, and answers probes without credentials.
        let listener = host == nil ? nil : RequestExecutor()
        let application = Application(
            responder: LazyResponder(router, probes: probes.map { LazyResponder($0) }),
            server: HTTPServerBuilder {
                HTTPChannel(host: host, connections: connections, listener: listener, responder: $0)
            },
            configuration: .init(
                address: .hostname(address.host, port: address.port),
                backlog: 1_024,
                availableConnectionsDelegate: HTTPConnections.AcceptLimit(connections)
            ),
            onServerRunning: { channel in
                started.continuation.yield(.success(channel.localAddress?.port ?? address.port))
            },
            eventLoopGroupProvider: .shared(NodeHTTPClient.eventLoops),
            logger: logger
        )
        let task = Task {
            do {
                try await withTaskExecutorPreference(listener) { try await application.run() }
            } catch {
                started.continuation.yield(.failure(ListenError(address: address, cause: error)))
            }
            started.continuation.finish()
        }
        await running.set(task)
        for await result in started.stream { return try result.get() }
        throw ListenError(address: address, cause: ChannelError.ioOnClosedChannel)
    }

    package func stop() async {
        await running.cancel()
    }
}

/// Builds a router when the first request arrives.
private final class LazyResponder: HTTPResponder {
    private let makeRouter: @Sendable () -> Router<BasicRequestContext>
    private let responder = Mutex<RouterResponder<BasicRequestContext>?>(nil)
    private let probes: LazyResponder?

    init(
        _ makeRouter: @escaping @Sendable () -> Router<BasicRequestContext>,
        probes: LazyResponder? = nil
    ) {
        self.makeRouter = makeRouter
        self.probes = probes
    }

    func respond(to request: Request, context: BasicRequestContext) async throws -> Response {
        if let probes, request.isPlainProbe {
            return try await probes.respond(to: request, context: context)
        }
        let built = responder.withLock { responder in
            let built = responder ?? makeRouter().buildResponder()
            responder = built
            return built
        }
        return try await built.respond(to: request, context: context)
    }
}

/// Holds the task that runs the HTTP server.
private actor TaskBox {
    private var task: Task<Void, Never>?
    func set(_ task: Task<Void, Never>) { self.task = task }
    func cancel() async {
        task?.cancel()
        await task?.value
    }
}
