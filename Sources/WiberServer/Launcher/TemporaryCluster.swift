import Foundation
import Synchronization
import UnixSignals

/// Nodes on free ports in a temporary directory, which exist for the duration of one closure.
public final class TemporaryCluster: Sendable {
    /// One node of the cluster.
    public struct Node: Sendable {
        /// `n1`, `n2` and so on.
        public let name: String
        /// The address of the client port, as ``LineClient`` takes it.
        public var server: String { "127.0.0.1:\(port)" }
        let port: Int
        let rpcPort: Int
        let httpPort: Int
    }

    /// Why a run ended early.
    public enum Failure: Error, CustomStringConvertible {
        /// A signal such as Ctrl-C arrived.
        case interrupted
        /// A node's process ended; `reason` is the last line of its standard error.
        case exited(node: String, reason: String)
        /// An awaited condition did not become true.
        case timeout(awaited: String, cause: String?)

        /// What failed.
        public var description: String {
            switch self {
            case .interrupted: "Interrupted. The nodes were stopped and their data was removed."
            case .exited(let node, let reason): "Node \(node) exited unexpectedly: \(reason)"
            case .timeout(let awaited, let cause):
                "Timed out waiting for \(awaited). \(cause ?? "The machine may be overloaded.")"
            }
        }
    }

    private static let patience = Duration.seconds(30)

    /// The nodes, sorted by name.
    public let nodes: [Node]
    /// The directory with the configuration and the data of all nodes.
    public let directory: String
    private let processes = Mutex<[String: Process]>([:])
    private let spawner = SpawnThread()

    private init(count: Int) throws {
        let ports = try PortCheck.free(count * 3)
        nodes = (0..<count).map { place in
            Node(
                name: "n\(place + 1)",
                port: ports[place * 3],
                rpcPort: ports[place * 3 + 1],
                httpPort: ports[place * 3 + 2]
            )
        }
        let name = "wiber-demo-\(UUID().uuidString.prefix(8))"
        directory = FileManager.default.temporaryDirectory.appending(path: name).path
        try FileManager.default.createDirectory(
            atPath: directory,
            withIntermediateDirectories: false
        )
    }

    /// Starts one node for each element of `environments`, and runs `body` when all are ready.
    ///
    /// `settings` is YAML for the configuration file. `body` has its own thread, and may block.
    /// The nodes and the directory are removed when `body` ends or a signal arrives.
    ///
    /// - Throws: ``Failure``, or the error of `body`.
    public static func run(
        environments: [[String: String]],
        settings: String,
        _ body: @escaping @Sendable (TemporaryCluster) throws -> Void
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
        let cluster = try TemporaryCluster(count: environments.count)
        defer { cluster.remove() }
        try await cluster.start(environments, settings)
        Thread.detachNewThread {
            let outcome = Result<Void, any Error> {
                try cluster.waitUntilReady()
                try body(cluster)
            }
            ending.yield(outcome)
        }
        for await outcome in outcomes.stream { return try outcome.get() }
    }

    /// Calls `probe` until it returns a value, for up to 30 seconds.
    ///
    /// - Throws: ``Failure`` if time is up or a node has exited.
    @discardableResult
    public func wait<Value>(for awaited: String, _ probe: () throws -> Value?) throws -> Value {
        let end = ContinuousClock.now + Self.patience
        var cause: String?
        while ContinuousClock.now < end {
            try checkProcesses()
            do {
                if let value = try probe() { return value }
            } catch {
                cause = "\(error)"
            }
            Thread.sleep(forTimeInterval: 0.05)
        }
        throw Failure.timeout(awaited: awaited, cause: cause)
    }

    private func start(_ environments: [[String: String]], _ settings: String) async throws {
        var yaml = "cluster: demo\nnodes:\n"
        for node in nodes {
            yaml += "  - { id: \(node.name), host: 127.0.0.1, port: \(node.port),"
            yaml += " rpc_port: \(node.rpcPort), http_port: \(node.httpPort) }\n"
        }
        let path = directory + "/cluster.yaml"
        try Data((yaml + settings + "\n").utf8).write(to: URL(filePath: path))
        for (node, environment) in zip(nodes, environments) {
            let process = try await spawner.run { [self] in
                try launch(node.name, configurationPath: path, environment: environment)
            }
            processes.withLock { $0[node.name] = process }
        }
    }

    private func launch(
        _ node: String,
        configurationPath: String,
        environment: [String: String]
    ) throws -> Process {
        let process = NodeProcess.make(
            node,
            configurationPath: configurationPath,
            dataDirectory: directory
        )
        process.environment = ProcessInfo.processInfo.environment.merging(environment) { $1 }
        try Data().write(to: errorFile(of: node))
        process.standardError = try FileHandle(forWritingTo: errorFile(of: node))
        try process.run()
        return process
    }

    private func errorFile(of node: String) -> URL { URL(filePath: "\(directory)/\(node).stderr") }

    private func waitUntilReady() throws {
        for node in nodes {
            try wait(for: "\(node.name) to become ready") { () throws -> Int? in
                let answer = try HTTPGet.get("/healthz", host: "127.0.0.1", port: node.httpPort)
                return answer.status == 200 ? answer.status : nil
            }
        }
    }

    private func checkProcesses() throws {
        let running = processes.withLock { $0 }
        guard let node = nodes.first(where: { running[$0.name]?.isRunning != true }) else { return }
        let errors = (try? String(contentsOf: errorFile(of: node.name), encoding: .utf8)) ?? ""
        let reason = errors.split(separator: "\n").last.map { String($0) }
        throw Failure.exited(node: node.name, reason: reason ?? "It logged nothing.")
    }

    /// Kills the nodes, because their data is about to be deleted anyway.
    private func remove() {
        let children = processes.withLock { Array($0.values) }
        for child in children where child.isRunning { kill(child.processIdentifier, SIGKILL) }
        let end = ContinuousClock.now + .seconds(5)
        while children.contains(where: { $0.isRunning }), ContinuousClock.now < end {
            Thread.sleep(forTimeInterval: 0.01)
        }
        try? FileManager.default.removeItem(atPath: directory)
    }
}
