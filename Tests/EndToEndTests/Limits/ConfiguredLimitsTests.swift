import Foundation
import Glibc
import Testing

extension EndToEnd {
    @Suite("Configured limits, and the signals that reload them")
    struct ConfiguredLimitsTests {
        private func varz(_ node: Node) throws -> String {
            try HTTP.get("/varz", port: node.httpPort).text
        }

        @Test func `max_payload and max_topics hold for every protocol`() throws {
            let limits = "max_payload: 100\nmax_topics: 1\nmax_pending: 2MiB\nping_interval: 1m\n"
            let cluster = try Cluster.started(nodes: 1, more: "memory: 512MiB\n" + limits)
            let node = cluster.nodes[0]
            let (fits, long) = (
                String(repeating: "x", count: 100), String(repeating: "x", count: 101)
            )
            let text = try node.client()
            #expect(try text.request("PUB a \(fits)") == "OK 1")
            #expect(try text.request("PUB a \(long)").hasPrefix("ERR TOO_LONG "))
            #expect(try text.request("PUB b x").hasPrefix("ERR LIMIT "))
            #expect(try node.run("topic add b").errors.contains("max_topics"))
            let nats = try NATSSocket(node)
            #expect(nats.info.contains("\"max_payload\":100,"))
            try nats.send("PUB a 101\r\n")
            while try nats.line() != "-ERR 'Maximum Payload Violation'" {}
            let path = "/api/topics/a/messages"
            let refused = try HTTP.post("{\"data\":\"\(long)\"}", to: path, port: node.httpPort)
            #expect(refused.status == 400 && refused.text.contains("max_payload (100 bytes)"))
            let shown = try varz(node)
            for field in ["max_pending\":2097152", "ping_interval\":60000000000", "max_topics\":1"]
            {
                #expect(shown.contains(field))
            }
            let check = try Command.wiber(["config", "check", cluster.configuration.path])
            #expect(check.output.contains("client_memory 64MiB, max_payload 100,"))
            #expect(check.output.contains("from the setting: memory 512MiB, dedup_memory 32MiB,"))
            try eventually("the budgets are logged") {
                node.log.contains("memory budgets client_memory=64MiB")
            }
        }

        @Test func `a client beyond max_connections is told why`() throws {
            let cluster = try Cluster.started(nodes: 1, more: "max_connections: 1\n")
            let node = cluster.nodes[0]
            var first: NATSSocket? = try NATSSocket(node)
            #expect(first?.info.hasPrefix("INFO ") == true)
            #expect(try node.client().readLine() == "-ERR 'maximum connections exceeded'")
            for command in ["topic ls", "consumer ls"] {
                #expect(try node.run(command).errors.contains("max_connections"))
            }
            #expect(try varz(node).contains("\"max_connections\":1,"))
            first = nil
            try eventually("a new connection is accepted") {
                try node.client().request("PING") == "PONG"
            }
        }

        @Test func `SIGHUP reloads the limits, and an invalid file changes nothing`() throws {
            let cluster = try Cluster.started(nodes: 1)
            let node = cluster.nodes[0]
            let client = try node.client()
            try cluster.configure("max_payload: 5\nauto_create_topics: false\n")
            node.process?.signal(SIGHUP)
            try eventually("the limit changes") { try varz(node).contains("\"max_payload\":5,") }
            try eventually("the log names the setting that needs a restart") {
                node.log.contains("need a restart") && node.log.contains("auto_create_topics")
            }
            #expect(try client.request("PUB a 123456").hasPrefix("ERR TOO_LONG "))
            try cluster.configure("max_payload: 50\nmax_topics: many\n")
            node.process?.signal(SIGHUP)
            try eventually("the error is logged") { node.log.contains("Invalid max_topics") }
            #expect(try varz(node).contains("\"max_payload\":5,"))
        }

        @Test func `SIGUSR1 reopens a log file that was renamed`() throws {
            let cluster = try Cluster.started(nodes: 1)
            let node = cluster.nodes[0]
            let log = node.data.appending(path: "logs/console.log")
            try FileManager.default.moveItem(at: log, to: log.appendingPathExtension("old"))
            node.process?.signal(SIGUSR1)
            try eventually("the new file is written") {
                try String(contentsOf: log, encoding: .utf8).contains("log file reopened")
            }
        }

        @Test func `neither signal ends a node that is still starting`() throws {
            let cluster = try Cluster(nodes: 1)
            let node = cluster.nodes[0]
            try node.start()
            let pid = node.data.appending(path: "wiber.pid").path
            try eventually("the node locks its directory") { access(pid, F_OK) == 0 }
            try eventually("the node is ready", within: .seconds(30)) {
                node.process?.signal(SIGHUP)
                node.process?.signal(SIGUSR1)
                return !node.isRunning || node.log.contains("Server is ready")
            }
            #expect(try node.terminate() == .code(0))
        }

        @Test func `cluster up passes both signals on, and stops when its terminal closes`() throws
        {
            let cluster = try Cluster(nodes: 1)
            let node = cluster.nodes[0]
            let terminal = try PseudoTerminal([
                "cluster", "up", "--config", cluster.configuration.path, "--console-port", "0",
                "--data", cluster.folder.appending(path: "data").path,
            ])
            try node.waitUntilReady()
            try cluster.configure("max_payload: 5\n")
            terminal.process.signal(SIGHUP)
            try eventually("the limit changes") { try varz(node).contains("\"max_payload\":5,") }
            terminal.process.signal(SIGUSR1)
            let log = node.data.appending(path: "logs/console.log")
            try eventually("the log file is reopened") {
                try String(contentsOf: log, encoding: .utf8).contains("log file reopened")
            }
            terminal.hangUp()
            #expect(try terminal.process.wait(within: .seconds(30)) == .code(0))
            #expect(throws: SystemError.self) { try Socket(port: node.port) }
        }
    }
}
