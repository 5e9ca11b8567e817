import Foundation
import Glibc
import Testing

extension EndToEnd {
    @Suite("NATS server discovery and lame duck mode")
    struct NATSMoveTests {
        private func urls(_ info: String) throws -> [String] {
            struct Info: Decodable { var connectUrls: [String]? }
            let json = try #require(info.split(separator: " ", maxSplits: 1).last)
            let decoder = JSONDecoder()
            decoder.keyDecodingStrategy = .convertFromSnakeCase
            return try decoder.decode(Info.self, from: Data(json.utf8)).connectUrls ?? []
        }

        private func url(_ node: Node) -> String { "127.0.0.1:\(node.port)" }

        /// Waits until a node announces all nodes, because it can be ready without all links.
        private func awaitLinks(of node: Node, in cluster: Cluster) throws {
            try eventually("\(node.id) announces all nodes") {
                try urls(NATSSocket(node).info) == cluster.nodes.map(url)
            }
        }

        @Test func `connect_urls drops a dead node, and lists it again after its restart`() throws {
            let cluster = try Cluster.started(nodes: 3)
            try awaitLinks(of: cluster.nodes[0], in: cluster)
            let client = try NATSSocket(cluster.nodes[0])
            let silent = try NATSSocket(
                cluster.nodes[0],
                connect: "CONNECT {\"verbose\":false,\"protocol\":0}\r\n"
            )
            try cluster.nodes[2].kill()
            try obtain("INFO without it") {
                try urls(client.line()) == cluster.nodes.prefix(2).map(url) ? true : nil
            }
            try cluster.nodes[2].startAndWait()
            try obtain("INFO with it") {
                try urls(client.line()) == cluster.nodes.map(url) ? true : nil
            }
            try silent.send("PING\r\n")
            #expect(try silent.line() == "PONG")
            #expect(try urls(NATSSocket(cluster.nodes[0]).info) == cluster.nodes.map(url))
        }

        @Test func `nodes that shut down cleanly leave connect_urls, even without a quorum`() throws
        {
            let cluster = try Cluster.started(nodes: 3)
            try awaitLinks(of: cluster.nodes[0], in: cluster)
            for node in cluster.nodes.suffix(2) { try node.terminate() }
            try eventually("INFO names only the remaining node") {
                try urls(NATSSocket(cluster.nodes[0]).info) == [url(cluster.nodes[0])]
            }
            try cluster.nodes[1].startAndWait()
            try eventually("INFO names the restarted node") {
                try urls(NATSSocket(cluster.nodes[0]).info) == cluster.nodes.prefix(2).map(url)
            }
        }

        @Test func `lame duck mode notifies clients, disconnects them, and then stops the node`()
            throws
        {
            let topics = "  - name: orders\n"
            let cluster = try Cluster.started(
                nodes: 3,
                topics: topics,
                more: "lame_duck: { duration: 10m, grace: 5m }\n"
            )
            let node = try cluster.leader(of: "orders")
            let others = cluster.others(than: node)
            try awaitLinks(of: node, in: cluster)
            let clients = try (0..<10).map { _ in try NATSSocket(node) }
            let textClient = try node.client()
            #expect(try textClient.request("PUB orders before") == "OK 1")
            node.process?.signal(SIGUSR2)
            let info = try obtain("INFO with ldm") {
                let line = try clients[0].line()
                return line.contains("\"ldm\":true") ? line : nil
            }
            #expect(try urls(info) == others.map(url))
            try eventually("new connections are refused") { (try? Socket(port: node.port)) == nil }
            // Connected clients are still served, and another node takes over as leader.
            try clients[1].send("SUB a 1\r\nPUB a 2\r\nhi\r\n")
            try obtain("its message") { try clients[1].line() == "hi" ? true : nil }
            try eventually("another node leads") {
                try others.contains { try $0.topic("orders").leader == $0.id }
            }
            #expect(try textClient.request("PUB orders after") == "OK 2")

            // The long grace period kept the clients connected. A short one shows its end.
            #expect(try node.terminate() == .code(0))
            try cluster.configure("lame_duck: { duration: 3s, grace: 1s }\n")
            try node.startAndWait()
            try expectDisconnects(from: node)
        }

        private func expectDisconnects(from node: Node) throws {
            let clients = try (0..<10).map { _ in try NATSSocket(node) }
            let textClient = try node.client()
            #expect(try textClient.request("PING") == "PONG")
            node.process?.signal(SIGUSR2)
            for client in clients { #expect(try client.isClosed(within: .seconds(10))) }
            do {
                Issue.record("said: \(try textClient.readLine())")
            } catch Socket.Failure.closed {}
            try eventually("the process ends") { node.process?.poll() == .code(0) }
        }

        @Test func `lame duck mode ends at once without clients, or on SIGTERM`() throws {
            let cluster = try Cluster.started(nodes: 1)
            cluster.nodes[0].process?.signal(SIGUSR2)
            try eventually("it ends", within: .seconds(5)) {
                cluster.nodes[0].process?.poll() == .code(0)
            }
            try cluster.nodes[0].startAndWait()
            let client = try NATSSocket(cluster.nodes[0])
            cluster.nodes[0].process?.signal(SIGUSR2)
            try obtain("INFO with ldm") {
                try client.line().contains("\"ldm\":true") ? true : nil
            }
            #expect(try cluster.nodes[0].terminate() == .code(0))
        }
    }
}
