import Foundation
import Glibc
import Synchronization
import UnixSignals
import WiberAdminClient
import WiberManagementAPI
import WiberNIO
import WiberNodeClient
import WiberProcess

/// Nodes on free ports in a temporary directory, which exist for the duration of one closure.
final class TemporaryCluster: Sendable {
    /// One node of the cluster.
    struct Node: Sendable {
        /// `n1`, `n2` and so on.
        let name: String
        /// The address of the client port, as ``TopicClient`` takes it.
        var server: String { "127.0.0.1:\(port)" }
        let port: Int
        let rpcPort: Int
        let httpPort: Int
        let environment: [String: String]
    }

    /// Why a run ended early.
    enum Failure: Error, CustomStringConvertible {
        /// A signal such as Ctrl-C arrived.
        case interrupted
        /// A node's process ended; `reason` is the last line of its standard error.
        case exited(node: String, reason: String)
        /// An awaited condition did not become true.
        case timeout(awaited: String, cause: String?)

        /// An error message with the cause.
        var description: String {
            switch self {
            case .interrupted: "Interrupted. The nodes were stopped and their data was removed."
            case .exited(let node, let reason): "Node \(node) exited unexpectedly: \(reason)"
            case .timeout(let awaited, let cause):
                "Timed out waiting for \(awaited). \(cause ?? "The machine may be overloaded.")"
            }
        }
    }

    private final class Child: Sendable {
        let id = Atomic<Int32>(0)
        let hasEnded = Atomic(false)
        let lastLine = Mutex("It logged nothing.")

        var isRunning: Bool { !hasEnded.load(ordering: .acquiring) }
    }

    private static let waitTimeout = Duration.seconds(30)

    /// The nodes, sorted by name.
    let nodes: [Node]
    /// The directory with the configuration and the data of all nodes.
    let directory: String
    /// The nodes that should be running, by name; `nil` after the cluster is removed.
    private let processes = Mutex<[String: Child]?>([:])
    /// These keep other programs from the ports, also while a node is down.
    private let reserved: [ReservedPort]
    private let spawner = SpawnThread()

    private init(environments: [[String: String]]) throws {
        let purposes: [ListenAddress.Purpose] = environments.flatMap { _ in
            [.clients, .nodes, .http]
        }
        reserved = try purposes.map {
            try ReservedPort(ListenAddress(host: "127.0.0.1", port: 0, purpose: $0))
        }
        let ports = reserved.map(\.address.port)
        nodes = environments.enumerated().map { index, environment in
            Node(
                name: "n\(index + 1)",
                port: ports[index * 3],
                rpcPort: ports[index * 3 + 1],
                httpPort: ports[index * 3 + 2],
                environment: environment
            )
        }
        let name = "wiber-demo-\(UUID().uuidString.prefix(8))"
        directory = FileManager.default.temporaryDirectory.appending(path: name).path
        try FileManager.default.createDirectory(
            atPath: directory,
            withIntermediateDirectories: false,
            attributes: [.posixPermissions: 0o700]
        )
    }

    /// Starts one node for each element of `environments`, and runs `body` when all are ready.
    ///
    /// `settings` is YAML for the configuration file. `body` has its own thread, and may block.
    /// The nodes and the directory are removed when `body` ends or a signal arrives.
    ///
    /// - Throws: ``Failure``, or the error of `body`.
    static func run(
        environments: [[String: String]],
        settings: String,
        _ body: @escaping @Sendable (TemporaryCluster) async throws -> Void
    ) async throws {
        // A closed pipe must fail the write, and not end the process before it has cleaned up.
        signal(SIGPIPE, SIG_IGN)
        let outcomes = AsyncStream<Result<Void, any Error>>.makeStream()
        let ending = outcomes.continuation
        let signals = await UnixSignalsSequence(trapping: [.sigterm, .sigint, .sighup])
        let waiting = Task {
            for await _ in signals { ending.yield(.failure(Failure.interrupted)) }
        }
        defer { waiting.cancel() }
        let cluster = try TemporaryCluster(environments: environments)
        defer { cluster.remove() }
        try await cluster.start(settings)
        Task(executorPreference: cluster.spawner) {
            do {
                try await cluster.waitUntilReady(cluster.nodes)
                try await body(cluster)
                ending.yield(.success(()))
            } catch {
                ending.yield(.failure(error))
            }
        }
        for await outcome in outcomes.stream { return try outcome.get() }
    }

    /// Calls `probe` until it returns a value, for up to 30 seconds.
    ///
    /// - Throws: ``Failure`` if time is up or a node has exited.
    @discardableResult
    func wait<Value>(for awaited: String, _ probe: () async throws -> Value?) async throws -> Value
    {
        let end = ContinuousClock.now + Self.waitTimeout
        var cause: String?
        while ContinuousClock.now < end {
            try checkProcesses()
            do {
                if let value = try await probe() { return value }
            } catch {
                cause = "\(error)"
            }
            try await Task.sleep(for: .milliseconds(50))
        }
        throw Failure.timeout(awaited: awaited, cause: cause)
    }

    /// Kills nodes with `SIGKILL`, and waits until their processes have ended.
    func kill(_ victims: [Node]) {
        let children = processes.withLock { running in
            victims.compactMap { running?.removeValue(forKey: $0.name) }
        }
        Self.kill(children)
    }

    /// Starts killed nodes on their old data, and waits until they are ready.
    func restart(_ stopped: [Node]) async throws {
        for node in stopped { try await spawner.run { [self] in try launch(node) } }
        try await waitUntilReady(stopped)
    }

    /// Runs a `wiber` command in ``directory``, with the running nodes as its default servers.
    ///
    /// - Returns: How it ended, and standard output together with standard error.
    func command(_ arguments: [String]) throws -> (exit: ChildProcess.Exit, output: String) {
        let running = processes.withLock { $0 } ?? [:]
        let servers = nodes.filter { running[$0.name] != nil }.map(\.server)
        var environment = ProcessInfo.processInfo.environment
        for key in ConnectionSettings.Key.allCases { environment[key.rawValue] = nil }
        environment["WIBER_SERVER"] = servers.joined(separator: ",")
        let child = try ChildProcess(
            arguments,
            streams: [STDOUT_FILENO, STDERR_FILENO],
            environment: environment,
            directory: directory,
            hasOwnGroup: true
        )
        let output = child.readAll()
        return (child.wait(), output)
    }

    private var configurationPath: String { directory + "/cluster.yaml" }

    private func start(_ settings: String) async throws {
        var yaml = "cluster: demo\nnodes:\n"
        for node in nodes {
            yaml += "  - { id: \(node.name), host: 127.0.0.1, port: \(node.port),"
            yaml += " rpc_port: \(node.rpcPort), http_port: \(node.httpPort) }\n"
        }
        try Data((yaml + settings + "\n").utf8).write(to: URL(filePath: configurationPath))
        for node in nodes { try await spawner.run { [self] in try launch(node) } }
    }

    private func launch(_ node: Node) throws {
        // Under the lock, so that no node starts after a signal has removed the cluster.
        try processes.withLock { running in
            guard running != nil else { throw Failure.interrupted }
            let child = Child()
            let id = try NodeProcess.start(
                node.name,
                configurationPath: configurationPath,
                dataDirectory: directory,
                nodeCount: nodes.count,
                adding: node.environment,
                logged: { line in child.lastLine.withLock { $0 = line } },
                ended: { _ in child.hasEnded.store(true, ordering: .releasing) }
            )
            child.id.store(id, ordering: .relaxed)
            running?[node.name] = child
        }
    }

    private func waitUntilReady(_ nodes: [Node]) async throws {
        for node in nodes {
            let http = NodeHTTPClient(
                ServerAddress(host: "127.0.0.1", port: node.httpPort),
                timeout: 2
            )
            try await wait(for: "\(node.name) to become ready") { () async throws -> Int? in
                let answer = try await http.send("GET", API.monitoring.healthz.row.path)
                return answer.status == 200 ? answer.status : nil
            }
        }
    }

    private func checkProcesses() throws {
        guard let running = processes.withLock({ $0 }) else { throw Failure.interrupted }
        for node in nodes {
            guard let child = running[node.name], !child.isRunning else { continue }
            throw Failure.exited(node: node.name, reason: child.lastLine.withLock { $0 })
        }
    }

    /// Kills the nodes, because their data is about to be deleted anyway.
    private func remove() {
        let children = processes.withLock { running in
            defer { running = nil }
            return running.map { Array($0.values) } ?? []
        }
        Self.kill(children)
        try? FileManager.default.removeItem(atPath: directory)
    }

    private static func kill(_ children: [Child]) {
        for child in children where child.isRunning {
            Glibc.kill(child.id.load(ordering: .relaxed), SIGKILL)
        }
        let end = ContinuousClock.now + .seconds(5)
        while children.contains(where: { $0.isRunning }), ContinuousClock.now < end {
            Thread.sleep(forTimeInterval: 0.002)
        }
    }
}
