import Hummingbird
import Logging
import WiberAdminClient
import WiberConfig
import WiberHTTP
import WiberNIO
import WiberShard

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
    let address: NodeAddress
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
        await host.close()
        logger.info("stopped")
    }

    private func listen(_ http: HTTPServer) async throws -> NodePorts {
        let ports = try await host.start(
            client: ListenAddress(host: address.listen, port: address.port, purpose: .clients),
            peer: address.rpcPort.map {
                ListenAddress(host: address.listen, port: $0, purpose: .nodes)
            }
        )
        let wildcards = ["0.0.0.0": "127.0.0.1", "::": "::1"]
        let routes = NodeRoutes(
            host: host,
            server: ServerAddress(
                host: wildcards[address.listen] ?? address.listen,
                port: ports.client
            ),
            settings: settings,
            version: version,
            log: sink.recent
        ) { [sink] in ProcessMetrics.current + [Self.droppedLines(sink)] }
        let httpPort = try await http.start(
            routes.router,
            at: ListenAddress(host: address.listen, port: address.httpPort, purpose: .http)
        )
        logger.info("Listening for client connections on \(address.listen):\(ports.client)")
        if let peer = ports.peer {
            logger.info("Listening for peer connections on \(address.listen):\(peer)")
        }
        logger.info("Listening for HTTP connections on \(address.listen):\(httpPort)")
        logger.info(
            "Server is ready",
            metadata: ["node": "\(address.name)", "http_port": "\(httpPort)"]
        )
        return NodePorts(client: ports.client, peer: ports.peer, http: httpPort)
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
