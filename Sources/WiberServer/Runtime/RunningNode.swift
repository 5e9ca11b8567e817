import Hummingbird
import Logging
import WiberAdminClient
import WiberConfig
import WiberHTTP
import WiberNIO
import WiberShard
import WiberWire

/// How a node is asked to stop.
enum StopRequest: Sendable {
    /// Stop immediately.
    case now
    /// Stop after clients have had time to move to other nodes.
    case lameDuck
}

/// An event that starts or ends a node's shutdown.
enum NodeEvent: Sendable {
    case stopAsked(StopRequest)
    case stopped
    case overdue
}

/// The ports that a node has bound.
struct NodePorts: Sendable {
    var client: Int
    var peer: Int?
    /// Zero if the node has no HTTP port.
    var http: Int
}

/// The node did not stop within its time limit.
struct StopError: Error, CustomStringConvertible {
    var description: String {
        "The node could not shut down cleanly within 10 s because its disk is not"
            + " responding. Acknowledged messages are safe. The next start may take longer."
    }
}

/// Runs the listeners and the shutdown of a node whose data directory is open.
struct RunningNode: Sendable {
    /// The longest time for which the ports stay closed because the node is not ready.
    private static let readyTime = Duration.seconds(3)

    let address: NodeAddress
    let listeners: ListenerSettings
    let host: ShardHost
    let sink: LogSink
    let logger: Logger
    let settings: HTTPSettings
    let version: String

    /// Serves until `stops` yields a request, then shuts down.
    ///
    /// In lame duck mode, the shutdown takes the configured duration.
    ///
    /// - Throws: `ListenError`, or ``StopError``.
    func run(
        until stops: AsyncStream<StopRequest>,
        _ events: (
            stream: AsyncStream<NodeEvent>, continuation: AsyncStream<NodeEvent>.Continuation
        ),
        _ ready: @Sendable (NodePorts) -> Void
    ) async throws {
        let http = HTTPServer()
        do {
            ready(try await listen(http))
            try await serve(until: stops, events)
        } catch let error as StopError {
            throw error  // Closing would wait for the hung disk.
        } catch {
            await http.stop()
            await host.close()
            throw error
        }
        // Closing would wait for the hung thread.
        guard Health(of: host).storageProblem == nil else { throw StopError() }
        await http.stop()
        await host.close(drainTime: listeners.drainTime)
        logger.info("stopped")
    }

    private func listen(_ http: HTTPServer) async throws -> NodePorts {
        let ports = try await startHost()
        let httpHost: String? =
            switch listeners.http {
            case .shared: address.listen
            case .at(let ip): ip
            case .off: nil
            }
        var httpAddress = httpHost.map { HostPort(host: $0, port: address.httpPort) }
        if let wanted = httpAddress {
            httpAddress?.port = try await http.start(
                routes(clientPort: ports.client).router,
                at: ListenAddress(host: wanted.host, port: wanted.port, purpose: .http)
            )
        }
        let bound = { HostPort(host: address.listen, port: $0) }
        logger.info("Listening for client connections on \(bound(ports.client))")
        if let peer = ports.peer { logger.info("Listening for peer connections on \(bound(peer))") }
        var metadata: Logger.Metadata = ["node": "\(address.name)"]
        if let httpAddress {
            logger.info("Listening for HTTP connections on \(httpAddress)")
            metadata["http_port"] = "\(httpAddress.port)"
        }
        logger.info("Server is ready", metadata: metadata)
        return NodePorts(client: ports.client, peer: ports.peer, http: httpAddress?.port ?? 0)
    }

    private func startHost() async throws -> ShardHost.Ports {
        let client = ListenAddress(host: address.listen, port: address.port, purpose: .clients)
        let peer = address.rpcPort.map {
            ListenAddress(host: address.listen, port: $0, purpose: .nodes)
        }
        guard listeners.waitsUntilReady, peer == nil else {
            return try await host.start(client: client, peer: peer)
        }
        return try await host.start(
            client: client,
            isDualStack: listeners.isDualStack,
            whenReadyOrAfter: Self.readyTime
        )
    }

    private func routes(clientPort: Int) -> NodeRoutes {
        let wildcards = ["0.0.0.0": "127.0.0.1", "::": "::1"]
        return NodeRoutes(
            host: host,
            server: ServerAddress(
                host: wildcards[address.listen] ?? address.listen,
                port: clientPort
            ),
            settings: settings,
            version: version,
            log: sink.recent
        ) { [sink] in ProcessMetrics.current + [Self.droppedLines(sink)] }
    }

    private func serve(
        until stops: AsyncStream<StopRequest>,
        _ events: (
            stream: AsyncStream<NodeEvent>, continuation: AsyncStream<NodeEvent>.Continuation
        )
    ) async throws {
        let waiting = Task {
            for await request in stops { events.continuation.yield(.stopAsked(request)) }
        }
        defer { waiting.cancel() }
        var deadline: Task<Void, any Error>?
        defer { deadline?.cancel() }
        for await event in events.stream {
            switch event {
            case .stopped: return
            case .overdue: throw StopError()
            case .stopAsked(.lameDuck): host.leave()
            case .stopAsked(.now):
                guard deadline == nil else { continue }
                host.stop()
                deadline = Task {
                    try await Task.sleep(for: NodeRunner.stopTime)
                    events.continuation.yield(.overdue)
                }
            }
        }
    }

    private static func droppedLines(_ sink: LogSink) -> Metric {
        Metric(
            name: "wiber_log_lines_dropped_total",
            help: "Log lines dropped because the log output could not keep up.",
            kind: .counter,
            labels: [],
            value: Double(sink.droppedLines)
        )
    }
}
