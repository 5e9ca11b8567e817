import Foundation
import Logging
import TestSetup
import Testing
import WiberClient

/// The servers against which the same tests run.
enum ServerKind: CaseIterable {
    /// The binary in `WIBER_BINARY`.
    case wiber
    /// The nats-server that `./dev` installs.
    case nats
}

/// Runs `body` with a new single node or cluster, and kills the nodes afterwards.
///
/// `configuration` is appended to each node's configuration file. A client with `options` checks
/// that the nodes are ready.
func withServers(
    _ kind: ServerKind,
    nodes: Int = 1,
    configuration: String = "",
    options: WiberClient.Options = .quiet,
    _ body: @escaping @Sendable (Servers) async throws -> Void
) async throws {
    try Programs.require()
    try await (nodes == 1 ? Slots.single : Slots.cluster).withSlot {
        let servers = try Servers(kind, count: nodes, more: configuration)
        defer { servers.remove() }
        do {
            try await servers.start(options)
            try await withDeadline { try await body(servers) }
        } catch {
            for node in servers.nodes { print("The log of \(kind) \(node.name):\n\(node.logTail)") }
            throw error
        }
    }
}

/// Runs `body` with a client of a new single node.
func withClient(
    _ kind: ServerKind,
    options: WiberClient.Options = .quiet,
    _ body: @escaping @Sendable (WiberClient) async throws -> Void
) async throws {
    try await withServers(kind) { servers in
        try await WiberClient.withConnection(servers.urls, options: options, body)
    }
}

/// Nodes in a temporary folder on free ports, named `n1`, `n2` and so on.
struct Servers {
    private static let root = URL(filePath: #filePath).resolvingSymlinksInPath()
        .deletingLastPathComponent().appending(path: "../../../..").standardized

    let nodes: [ServerProcess]
    private let folder: URL

    fileprivate init(_ kind: ServerKind, count: Int, more: String) throws {
        // The end-to-end tests remove the leftovers of a killed run by this name.
        let folder = FileManager.default.temporaryDirectory
            .appending(path: "wiber-run-\(getpid())-\(UUID().uuidString.prefix(8))")
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        self.folder = folder
        let wiber = try Programs.require()
        let ports = try (0..<count).map { _ in try (0..<3).map { _ in try Ports.take() } }
        nodes = try (0..<count).map { index in
            let name = "n\(index + 1)"
            let (file, data) = (folder.appending(path: "\(name).conf"), folder.path + "/\(name)")
            let text = kind == .wiber ? Self.yaml(ports) : Self.natsConfiguration(index, ports)
            try Data((text + more).utf8).write(to: file)
            let arguments =
                kind == .wiber
                ? [wiber, "serve", "--config", file.path, "--node", name, "--data", data]
                : [Self.root.path + "/.venv/bin/nats-server", "-c", file.path, "-js", "-sd", data]
            let output = folder.appending(path: "\(name).log")
            return ServerProcess(
                name: name,
                port: ports[index][0],
                arguments: arguments,
                output: output
            )
        }
    }

    /// The URLs of all nodes, of which a client takes the first that answers.
    var urls: String { nodes.map(\.url).joined(separator: ",") }

    /// Connects a client that knows all nodes, by default to the first that answers.
    func connect(
        to node: ServerProcess? = nil,
        options: WiberClient.Options = .quiet
    ) async throws -> WiberClient {
        try await WiberClient.connect((node.map { "\($0.url)," } ?? "") + urls, options: options)
    }

    /// Returns the node that a client is connected to.
    func node(of client: WiberClient) throws -> ServerProcess {
        try #require(nodes.first { $0.name == client.server.name })
    }

    /// Waits until a topic has a leader, and returns it.
    func leader(of topic: Topic) async throws -> ServerProcess {
        try await obtain("A leader of \(topic.name)") {
            let name = try await topic.info().leader
            return nodes.first { $0.name == name }
        }
    }

    func others(than node: ServerProcess) -> [ServerProcess] { nodes.filter { $0 !== node } }

    /// Returns once a topic can have a replica on every node.
    fileprivate func start(_ options: WiberClient.Options) async throws {
        for node in nodes { try node.launch() }
        for node in nodes {
            try await obtain("JetStream on \(node.name)", within: .seconds(60)) {
                try await WiberClient.withConnection(node.url, options: options) { client in
                    let jetStream = JetStream(client, timeout: .seconds(1))
                    guard nodes.count > 1, node === nodes.last else {
                        _ = try await jetStream.topics()
                        return
                    }
                    try await jetStream.makeTopic("probe", replicas: nodes.count).delete()
                }
            }
        }
    }

    fileprivate func remove() {
        for node in nodes { node.kill() }
        try? FileManager.default.removeItem(at: folder)
    }

    static func yaml(_ ports: [[Int]]) -> String {
        let nodes = ports.enumerated().map { index, own in
            "  - { id: n\(index + 1), host: 127.0.0.1, port: \(own[0]), rpc_port: \(own[1]),"
                + " http_port: \(own[2]) }\n"
        }
        return "cluster: test\nnodes:\n" + nodes.joined()
    }

    private static func natsConfiguration(_ index: Int, _ ports: [[Int]]) -> String {
        let own = "server_name: n\(index + 1)\nlisten: \"127.0.0.1:\(ports[index][0])\"\n"
        guard ports.count > 1 else { return own }
        let routes = ports.map { "\"nats://127.0.0.1:\($0[1])\"" }.joined(separator: ", ")
        return own + "cluster { name: test, listen: \"127.0.0.1:\(ports[index][1])\","
            + " routes: [\(routes)] }\n"
    }
}

/// Limits how many tests have servers at once, so that a small machine misses no deadlines.
actor Slots {
    static let single = Slots(4)
    static let cluster = Slots(3)

    private var free: Int
    private var waiting: [CheckedContinuation<Void, Never>] = []

    init(_ count: Int) { free = count }

    func withSlot(_ body: @Sendable () async throws -> Void) async throws {
        if free > 0 { free -= 1 } else { await withCheckedContinuation { waiting.append($0) } }
        defer { if waiting.isEmpty { free += 1 } else { waiting.removeFirst().resume() } }
        try await body()
    }
}

extension WiberClient.Options {
    /// Settings without log output, and with timeouts that suit a busy machine.
    static var quiet: Self {
        var options = Self()
        options.logger.logLevel = .critical
        (options.timeout, options.connectTimeout) = (.seconds(10), .seconds(10))
        return options
    }

    /// Returns ``quiet`` with changes.
    static func quiet(_ change: (inout Self) -> Void) -> Self {
        var options = quiet
        change(&options)
        return options
    }
}

extension JetStream {
    /// Creates a topic that captures `name.>`.
    @discardableResult
    func makeTopic(
        _ name: String,
        replicas: Int,
        _ change: (inout Topic.Configuration) -> Void = { _ in }
    ) async throws -> Topic {
        var configuration = Topic.Configuration(name: name, subjects: ["\(name).>"])
        configuration.replicas = replicas
        change(&configuration)
        return try await createTopic(configuration)
    }
}
