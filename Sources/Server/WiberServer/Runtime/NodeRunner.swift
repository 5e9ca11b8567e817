import CWiber
import Glibc
import Logging
import UnixSignals
import WiberArchiveStore
import WiberAuth
import WiberBase
package import WiberConfig
import WiberCredentials
import WiberDedup
package import WiberHTTP
import WiberIdentity
import WiberIndexFiles
package import WiberLog
import WiberMonitoring
import WiberNIO
import WiberNode
import WiberRemote
package import WiberShardContext

/// Runs one node until it is asked to stop.
package struct NodeRunner: Sendable {
    /// The cluster's settings and this node's identity.
    package var configuration: NodeConfiguration
    /// The directory of this node's files.
    package var directory: String
    /// The archive that all nodes share.
    package var archive: ArchiveLocation?
    /// The format of log lines.
    package var logFormat: LogFormat
    /// Whether debug messages are logged, until a reload changes that.
    package var isVerbose = false
    /// The configuration file, which the first log line names; `nil` if there is none.
    package var configurationPath: String?
    /// Warnings about the configuration file, which are logged after the first line.
    package var warnings: [String]
    /// A deliberate error of the wall clock, for demos and tests.
    package var clockOffset: ClockOffset?
    /// The allowed host names and the console's access level.
    package var http: HTTPSettings
    /// Adds the web console to the HTTP port.
    package var console: ConsoleInstaller?
    /// Whether a node without users is open beyond loopback too, and so has no generated admin.
    package var allowsAnonymous = false
    /// The limits on clients, until SIGHUP reloads them.
    package var limits = ClientLimits()
    /// The source of all budgets, which replace those in ``configuration`` and ``limits``.
    package var memory = NodeMemory()
    /// The other clusters from which topics may copy, until SIGHUP reloads them.
    package var remotes: [RemoteSettings] = []
    /// The configuration file as it was parsed, which reloads and other nodes compare with.
    package var file = ClusterConfiguration()
    /// Reads the file at ``configurationPath`` for a reload.
    package var readConfiguration: @Sendable (String) throws -> ClusterConfiguration = {
        try ClusterConfiguration.read($0)
    }
    /// A file that gets all log lines, in place of standard error and `console.log`.
    package var logFile: String?
    /// The rotation of ``logFile`` or `console.log`.
    package var logRotation = LogRotation()
    /// Whether log lines in the format of nats-server have the time.
    package var logsTime = true
    /// Whether SIGTERM waits for the end of lame duck mode, which SIGINT never does.
    package var finishesLameDuck = false
    /// When and where the node listens.
    package var listeners = ListenerSettings()
    /// The sizes of the files in the data directory.
    package var storage = LogOptions()
    /// A file that gets the result of `/healthz` every second.
    package var healthFile: String?
    /// The deployment's instructions for a node that is refused.
    package var advice = Advice()
    /// The program that supervises the process, such as systemd.
    package var manager = ServiceManager()
    private let recovery = StoppableRecovery()

    /// The file that gets the log lines.
    package var logPath: String { logFile ?? directory + "/logs/console.log" }

    /// The time limit for an orderly stop, which takes under a second unless the disk hangs.
    static let stopTime = Duration.seconds(10)
    /// The process exits this many seconds after SIGTERM or SIGINT, even if it is blocked.
    private static let exitSeconds = 15

    /// Creates a runner without starting the node.
    package init(
        configuration: NodeConfiguration,
        directory: String,

        logFormat: LogFormat = .text,
        configurationPath: String? = nil,
        warnings: [String] = [],
        clockOffset: ClockOffset? = nil,
        http: HTTPSettings = HTTPSettings()
    ) {
        self.configuration = configuration
        self.directory = directory
        self.logFormat = logFormat
        self.configurationPath = configurationPath
        self.warnings = warnings
        self.clockOffset = clockOffset
        self.http = http
    }

    /// Opens the data, listens, and serves until SIGTERM or SIGINT, or SIGUSR2 for lame duck mode.
    ///
    /// SIGHUP reloads the limits, users and certificates, and SIGUSR1 reopens the log file.
    ///
    /// - Parameter ready: Gets the bound ports once the node listens. Its error is only logged.
    /// - Throws: an error whose description is one line that says what to do.
    package func run(ready: @escaping @Sendable (NodePorts) throws -> Void = { _ in }) async throws
    {
        // A closed terminal or pipe must not kill the node.
        signal(SIGPIPE, SIG_IGN)
        let stops = AsyncStream<StopRequest>.makeStream()
        let maintenance = AsyncStream<MaintenanceRequest>.makeStream()
        let signals = await UnixSignalsSequence(
            trapping: [.sigterm, .sigint, .sigusr2, .sighup, .sigusr1]
        )
        let waiting = Task {
            var isLameDuck = false
            for await signal in signals {
                // Kubernetes sends SIGTERM right after the hook that begins lame duck mode.
                if signal == .sigterm, isLameDuck, finishesLameDuck { continue }
                if signal == .sigusr2 { isLameDuck = true }
                if signal == .sighup || signal == .sigusr1 {
                    maintenance.continuation.yield(signal == .sighup ? .reload : .reopenLog)
                } else {
                    if signal != .sigusr2 { ExitDeadline.set(seconds: Self.exitSeconds) }
                    recovery.stop()
                    stops.continuation.yield(signal == .sigusr2 ? .lameDuck : .now)
                }
            }
        }
        defer { waiting.cancel() }
        try await run(until: stops.stream, maintenance: maintenance.stream, ready: ready)
    }

    /// Serves until `stops` yields a request, and passes the bound ports to `ready`.
    ///
    /// Requests in `maintenance` wait until the node listens.
    func run(
        until stops: AsyncStream<StopRequest>,
        maintenance: AsyncStream<MaintenanceRequest> = AsyncStream { $0.finish() },
        ready: @escaping @Sendable (NodePorts) throws -> Void = { _ in }
    ) async throws {
        let data = try DataDirectory(path: directory)
        // A hung disk call may still write, so it keeps the directory locked.
        var isDiskHung = false
        defer { if isDiskHung { data.removeProcessID() } else { data.release() } }
        try DirectoryRecovery(path: directory).requireFinished()
        let sink = try LogSink(
            directory: directory + "/logs",
            format: logFormat,
            only: logFile,
            rotation: logRotation
        )
        defer { sink.flush() }
        let format = logFormat
        let local = LocalSettings(isVerbose: isVerbose, disk: DiskLimits(configuration))
        var logger = Logger(label: "wiber") { _ in
            NodeLogHandler(sink: sink, format: format, settings: local, showsTime: logsTime)
        }
        // JSON logs are often aggregated from many nodes.
        if format == .json { logger[metadataKey: "node_id"] = "\(configuration.nodeName)" }
        logStart(logger)
        manager.report(.starting, logger)
        do {
            let audit = try AuditLog(directory: directory + "/logs")
            defer { audit.flush() }
            var node = try await recover(data, in: ownProcess(sink, audit, logger, data), sink)
            let reloader = Reloader(
                path: configurationPath,
                read: { [logger, state = node.configuration] in try reread($0, state, logger) },
                state: node.configuration,
                host: node.host,
                access: node.access,
                certificates: node.certificates,
                remotes: node.remotes,
                sink: sink,
                audit: audit,
                logger: logger,
                local: local
            )
            node.reload = { await reloader.reload() }
            // A reload makes the shard run, which must not happen before its threads have started.
            let started = AsyncStream<Void>.makeStream()
            let limits = memory.plan(limits).clients
            let reloading = Task {
                for await _ in started.stream {
                    await reloader.serve(
                        maintenance,
                        limits: limits,
                        mappings: configuration.mappings
                    )
                }
            }
            defer { reloading.cancel() }
            let ports = try await node.start()
            if let limit = listeners.readyTimeMax { try await node.waitUntilReady(within: limit) }
            started.continuation.yield()
            do { try ready(ports) } catch { logger.error("\(error)") }
            manager.report(.ready, logger)
            try await node.serve(until: stops, healthFile: healthFile, manager: manager)
        } catch {
            isDiskHung = error is StopError
            // The command prints the error to standard error.
            sink.writeToFile(format.fatalLine("\(error)"))
            throw error
        }
    }

    private func recover(
        _ data: DataDirectory,
        in surroundings: NodeSurroundings,
        _ sink: LogSink
    ) async throws -> RunningNode {
        try await recovery.run {
            try open(data, in: surroundings)
        } exit: {
            ExitDeadline.set(seconds: 3)
            manager.report(.stopping, surroundings.logger)
            surroundings.logger.info("stopped during the recovery, which the next start repeats")
            sink.flush()
            data.removeProcessID()
            _exit(0)
        }
    }

    /// Adjusts the process to the node, which is its only user and ends it after a failure.
    private func ownProcess(
        _ sink: LogSink,
        _ audit: AuditLog,
        _ logger: Logger,
        _ data: DataDirectory
    ) -> NodeSurroundings {
        // A turn's buffers total a few megabytes at most. Returning them to the kernel costs a page
        // fault per page on reuse, which lowers client-to-client throughput from 2.4 to 1.5 million
        // messages per second.
        wiber_keep_buffers(8 << 20)
        return NodeSurroundings(
            logger: logger,
            files: FileLimit.raise(),
            console: console,
            recentLines: sink.recent,
            audit: { audit.write($0) },
            metrics: { ProcessMetrics.current + [sink.droppedLinesMetric] },
            fatal: { reason in
                ExitDeadline.set(seconds: 3)
                sink.write(logFormat.fatalLine(reason), .critical)
                sink.flush()
                audit.flush()
                data.removeProcessID()
                _exit(1)  // Without exit handlers: other threads still run.
            }
        )
    }

    func logStart(_ logger: Logger) {
        let file = configurationPath.map { Self.absolute($0) } ?? "none"
        logger.info(
            "starting wiber",
            metadata: [
                "version": "\(configuration.version)", "config": "\(file)",
                "data_dir": "\(Self.absolute(directory))",
            ]
        )
        for warning in warnings {
            logger.warning("check the configuration", metadata: ["what": "\(warning)"])
        }
        if configuration.bootstrap.isForced {
            logger.warning(
                "remove --force-bootstrap after the first start: it can form a second cluster"
            )
        }
        if let clockOffset {
            logger.warning(
                "the clock is shifted by WIBER_CLOCK_OFFSET, which is only for demos and tests",
                metadata: ["offset": "\(clockOffset.text)"]
            )
        }
    }

    /// Resolves the listen address, and notes in the configuration if peers cannot reach it.
    private func resolveListenAddress(_ logger: Logger) -> (NodeAddress, NodeConfiguration) {
        var address = own
        let bound = BindAddress(resolving: address.listen)
        address.listen = bound.ip
        var checked = configuration
        let peers = checked.nodes.filter { $0.name != address.name }
        checked.listenProblem = bound.problem(forPeers: peers.map(\.host))
        if let problem = checked.listenProblem {
            logger.warning("other machines cannot reach this node", metadata: ["why": "\(problem)"])
        }
        return (address, checked)
    }

    private var clock: SystemClock { SystemClock(offsetNanoseconds: clockOffset?.nanoseconds ?? 0) }

    private static func absolute(_ path: String) -> String {
        guard let resolved = realpath(path, nil) else { return path }
        defer { free(resolved) }
        return String(cString: resolved)
    }

    private var own: NodeAddress {
        configuration.nodes.first { $0.name == configuration.nodeName }
            ?? NodeAddress(
                name: configuration.nodeName,
                host: "127.0.0.1",
                port: 4222,
                rpcPort: nil,
                httpPort: 8222,
                listen: "127.0.0.1"
            )
    }

    // MARK: The data directory

    /// Recovers the data, which blocks, and returns a node that has not started yet.
    func open(_ data: DataDirectory, in surroundings: NodeSurroundings) throws -> RunningNode {
        let logger = surroundings.logger
        let events = AsyncStream<NodeEvent>.makeStream()
        let clientsMax = surroundings.files.clients
        logCapacity(clientsMax: clientsMax, logger)
        let (address, checked) = resolveListenAddress(logger)
        let access = try makeAccessKeeper(for: address, logger)
        var configuration = checked.awaitingStoredUsers(under: access.policy)
        let resolver = try AccountResolver(configuration.access, hasMetaLog: !configuration.isMesh)
        if let resolver { configuration.access = resolver.policy(at: Int64(time(nil))).policy }
        let timeZones = TimeZones(logger: logger)
        configuration.timeZones = timeZones.source
        let tls = try loadCertificates()
        let archive = try openArchive(logger)
        if let archive { configuration.archive?.key = archive.key }
        configuration.jetStream.remotes = remotes.map(\.route)
        let remotes = RemotePool(remotes, clientName: "wiber \(own.name)", logger: logger)
        var callbacks = ShardHost.Callbacks(
            trace: { [advice] event in
                guard event.level != .audit else { return surroundings.audit(AuditRecord(event)) }
                logger.log(event)
                advice.log(after: event, logger)
            },
            tracesConnections: { logger.logLevel <= .debug },
            fatal: { [advice] reason in
                advice.log(after: reason, logger)
                surroundings.fatal(reason)
                events.continuation.yield(.failed)
            },
            stopped: { events.continuation.yield(.stopped) }
        )
        callbacks.remote = remotes.perform
        let queries = AsyncStream<HostQuery>.makeStream()
        callbacks.query = { queries.continuation.yield($0) }
        let host = ShardHost(
            core: try openShard(configuration, data.disk, logger, clientsMax),
            disk: data.disk,
            archive: archive?.store,
            clientsMax: clientsMax,
            ioThreads: listeners.ioThreads,
            clock: clock,
            authenticator: authenticator(configuration.access, data, logger),
            tls: tls,
            callbacks: callbacks
        )
        if let resolver { host.use(resolver, isMesh: configuration.isMesh) }
        return RunningNode(
            address: address,
            peerHost: configuration.routes?.listen ?? address.listen,
            listeners: listeners,
            webSocket: configuration.webSocket,
            mqtt: configuration.mqtt,
            appPort: configuration.app?.port,
            leaves: configuration.leaves,
            host: host,
            access: access,
            certificates: CertificateWatch(host: host, logger: logger),
            timeZones: timeZones,
            remotes: remotes,
            surroundings: surroundings,
            settings: http,
            version: configuration.version,
            events: events,
            queries: queries.stream,
            configuration: makeConfigurationState()
        )
    }

    private func logCapacity(clientsMax: Int, _ logger: Logger) {
        if clientsMax < limits.connections {
            logger.info(
                "client connections limited by `ulimit -n`",
                metadata: ["most": "\(clientsMax)"]
            )
        }
        if listeners.ioThreads > 0 {
            logger.info("I/O threads started", metadata: ["count": "\(listeners.ioThreads)"])
        }
    }

    /// Reads the archive's files without contacting the store, which may be down.
    private func openArchive(_ logger: Logger) throws -> OpenArchive? {
        guard let archive else { return nil }
        let opened = try archive.open()
        let key = opened.key == .plain ? "none" : "\(opened.key)"
        logger.info("archive configured", metadata: ["at": "\(archive)", "key_id": "\(key)"])
        return opened
    }

    private func authenticator(
        _ policy: AccessPolicy,
        _ data: DataDirectory,
        _ logger: Logger
    ) -> Authenticator {
        let providers = IdentityProviders(cacheDirectory: data.path) { isWarning, message, facts in
            logger.log(
                level: isWarning ? .warning : .info,
                "\(message)",
                metadata: facts.mapValues { "\($0)" }
            )
        }
        return Authenticator(policy, server: serverFacts, providers: providers)
    }

    private var serverFacts: ServerFacts {
        var facts = ServerFacts()
        (facts.name, facts.host, facts.tags) = (
            configuration.serverName, own.host, configuration.tags
        )
        (facts.version, facts.cluster) = (configuration.version, configuration.cluster)
        return facts
    }

    private func loadCertificates() throws -> TLSContexts {
        var settings = configuration.tls
        // A node without a peer port needs no node certificate.
        if own.rpcPort == nil { settings.peers = nil }
        if configuration.webSocket == nil { settings.webSocket = nil }
        let node = NodeIdentity(cluster: configuration.cluster, node: configuration.nodeName)
        return try TLSContexts(settings, node: node, access: configuration.access)
    }

    private func openShard(
        _ configuration: NodeConfiguration,
        _ disk: PosixDisk,
        _ logger: Logger,
        _ clientsMax: Int
    ) throws -> sending ShardCore {
        var configuration = configuration
        var options = storage
        options.hasReplicas = configuration.hasPeers
        options.maySyncAll = KernelRelease.current.reportsErrorsInSyncAll
        options.memoryBudget = memory.plan(self.limits).limits.buffer(options.memoryBudget)
        let (store, recovery) = try LogStore.open(disk, options: options, identity: identity)
        logger.report(recovery)
        if store.writer.superblock.clusterID == .zero { advice.logForEmptyNode(logger) }
        var random = SystemRandomNumberGenerator()
        var limits = NodeLimits()
        limits.checksConsistency = Version.checksConsistency
        let plan = memory.start(self.limits, logger)
        configuration.memory = plan.limits
        configuration.archive?.cacheBytes = plan.archiveBytes
        limits.clients = plan.clients
        limits.clients.connections = min(self.limits.connections, clientsMax)
        return ShardCore(
            configuration: configuration,
            limits: limits,
            store: store,
            recovery: recovery,
            ids: IDDirectory(on: disk, store: store.writer.superblock.storeID),
            indexes: IndexDirectory(on: disk, store: store.writer.superblock.storeID),
            reader: { plan throws(LogError) in try plan.run(on: disk) },
            cachedReader: disk.readCached,
            hashes: .standard,
            random: KeyedRandom(using: &random),
            time: clock.time
        )
    }

    private var identity: LogIdentity {
        var random = SystemRandomNumberGenerator()
        var identity = LogIdentity(
            nodeID: configuration.nodeID,
            nodeName: configuration.nodeName,
            newStoreID: UniqueID(high: random.next(), low: random.next() | 1),
            bootID: BootID.current
        )
        identity.levels = configuration.formats.levels
        identity.releaseLevels = configuration.formats.releaseLevels
        identity.software = configuration.version
        return identity
    }
}
