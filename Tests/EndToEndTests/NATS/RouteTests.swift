import Foundation
import Glibc
import Testing

extension EndToEnd {
    @Suite("Clusters from the routes of nats-server")
    struct RouteTests {
        @Test func `full route lists form a cluster that survives failures and grows`() throws {
            let servers = try RoutedServers(4)
            for server in 0..<3 {
                try servers.configure(server, routes: [0, 1, 2], prefix: "nats://localhost")
            }
            try servers.start(2, 0)
            #expect(try !servers.isHealthy(0))
            try servers.start(1)
            try servers.awaitCluster(of: 0, 1, 2)
            try servers.createStream(through: 2)

            try servers.kill(0)
            try servers.configure(3, routes: [0, 2])
            try servers.start(3)
            try servers.awaitCluster(of: 1, 2, 3)
            try servers.awaitFirstMessage(through: 3)

            try servers.kill(1, 2, 3)
            try servers.start(3, 2, 1, 0)
            try servers.awaitCluster(of: 0, 1, 2, 3)
            try servers.awaitFirstMessage(through: 0)
            try servers.expectRouting(from: 3, to: 0)
        }

        @Test func `a forming cluster answers with the temporary error`() throws {
            let servers = try RoutedServers(3)
            for server in 0..<3 { try servers.configure(server, routes: [0, 1, 2]) }
            try servers.start(0, 1, 2)
            try eventually("the account's JetStream is available", within: .seconds(30)) {
                let answer = try servers.request("$JS.API.INFO", to: 0)
                let isRefused = answer.contains(#""error":"#)
                #expect(!isRefused || answer.contains(#""err_code":10008"#), "\(answer)")
                return !isRefused
            }
            let body = #"{"name":"orders","num_replicas":3}"#
            let created = try servers.request("$JS.API.STREAM.CREATE.orders", body, to: 0)
            #expect(created.contains(#""did_create":true"#), "\(created)")
        }

        @Test func `empty servers never replace the one that has the data`() throws {
            let servers = try RoutedServers(3)
            for server in 0..<3 { try servers.configure(server, routes: server == 1 ? [] : [1]) }
            try servers.start(0, 2, 1)
            try servers.awaitCluster(of: 0, 1, 2)
            try servers.createStream(through: 1)
            // The acknowledgement proves only that a majority has the data.
            try eventually("s2 has the data") {
                let path = "/api/topics/orders"
                let topic = try HTTP.json(TopicReport.self, path, port: servers.httpPort(2))
                return topic.lastSequence == 1 && topic.replicas.count { $0.current == true } == 3
            }

            try servers.kill(0, 1, 2)
            try servers.wipe(0, 1)
            try servers.start(0, 1)
            try servers.awaitLog(of: 0, "Found 2 of 3 nodes")
            try servers.start(2)
            for server in [0, 1] {
                try eventually("s\(server) waits for s2, or is refused") {
                    let log = try servers.log(of: server)
                    if log.contains(#/exists on (s\d, )?s2|different data directory/#) {
                        return true
                    }
                    throw UnexpectedReply(request: "the log of s\(server)", reply: log)
                }
                #expect(try !servers.log(of: server).contains("cluster formed"))
            }
            #expect(servers.processes[2]?.poll() == nil)
        }

        @Test func `only a server without a store directory replaces itself`() throws {
            let servers = try RoutedServers(3)
            try servers.configure(0, routes: [1, 2], jetStream: "true")
            for server in [1, 2] { try servers.configure(server, routes: [0]) }
            try servers.start(0, 1, 2)
            try servers.awaitCluster(of: 0, 1, 2)
            try servers.createStream(through: 0)
            try servers.kill(0)
            try servers.start(0)
            try servers.awaitCluster(of: 0, 1, 2)
            try servers.awaitFirstMessage(through: 0)
            try eventually("the old s0 has no more replicas", within: .seconds(60)) {
                let status = ["cluster", "status", "--server", "127.0.0.1:\(servers.port(1))"]
                let command = try Command.wiber(status)
                return command.isSuccess && !command.output.contains("leaving")
            }

            try servers.kill(2)
            try servers.wipe(2)
            try servers.start(2)
            #expect(try servers.processes[2]?.wait(within: .seconds(30)) == .code(1))
            let replace = ["cluster", "replace-node", "s2", "--no-wait", "--server"]
            let command = try Command.wiber(replace + ["127.0.0.1:\(servers.port(1))"])
            try #require(command.isSuccess, "\(command)")
            try servers.start(2)
            try servers.awaitCluster(of: 0, 1, 2)
        }

        @Test func `a single server keeps its streams when it gets routes`() throws {
            let servers = try RoutedServers(3)
            let (single, port) = try servers.dropIn.start("-js", "-sd", "store2")
            let client = try NATSSocket(port: port)
            try client.send("SUB r 1\r\nPUB $JS.API.STREAM.CREATE.orders r 17\r\n")
            try client.send(#"{"name":"orders"}"# + "\r\n")
            try eventually("the stream") { try client.line().contains(#""created":"#) }
            try client.send("PUB orders r 1\r\na\r\n")
            try eventually("the message") { try client.line().contains(#""seq":1"#) }
            try single.end(SIGTERM)

            for server in 0..<3 { try servers.configure(server, routes: [0, 1, 2]) }
            try servers.start(0, 1, 2)
            try servers.awaitCluster(of: 0, 1, 2)
            try servers.awaitFirstMessage(through: 0)
        }

        @Test func `servers without JetStream serve alone, and come back empty`() throws {
            let servers = try RoutedServers(3)
            for server in 0..<3 {
                try servers.configure(server, routes: server == 0 ? [] : [0], jetStream: "false")
            }
            try servers.start(1)
            #expect(try servers.isHealthy(1))
            #expect(try servers.request("nobody", to: 1) == "NATS/1.0 503")
            try servers.start(0, 2)
            try servers.awaitCluster(of: 0, 1, 2)
            try servers.expectRouting(from: 1, to: 2)

            try servers.kill(0, 2)
            try servers.awaitCluster(of: 1)
            try servers.expectRouting(from: 1, to: 1)
            try servers.start(0, 2)
            try servers.awaitCluster(of: 0, 1, 2)
            try servers.expectRouting(from: 0, to: 2)
            try servers.expectRouting(from: 2, to: 1)
            #expect(try servers.processes[0]?.end(SIGTERM) == .code(0))
            try servers.awaitCluster(of: 1, 2)
        }

        @Test func `credentials and certificates protect the peer port`() throws {
            let servers = try RoutedServers(5)
            let scratch = try Cluster(nodes: 1)
            for folder in ["own", "foreign"] {
                let path = servers.dropIn.path(folder)
                try scratch.succeed("wiber tls generate --config cluster.yaml --out '\(path)'")
            }
            let cases = [
                ("own", "p%40ss@127.0.0.1"), ("own", "p%40ss@127.0.0.1"),
                ("own", "wrong@127.0.0.1"),
                ("foreign", "p%40ss@127.0.0.1"), ("own", "p%40ss@127.0.0.2"),
            ]
            for (server, (folder, rest)) in cases.enumerated() {
                let block = """
                    authorization { user: route, password: "p@ss" }
                    tls { cert_file: \(folder)/n1.pem, key_file: \(folder)/n1.key, ca_file: own/ca.pem }
                    """
                try servers.configure(
                    server,
                    routes: [0],
                    prefix: "nats-route://route:" + rest,
                    cluster: block,
                    jetStream: "false"
                )
                try servers.start(server)
            }
            try servers.awaitLog(of: 2, "user or password is wrong")
            try servers.awaitLog(of: 0, "TLS connection failed")
            try servers.awaitLog(of: 4, "certificate is not for 127.0.0.2")
            try servers.awaitCluster(of: 0, 1)
            try servers.expectRouting(from: 0, to: 1)
            for server in 0..<5 { #expect(try !servers.log(of: server).contains("p@ss")) }
        }

        @Test func `a server that does not fit is rejected with the reason`() throws {
            let servers = try RoutedServers(6)
            try servers.configure(0, routes: [5], jetStream: "false")
            try servers.configure(1, routes: [0], cluster: "name: other", jetStream: "false")
            try servers.configure(2, routes: [0])
            try servers.start(0, 1, 2)
            try servers.awaitLog(of: 1, "cluster names 'shop' and 'other' differ")
            try servers.awaitLog(of: 2, "Only one of the two servers has JetStream")

            let block = """
                cluster {
                  name: shop, listen: "127.0.0.1:\(servers.peerPort(5))"
                  routes: ["nats://127.0.0.1:\(servers.peerPort(1))"]
                }
                """
            let real = try ReferenceServer(in: servers.dropIn.folder, configuration: block)
            for server in [0, 1] { try servers.awaitLog(of: server, "is a nats-server") }
            withExtendedLifetime(real) {}
        }
    }
}
