import Hummingbird
import Logging
import WiberAuth
import WiberBase
import WiberConfig
import WiberCredentials
import WiberHTTP
import WiberMonitoring
import WiberNIO
import WiberNode
import WiberRemote
import WiberSeries
import WiberShardContext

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
    case failed
    case overdue
}

/// The ports that a node has bound.
package struct NodePorts: Sendable {
    package var client: Int
    package var peer: Int?
    /// Zero if the node has no HTTP port.
    package var http: Int
}

/// The node did not stop within its time limit.
package struct StopError: Error, CustomStringConvertible {
    /// The cause and its consequences.
    package var description: String {
        "The node could not shut down cleanly within 10 s because its disk is not"
            + " responding. Acknowledged messages are safe. The next start may take longer."
    }
}

/// The node did not become ready in time.
package struct NotReadyError: Error, CustomStringConvertible {
    /// The reason that `/healthz` would give.
    package let reason: String

    /// The failure and its reason.
    package var description: String { "The node did not become ready in time: \(reason)" }
}

/// Runs the listeners and the shutdown of a node whose data directory is open.
struct RunningNode: Sendable {
    /// The longest time for which the ports stay closed because the node is not ready.
    private static let readyTime = Duration.seconds(3)

    let address: NodeAddress
    /// The IP address of the peer port.
    let peerHost: String
    let listeners: ListenerSettings
    /// `nil` if the node has no WebSocket port.
    let webSocket: WebSocketSettings?
    /// `nil` if the node has no MQTT port.
    let mqtt: MQTTSettings?
    /// `nil` if the node has no port for applications.
    let appPort: Int?
    /// `nil` if the node neither accepts leaves nor is one.
    let leaves: LeafSettings?
    let host: ShardHost
    let access: AccessKeeper
    let certificates: CertificateWatch
    let timeZones: TimeZones
    let remotes: RemotePool
    let surroundings: NodeSurroundings
    let settings: HTTPSettings
    let version: String
    let events: (stream: AsyncStream<NodeEvent>, continuation: AsyncStream<NodeEvent>.Continuation)
    /// The `$SYS` requests that need the host.
    let queries: AsyncStream<HostQuery>
    let configuration: ConfigurationState
    var reload: HostQueryService.Reload = {
        "An embedded node has no configuration file to reload."
    }
    let http = HTTPServer()
    let requests = RequestCounts()
    let series = SeriesRecorder()

    private var logger: Logger { surroundings.logger }

    /// Starts the shard and opens the ports.
    ///
    /// - Throws: `ListenError`, after which the node is closed.
    func start() async throws -> NodePorts {
        do {
            return try await listen()
        } catch {
            await close()
            throw error
        }
    }

    /// Waits until the started node would pass `/healthz`.
    ///
    /// - Throws: ``NotReadyError``, `ShardFailure` or `CancellationError`, after which the node is
    ///   closed.
    func waitUntilReady(within limit: Duration) async throws {
        let deadline = ContinuousClock.now + limit
        do {
            while let reason = try await host.inspect({ $0.readiness() }) {
                if let failure = host.failure { throw failure }
                guard ContinuousClock.now < deadline else { throw NotReadyError(reason: reason) }
                await access.step(on: host)
                try await Task.sleep(for: .milliseconds(2))
            }
        } catch {
            await close()
            throw error
        }
    }

    /// Serves until `stops` yields a request or the shard fails, then shuts down and closes.
    ///
    /// In lame duck mode, the shutdown takes the configured duration.
    ///
    /// - Throws: `ShardFailure`, or ``StopError``, after which the node is not closed.
    func serve(
        until stops: AsyncStream<StopRequest>,
        healthFile: String? = nil,
        manager: ServiceManager = ServiceManager()
    ) async throws {
        let service = HostQueryService(host: host, requests: requests, reload: reload)
        let answering = Task { await service.serve(queries) }
        defer { answering.cancel() }
        let watching = Task { await certificates.run() }
        defer { watching.cancel() }
        let keeping = Task { await access.run(on: host) }
        defer { keeping.cancel() }
        let refreshing = Task { await timeZones.run() }
        defer { refreshing.cancel() }
        let sampling = Task {
            if case .off = listeners.http { return }
            await series.run(on: host)
        }
        defer { sampling.cancel() }
        let reporting = healthFile.map { path in
            Task { await HealthFile(path: path, host: host, logger: logger).run() }
        }
        defer { reporting?.cancel() }
        try await waitForEnd(stops, manager)
        // Closing would wait for the hung thread.
        guard Health(of: host).storageProblem == nil else { throw StopError() }
        // An answer, a sample and a report need the event loop, which closing stops.
        answering.cancel()
        sampling.cancel()
        reporting?.cancel()
        keeping.cancel()
        await keeping.value
        await reporting?.value
        await answering.value
        await sampling.value
        await close()
        if let failure = host.failure { throw failure }
        logger.info("stopped")
    }

    /// Closes the ports and connections, and waits for the threads to end.
    func close() async {
        await http.stop()
        remotes.close()
        await host.close(drainTime: listeners.drainTime)
    }

    private func listen() async throws -> NodePorts {
        let ports = try await startHost()
        certificates.didLoad()
        if let webSocket { try await listenForWebSockets(webSocket) }
        if let mqtt { try await listenForMQTT(mqtt) }
        if let appPort {
            let bound = try await listen(nil, appPort, for: .applications)
            let scheme = host.tls.settings.app == nil ? "http" : "https"
            logger.info("Listening for applications on \(scheme)://\(bound)")
        }
        if let port = leaves?.port {
            let bound = try await listen(leaves?.host, port, for: .leaves)
            logger.info("Listening for leafnode connections on \(bound)")
        }
        // This port comes last, because a passed health check promises that the others are open.
        let httpHost: String? =
            switch listeners.http {
            case .shared: address.listen
            case .at(let ip): ip
            case .off: nil
            }
        var httpAddress = httpHost.map { HostPort(host: $0, port: address.httpPort) }
        if let wanted = httpAddress {
            let routes = routes
            httpAddress?.port = try await http.start(
                { routes.router },
                probes: { routes.probeRouter },
                at: ListenAddress(host: wanted.host, port: wanted.port, purpose: .http),
                securedBy: host
            )
        }
        let bound = { HostPort(host: address.listen, port: $0) }
        logger.info("Listening for client connections on \(bound(ports.client))")
        if let peer = ports.peer {
            logger.info("Listening for peer connections on \(HostPort(host: peerHost, port: peer))")
        }
        var metadata: Logger.Metadata = ["node": "\(address.name)"]
        if let httpAddress {
            logger.info("Listening for HTTP connections on \(httpAddress)")
            metadata["http_port"] = "\(httpAddress.port)"
        }
        logger.info("Server is ready", metadata: metadata)
        return NodePorts(client: ports.client, peer: ports.peer, http: httpAddress?.port ?? 0)
    }

    private func listen(
        _ ip: String?,
        _ port: Int,
        for purpose: ListenAddress.Purpose
    ) async throws -> HostPort {
        let wanted = ListenAddress(host: ip ?? address.listen, port: port, purpose: purpose)
        let port = try await host.listen(on: wanted, isDualStack: listeners.isDualStack)
        return HostPort(host: wanted.host, port: port)
    }

    private func listenForMQTT(_ settings: MQTTSettings) async throws {
        if settings.usesPort {
            let purpose: ListenAddress.Purpose = settings.tlsPort == nil ? .mqtt : .plainMQTT
            let bound = try await listen(settings.host, settings.port, for: purpose)
            let isPlain = settings.tlsPort != nil || host.tls.settings.mqtt == nil
            let scheme = isPlain ? "mqtt" : "tls"
            logger.info("Listening for MQTT clients on \(scheme)://\(bound)")
        }
        if let port = settings.tlsPort {
            let bound = try await listen(settings.host, port, for: .secureMQTT)
            logger.info("Listening for MQTT clients on tls://\(bound)")
        }
    }

    private func listenForWebSockets(_ settings: WebSocketSettings) async throws {
        let ip = settings.host ?? address.listen
        let port = try await host.listenForWebSockets(
            on: ListenAddress(host: ip, port: settings.port, purpose: .webSocket),
            settings,
            protocols: (mqtt == nil ? [] : [.mqttWebSocket])
                + (leaves?.port == nil ? [] : [.leafWebSocket]),
            isDualStack: listeners.isDualStack
        )
        let scheme = host.tls.settings.webSocket == nil ? "ws" : "wss"
        logger.info(
            "Listening for websocket clients on \(scheme)://\(HostPort(host: ip, port: port))"
        )
    }

    private func startHost() async throws -> ShardHost.Ports {
        let client = ListenAddress(host: address.listen, port: address.port, purpose: .clients)
        let peer = address.rpcPort.map {
            ListenAddress(host: peerHost, port: $0, purpose: .nodes)
        }
        guard listeners.waitsUntilReady, peer == nil else {
            return try await host.start(
                client: client,
                peer: peer,
                peerSecret: listeners.peerSecret,
                isDualStack: listeners.isDualStack
            )
        }
        return try await host.start(
            client: client,
            isDualStack: listeners.isDualStack,
            whenReadyOrAfter: Self.readyTime
        )
    }

    private var routes: NodeRoutes {
        NodeRoutes(
            host: host,
            node: address,
            settings: settings,
            console: surroundings.console,
            log: surroundings.recentLines,
            audit: surroundings.audit,
            requests: requests,
            series: series,
            remotes: remotes,
            configuration: configuration,
            reload: reload,
            extraMetrics: { [certificates, surroundings] in
                certificates.metrics + surroundings.metrics()
            }
        )
    }

    private func waitForEnd(
        _ stops: AsyncStream<StopRequest>,
        _ manager: ServiceManager
    ) async throws {
        let waiting = Task {
            for await request in stops { events.continuation.yield(.stopAsked(request)) }
        }
        defer { waiting.cancel() }
        var deadline: Task<Void, any Error>?
        defer { deadline?.cancel() }
        for await event in events.stream {
            switch event {
            case .stopped, .failed: return
            case .overdue: throw StopError()
            case .stopAsked(.lameDuck):
                host.leave()
                manager.report(.lameDuck, logger)
            case .stopAsked(.now):
                guard deadline == nil else { continue }
                host.stop()
                deadline = Task {
                    try await Task.sleep(for: NodeRunner.stopTime)
                    events.continuation.yield(.overdue)
                }
                manager.report(.stopping, logger)
            }
        }
    }
}
