import Hummingbird
import HummingbirdCore
import Logging
import NIOCore
import NIOPosix
import WiberNIO

/// An HTTP listener with limits on its connections.
///
/// Its event loops are not those of shards, so that a slow reader here disturbs none.
final class HTTPServer: Sendable {
    /// How long a connection may say nothing, or take nothing of an answer.
    static let idleTimeout = TimeAmount.seconds(60)

    /// Never shut down: what a connection that was answered just now still has to do finds its loop.
    ///
    /// One loop is enough, because tasks handle the requests. Each loop costs three descriptors.
    private static let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
    private let connections = HTTPConnections { FileLimit.current.http }
    private let running = TaskBox()

    /// Listens; returns the port once requests are answered.
    ///
    /// - Throws: ``ListenError`` if the port cannot be had.
    @discardableResult
    func start(_ router: Router<BasicRequestContext>, at address: ListenAddress) async throws -> Int
    {
        let logger = Logger(label: "http") { _ in SwiftLogNoOpLogHandler() }
        let started = AsyncStream<Result<Int, ListenError>>.makeStream()
        let connections = connections
        let application = Application(
            router: router,
            server: .http1(
                configuration: .init(
                    additionalChannelHandlers: [
                        HTTPConnections.Handler(connections),
                        SlowReaderHandler(patience: Self.idleTimeout),
                    ],
                    idleTimeout: Self.idleTimeout
                )
            ),
            configuration: .init(
                address: .hostname(address.host, port: address.port),
                backlog: 1_024,
                availableConnectionsDelegate: HTTPConnections.AcceptLimit(connections)
            ),
            onServerRunning: { channel in
                started.continuation.yield(.success(channel.localAddress?.port ?? address.port))
            },
            eventLoopGroupProvider: .shared(Self.group),
            logger: logger
        )
        let task = Task {
            do {
                try await application.run()
            } catch {
                started.continuation.yield(.failure(ListenError(address: address, cause: error)))
            }
            started.continuation.finish()
        }
        await running.set(task)
        for await result in started.stream { return try result.get() }
        throw ListenError(address: address, cause: ChannelError.ioOnClosedChannel)
    }

    func stop() async {
        await running.cancel()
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
