import Foundation
import Testing

/// A cluster with TLS on every port, and a user for each mechanism.
private struct LoginCluster {
    static let publicKey = "UAB2CB576PHBBPQ5ODORRZ2LYCMWPZGWGCN2KDK7DXOIMZASKUY3RLKK"
    static let alice = "--user alice --password password-of-alice"
    static let logins = [
        alice, "--token token-of-the-test", "--nkey worker.nk",
        "--tlscert certs/billing.pem --tlskey certs/billing.key",
    ]
    private static let seed = "SUAAAAICAMCAKBQHBAEQUCYMBUHA6EARCIJRIFIWC4MBSGQ3DQOR4H776Y"

    let cluster: Cluster
    private let first: Bool

    init(nodes: Int, first: Bool = false) throws {
        (cluster, self.first) = (try Cluster(nodes: nodes), first)
        try Data(Self.seed.utf8).write(to: cluster.folder.appending(path: "worker.nk"))
        try output("tls generate --config cluster.yaml --out certs --client billing")
        try cluster.configure(
            """
            tls:
              ca_file: \(cluster.folder.path)/certs/ca.pem
              cert_file: \(cluster.folder.path)/certs/{node}.pem
              key_file: \(cluster.folder.path)/certs/{node}.key
              timeout: 60s
              clients: { handshake_first: \(first) }
            auth_timeout: 60s
            authorization:
              users:
                - { user: alice, password: password-of-alice, role: admin }
                - { user: metrics, token: token-of-the-test, role: reader, permissions: { publish: ">" } }
                - { user: worker, nkey: \(Self.publicKey), role: admin }
                - { user: billing, certificate: "CN=billing", role: admin }
                - { user: app, token: token-without-role, permissions: { publish: { deny: secret } } }
                - user: sensor
                  token: token-of-a-sensor
                  permissions: { publish: orders, subscribe: { deny: ">" } }
            """
        )
    }

    var urls: [String] { cluster.nodes.map { "tls://127.0.0.1:\($0.port)" } }

    var environment: [String: String] {
        [
            "WIBER_SERVER": urls[0], "WIBER_CA": cluster.folder.path + "/certs/ca.pem",
            "WIBER_TLS_FIRST": first ? "1" : "",
        ]
    }

    /// Starts the nodes, and creates the topic `orders`.
    func start() throws {
        for node in cluster.nodes { try node.start() }
        for url in urls {
            try eventually("the topic on \(url)", within: .seconds(60)) {
                _ = try run("topic add orders --replicas \(urls.count) \(Self.alice)")
                return try run("history orders -s \(url) \(Self.alice)").isSuccess
            }
        }
    }

    /// Runs a command line, split at its spaces.
    func run(
        _ line: String,
        input: String = "",
        _ variables: [String: String] = [:]
    ) throws -> Command {
        try Command.run(
            [try Settings.binary()] + line.split(separator: " ").map(String.init),
            folder: cluster.folder,
            input: input,
            environment: environment.merging(variables) { $1 },
            within: .seconds(60)
        )
    }

    @discardableResult
    func output(_ line: String, input: String = "") throws -> String {
        let command = try run(line, input: input)
        #expect(command.isSuccess, "\(line): \(command.errors)")
        return command.output
    }

    func expectFailure(
        _ line: String,
        _ variables: [String: String] = [:],
        saying text: String
    ) throws {
        let command = try run(line, variables)
        #expect(
            command.exit == .code(1) && command.errors.contains(text),
            "\(line): \(command.errors)"
        )
        #expect(!command.errors.contains("hunter2"))
    }
}

extension EndToEnd {
    @Suite("Clients and commands with TLS and credentials")
    struct SecureClientTests {
        /// One command for each of the three implementations that connect to the client port.
        private static let probes = ["ping", "pub a b --core", "bench pub a --messages 1"]

        @Test(arguments: [1, 3], [false, true])
        func `every client connects with each mechanism`(nodes: Int, first: Bool) throws {
            let secure = try LoginCluster(nodes: nodes, first: first)
            try secure.start()
            for (index, login) in LoginCluster.logins.enumerated() {
                let options = "\(login) -s \(secure.urls[index % nodes])"
                try secure.output("\(options) pub orders text")
                try secure.output("\(options) pub orders nats -H A:b")
                #expect(try secure.output("topic get orders 1 \(options)").contains("text"))
                try secure.output("bench pub a --messages 10 \(options)")
            }
            var programs = [NATSClientTests.Client.python.program + ["secure", "\(first)"]]
            // Debian's version of the C client cannot start with the handshake.
            if !first {
                programs.append(
                    NATSClientTests.Client.c.program + ["secure", LoginCluster.publicKey]
                )
            }
            for program in programs {
                let command = try Command.run(
                    program + secure.urls,
                    folder: secure.cluster.folder,
                    within: .seconds(60)
                )
                #expect(command.isSuccess, "\(command.errors)")
            }
            withExtendedLifetime(secure) {}
        }

        @Test func `a user without a role can use messages, consumers and buckets`() throws {
            let secure = try LoginCluster(nodes: 1)
            try secure.start()
            let app = "--token token-without-role"
            let service = try BackgroundCommand(
                ["reply", "ask.me", "answer", "--token", "token-without-role"],
                environment: secure.environment
            )
            // This exceeds the socket buffers, in both directions.
            let lines = (1...200).map { "\($0)\(String(repeating: "x", count: 10_000))\n" }.joined()
            try secure.output("pub orders \(app)", input: lines)
            let isIntact = try secure.output("history orders --all --raw \(app)") == lines
            #expect(isIntact)
            for line in [
                "pub fresh a", "pub other a -H A:b", "sub orders --all --count 1", "topic ls",
                "consumer add orders worker", "consumer next orders worker", "kv add settings",
                "kv put settings a b", "kv get settings a", "object add files",
                "object put files cluster.yaml", "object ls files",
            ] {
                try secure.output("\(line) \(app)")
            }
            #expect(try secure.output("shell \(app)", input: "PING\n").contains("PONG"))
            try eventually("an answer") {
                try secure.run("req ask.me a \(app)").output.contains("answer")
            }
            withExtendedLifetime(service) {}
            try secure.output("pub orders a --token token-of-a-sensor")
            for line in ["pub secret a", "pub secret a --core", "req secret a"] {
                try secure.expectFailure("\(line) \(app)", saying: "FORBIDDEN")
            }
            try secure.expectFailure("cluster status \(app)", saying: "role")
        }

        @Test func `administrative commands work, and errors name the remedy`() throws {
            let secure = try LoginCluster(nodes: 1)
            try secure.start()
            let context = #"{"url":"\#(secure.urls[0])","nkey":"worker.nk","ca":"certs/ca.pem"}"#
            try Data(context.utf8).write(to: secure.cluster.folder.appending(path: "worker.json"))
            for line in [
                "pub orders a", "cluster status", "backup orders --to saved",
                "topic rm orders --force",
                "restore saved", "topic get orders 1",
            ] {
                try secure.output("\(line) --context ./worker.json")
            }
            for line in ["topic add b", "restore saved --topic orders --as b"] {
                try secure.expectFailure("\(line) --token token-of-the-test", saying: "role")
            }
            try secure.output("tls generate --config cluster.yaml --out other --client billing")
            try secure.expectFailure(
                "cluster status --httpca other/ca.pem \(LoginCluster.alice)",
                saying: "authority"
            )
            for probe in Self.probes {
                try secure.expectFailure(probe, saying: "--user")
                try secure.expectFailure("\(probe) --token hunter2", saying: "rejected")
                try secure.expectFailure(probe, ["WIBER_CA": ""], saying: "--tlsca")
                try secure.expectFailure("\(probe) --tlsfirst", saying: "--tlsfirst")
            }
        }

        @Test func `a certificate for another address is refused`() throws {
            let secure = try LoginCluster(nodes: 1)
            let (file, node) = (secure.cluster.configuration, secure.cluster.nodes[0])
            let yaml = try String(contentsOf: file, encoding: .utf8)
            try Data(yaml.replacing("127.0.0.1", with: "127.0.0.2").utf8).write(to: file)
            try node.start()
            for probe in Self.probes {
                try eventually("the refusal of \(probe)", within: .seconds(60)) {
                    try secure.run("\(probe) -s 127.0.0.2:\(node.port)").errors.contains(
                        "for this host"
                    )
                }
            }
        }

        @Test func `the launcher reports secured nodes, and says how to connect`() throws {
            let secure = try LoginCluster(nodes: 1)
            let folder = secure.cluster.folder.path
            let state = ["XDG_STATE_HOME": folder, "WIBER_SERVER": "", "NATS_URL": ""]
            let launcher = try BackgroundCommand(
                [
                    "cluster", "up", "--config", folder + "/cluster.yaml", "--data",
                    folder + "/data", "--console-port", "\(try FreePorts.take(1)[0])",
                ],
                environment: state
            )
            try eventually("the node is up", within: .seconds(60)) {
                launcher.output.contains("n1 is up.")
            }
            for hint in [secure.urls[0], "WIBER_CA=", "WIBER_USER=alice"] {
                #expect(launcher.output.contains(hint))
            }
            #expect(!launcher.output.contains("password-of-alice"))
            #expect(try secure.run("ping \(LoginCluster.alice)", state).isSuccess)
            try launcher.process.end(SIGTERM)
            withExtendedLifetime(secure) {}
        }
    }
}
