import Foundation
import Glibc
import Testing

extension EndToEnd {
    @Suite("The security guide and its commands")
    struct SecurityGuideTests {
        private static let password = "correct horse battery"
        /// On a busy machine, a node can confirm a change of users or a reload too late.
        private static let patientCommands = """
            persist() {
              local output
              until output=$(wiber "$@" 2>&1 </dev/null); do
                if ((SECONDS > 75)); then echo "$output" >&2; return 1; fi
                sleep 0.1
              done
            }
            patient_user() {
              persist user rm nobody
              wiber user "$@" || { [ $? = 2 ] && persist user rm nobody; }
            }
            """

        @Test func `two teams share a service as printed`() throws {
            let cluster = try Cluster(nodes: 3)
            var launcher: ChildProcess?
            defer { _ = try? launcher?.end(SIGTERM) }
            try follow("how-to/share-a-cluster", on: cluster, &launcher)
            #expect(
                !(try run("wiber topic ls --account billing --nkey ada.nk", on: cluster)).isSuccess
            )
        }

        @Test func `MQTT sensors reach a NATS worker through a failover as printed`() throws {
            let cluster = try Cluster(nodes: 3)
            var launcher: ChildProcess?
            defer { _ = try? launcher?.end(SIGTERM) }
            try follow("how-to/connect-mqtt-devices", on: cluster, &launcher)
        }

        @Test func `users are managed as printed`() throws {
            let cluster = try Cluster(nodes: 3)
            var launcher: ChildProcess?
            defer { _ = try? launcher?.end(SIGTERM) }
            try follow("how-to/manage-users", on: cluster, &launcher)
            #expect(try cluster.succeed("cut -f2 passwords.tsv | sort -u | wc -l") == "300\n")
        }

        @Test func `the guide secures three nodes as printed`() throws {
            let cluster = try Cluster(nodes: 3)
            var launcher: ChildProcess?
            defer { _ = try? launcher?.end(SIGTERM) }
            try follow("security", on: cluster, &launcher)
            #expect(try run("wiber history orders", on: cluster).output.contains("order 1"))
            try cluster.succeed("grep -q alice wiber-data/n*/logs/audit.log")
            let login = "--nkey shop.nk --inbox-prefix _INBOX_shop"
            #expect(try run("wiber req orders x \(login)", on: cluster).output.contains("seq"))
            _ = try run("wiber pub fresh x; wiber topic ls --password wrong", on: cluster)
            for record in ["create topic fresh", "alice.*login.*unauthorized"] {
                try eventually(record) {
                    try cluster.shell("grep -q '\(record)' wiber-data/n*/logs/audit.log").isSuccess
                }
            }
            let secrets = #"-e "$WIBER_PASSWORD" -e "$METRICS_TOKEN" -e '$2a$' -f shop.nk"#
            let leaks = try run("grep -rF \(secrets) up.log wiber-data/n*/logs", on: cluster)
            #expect(leaks.exit == .code(1), "\(leaks.output)")
        }

        /// Runs the `sh` and `python` blocks in order, with free ports and with long timeouts.
        ///
        /// A block must succeed, unless a `text` block follows it with the output to expect.
        private func follow(
            _ name: String,
            on cluster: Cluster,
            _ launcher: inout ChildProcess?
        ) throws {
            let log = cluster.folder.appending(path: "up.log")
            let blocks = try page(name, for: cluster).matches(of: /(?s)```(\w+)\n(.*?)```/)
                .map { (String($0.1), String($0.2)) }
            for ((language, script), next) in zip(blocks, blocks.dropFirst() + [("", "")])
            where ["sh", "python"].contains(language) {
                if script.hasPrefix("wiber cluster up") {
                    let words = script.split(whereSeparator: \.isWhitespace).map(String.init)
                    launcher = try ChildProcess(
                        [try Settings.binary()] + words.dropFirst() + ["--console-port", "0"],
                        folder: cluster.folder,
                        output: log,
                        errors: log
                    )
                    try waitUntilHealthy(cluster)
                    continue
                }
                let command =
                    try language == "sh" ? run(script, on: cluster) : cluster.python(script)
                let isRight = next.0 == "text" ? command.output == next.1 : command.isSuccess
                #expect(isRight, "\(script)\(command.output)\(command.errors)")
            }
        }

        private func page(_ name: String, for cluster: Cluster) throws -> String {
            let file = Settings.projectRoot.appending(path: "docs/\(name).md")
            var text = try String(contentsOf: file, encoding: .utf8)
            // The commands of this section need `nsc`, and a cluster of their own.
            text = text.components(separatedBy: "\n## Use operator mode\n")[0]
            for (port, node) in zip(9_101..., cluster.nodes) {
                let ports = "\(node.port), rpc_port: \(node.rpcPort), http_port: \(node.httpPort)"
                text.replace(" \(port) }", with: " \(ports) }")
                text.replace(":\(port)", with: ":\(node.port)")
            }
            let taken = cluster.nodes.flatMap { [$0.port, $0.rpcPort, $0.httpPort] }
            let mqttPorts = try FreePorts.take(taken.count + 3).filter { !taken.contains($0) }
            text.replace(/[ ]188([1-3])(?![0-9])/) { " \(mqttPorts[(Int($0.1) ?? 1) - 1])" }
            text.replace("\nwiber config reload\n", with: "\npersist config reload\n")
            text.replace(/(\n|[|] )wiber user (add|edit|rm)/) { "\($0.1)patient_user \($0.2)" }
            // A reader waits a second for a service, and the test waits until the service is there.
            text.replace("sleep 1", with: "until grep -q . service.log; do sleep 0.05; done")
            text.replace("\nauthorization:\n", with: "\nauth_timeout: 1m\nauthorization:\n")
            return text.replacing("\ntls:\n", with: "\ntls:\n  timeout: 1m\n")
        }

        /// Keeps exported variables between scripts, and answers a prompt with the password.
        private func run(_ script: String, on cluster: Cluster) throws -> Command {
            try cluster.shell(
                """
                touch variables && source ./variables
                trap 'export -p >variables' EXIT
                exec <<<'\(Self.password)'
                set -eo pipefail
                \(Self.patientCommands)
                \(script)
                """
            )
        }

        private func waitUntilHealthy(_ cluster: Cluster) throws {
            let probe = """
                import http.client, os, ssl
                trust = os.path.exists("certs") and ssl.create_default_context(cafile="certs/ca.pem")
                for port in \(cluster.nodes.map(\.httpPort)):
                    node = http.client.HTTPConnection("127.0.0.1", port)
                    if trust:
                        node = http.client.HTTPSConnection("127.0.0.1", port, context=trust)
                    node.request("GET", "/healthz")
                    assert node.getresponse().status == 200
                """
            try eventually("all nodes are healthy", within: .seconds(60)) {
                try cluster.python(probe).isSuccess
            }
        }

        @Test func `a peer port beyond loopback needs TLS or explicit consent`() throws {
            let cluster = try Cluster(nodes: 1)
            let serve = ["serve", "--config", cluster.configuration.path, "--listen", "0.0.0.0"]
            let refused = try Command.wiber(serve)
            #expect(refused.exit == .code(1) && refused.errors.contains("without peer TLS"))
            let node = try BackgroundCommand(serve, environment: ["WIBER_INSECURE_PEERS": "1"])
            try node.wait(forNote: "Server is ready")
            try node.process.end(SIGKILL)
            try cluster.succeed("sed -i s/127.0.0.1/192.0.2.1/ cluster.yaml")
            try cluster.expectFailure("wiber cluster up --config cluster.yaml", saying: "peer TLS")
            #expect(try cluster.succeed("wiber config check cluster.yaml").contains("peer TLS"))
        }

        @Test func `passwd never shows the password, and refuses one that bcrypt would cut`() throws
        {
            for (repeated, result) in [("hunter2", "$2a$04$"), ("hunter3", "differ")] {
                let terminal = try PseudoTerminal(["passwd", "--cost", "4"])
                try terminal.waitFor("Password: ")
                try terminal.type("hunter2\n\(repeated)\n")
                try terminal.waitFor(result)
                #expect(!terminal.screen.contains("hunter"))
            }
            for input in ["", "a\0b", String(repeating: "a", count: 73)] {
                #expect(
                    try Command.wiber(["passwd"], input: input).errors.contains("1 to 72 bytes")
                )
            }
            let argument = try Command.wiber(["passwd", "hunter2"])
            #expect(!argument.isSuccess && !argument.errors.contains("hunter2"))
        }

        @Test func `nkey writes a private seed file, and never replaces it`() throws {
            let scratch = try Cluster(nodes: 1)
            let key = try scratch.succeed("umask 0; wiber nkey generate a.nk")
            #expect(key.wholeMatch(of: /U[A-Z2-7]{55}\n/) != nil)
            try scratch.expectFailure("wiber nkey generate a.nk", saying: "File exists")
            #expect(try scratch.succeed("wiber nkey show a.nk; stat -c %a a.nk") == key + "600\n")
            try scratch.expectFailure("wiber nkey show cluster.yaml", saying: "no valid user seed")
        }
    }
}
