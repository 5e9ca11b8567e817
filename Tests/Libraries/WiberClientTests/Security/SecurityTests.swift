import Foundation
import TestSetup
import Testing
import WiberClient

/// An NKey whose seed is the bytes 0 to 31, as encoded by the Python package `nkeys`.
enum TestKey {
    static let seed = "SUAAAAICAMCAKBQHBAEQUCYMBUHA6EARCIJRIFIWC4MBSGQ3DQOR4H776Y"
    static let publicKey = "UAB2CB576PHBBPQ5ODORRZ2LYCMWPZGWGCN2KDK7DXOIMZASKUY3RLKK"
}

/// Serialized, because many handshakes at once would delay the other suites.
@Suite("Client: TLS, credentials and permissions", .serialized)
struct SecurityTests {
    /// An authority, and certificates for three nodes and the client `billing`.
    private final class Certificates: Sendable {
        let path = NSTemporaryDirectory() + "/wiber-run-\(getpid())-\(UUID().uuidString.prefix(8))"

        init() async throws {
            try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
            let yaml = Servers.yaml([[1, 2, 3], [4, 5, 6], [7, 8, 9]])
            try Data(yaml.utf8).write(to: URL(filePath: path + "/cluster.yaml"))
            let command = ServerProcess(
                name: "generate",
                port: 0,
                arguments: [
                    try Programs.require(), "tls", "generate", "--config", path + "/cluster.yaml",
                    "--out", path, "--client", "billing",
                ],
                output: URL(filePath: path + "/output")
            )
            try command.launch()
            let status = try await obtain("The certificates") { command.exitStatus() }
            try #require(status == 0, "\(command.logTail)")
        }

        deinit { try? FileManager.default.removeItem(atPath: path) }

        func configuration(_ kind: ServerKind, first: Bool) -> String {
            let (node, password) = (kind == .wiber ? "{node}" : "n1", #"password: "p@ss, word""#)
            let files = """
                ca_file: "\(path)/ca.pem", cert_file: "\(path)/\(node).pem", \
                key_file: "\(path)/\(node).key"
                """
            return kind == .nats
                ? """
                tls { \(files), timeout: 60, handshake_first: \(first) }
                authorization {
                  timeout: 60, users: [{ user: alice, \(password) }, { nkey: \(TestKey.publicKey) }]
                }
                """
                : """
                tls: { \(files), timeout: 60s, clients: { handshake_first: \(first) } }
                auth_timeout: 60s
                authorization:
                  users:
                    - { user: alice, \(password) }
                    - { user: metrics, token: token-of-the-test }
                    - { user: worker, nkey: \(TestKey.publicKey) }
                    - { user: billing, certificate: "CN=billing" }
                """
        }
    }

    @Test(arguments: [(ServerKind.nats, 1), (.wiber, 1), (.wiber, 3)], [false, true])
    func `each mechanism works over TLS`(server: (ServerKind, Int), first: Bool) async throws {
        let ((kind, nodes), files) = (server, try await Certificates())
        let tls = TLSOptions(caFile: files.path + "/ca.pem", handshakeFirst: first)
        @Sendable func options(_ credentials: Credentials?) -> WiberClient.Options {
            .quiet { ($0.tls, $0.credentials) = (tls, credentials) }
        }
        let alice = options(.user("alice", password: "p@ss, word"))
        let text = files.configuration(kind, first: first)
        try await withServers(kind, nodes: nodes, configuration: text, options: alice) { servers in
            var billing = options(nil)
            billing.tls?.certificateFile = files.path + "/billing.pem"
            billing.tls?.keyFile = files.path + "/billing.key"
            var logins = [alice, options(try .nkey(seed: TestKey.seed))]
            if kind == .wiber { logins += [options(.token("token-of-the-test")), billing] }
            let url = "tls://alice:p%40ss%2C%20word@\(servers.nodes[0].address)"
            let client = try await WiberClient.connect(url, options: options(nil))
            let topic = try await client.jetStream.makeTopic("orders", replicas: nodes)
            for (index, login) in logins.enumerated() {
                let other = try await servers.connect(
                    to: servers.nodes[index % nodes],
                    options: login
                )
                try await other.jetStream.publish("orders.new", Payload(size: 100_000))
            }
            #expect(try await topic.lastMessage(on: "orders.new")?.sequence == UInt64(logins.count))

            for wrong in [options(nil), options(.user("alice", password: "wrong"))] {
                await expectError(.authenticationFailed) {
                    try await servers.connect(options: wrong)
                }
            }
            var untrusting = alice
            untrusting.tls?.caFile = nil
            let error = await expectError(.tlsFailed) {
                try await servers.connect(options: untrusting)
            }
            #expect(error?.message.contains("caFile") == true)

            guard nodes > 1 else { return }
            let events = client.events()
            servers.nodes[0].kill()
            #expect(try await events.reconnection().name != "n1")
        }
    }

    @Test(arguments: ServerKind.allCases)
    func `a denied operation fails at once, and alone`(kind: ServerKind) async throws {
        let rules = """
            permissions: { publish: { deny: ["secret", "$JS.API.CONSUMER.MSG.NEXT.>"] }, \
            subscribe: { deny: ["secret", "closed.>"] } }
            """
        let text =
            kind == .wiber
            ? "auth_timeout: 60s\nauthorization: { no_auth_user: app, users: [{ user: app, \(rules) }] }"
            : "no_auth_user: app\nauthorization { timeout: 60, users: [{ user: app, \(rules) }] }"
        try await withServers(kind, configuration: text) { servers in
            let client = try await servers.connect()
            let news = try await client.subscribe("news")
            for queue in [nil, "q"] {
                await expectError(.permissionDenied) {
                    try await client.subscribe("secret", queue: queue)
                }
            }
            await expectError(.permissionDenied) { try await client.request("secret") }
            await expectError(.permissionDenied) { try await client.jetStream.publish("secret") }
            await expectError(.permissionDenied, mayBeStored: true) {
                try await client.jetStream.withPublisher {
                    try await $0.publish("secret", options: PublishOptions(retries: false))
                }
            }
            let worker = try await client.jetStream.makeTopic("jobs", replicas: 1).createConsumer(
                "worker"
            )
            await expectError(.permissionDenied) { try await worker.take() }
            try await client.publish("news", "still open")
            #expect(try await news.texts(1) == ["still open"])

            // Without an inbox, a request is still delivered.
            let deaf = try await servers.connect(options: .quiet { $0.inboxPrefix = "closed" })
            for _ in 1...2 {
                await expectError(.permissionDenied, mayBeStored: true) {
                    try await deaf.request("news")
                }
            }
        }
    }

    @Test func `credentials and unreadable files reveal no secret`() async throws {
        var text = ""
        let options = WiberClient.Options.quiet { $0.credentials = .token("hunter2") }
        dump(options, to: &text)
        #expect(!"\(text) \(options) \(try ServerList("a:hunter2@b"))".contains("hunter2"))
        let error = await expectError(.invalidArgument) {
            try Credentials.nkey(seedFile: TestKey.seed)
        }
        #expect(error?.message.contains(TestKey.seed) == false)
        await expectError(.invalidArgument) { try Credentials.nkey(seed: TestKey.publicKey) }
    }
}
