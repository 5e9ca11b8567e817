import Foundation
import Glibc
import Testing

extension EndToEnd {
    @Suite("NATS routing")
    struct NATSRoutingTests {
        private struct Subscriptions: Decodable { let numSubscriptions: Int }

        private func wait(forSubscriptions count: Int, at node: Node) throws {
            try eventually("\(node.id) knows \(count) subscriptions") {
                let page = try HTTP.json(Subscriptions.self, "/subsz", port: node.httpPort)
                return page.numSubscriptions >= count
            }
        }

        /// The number of messages that arrive before the reply to a `PING`.
        private func drain(_ socket: NATSSocket) throws -> Int {
            try socket.send("PING\r\n")
            var count = 0
            while case let line = try socket.line(within: .seconds(30)), line != "PONG" {
                if line.hasPrefix("MSG ") { count += 1 }
            }
            return count
        }

        @Test func `a queue group is balanced by worker`() throws {
            let cluster = try Cluster.started(nodes: 2)
            let (lone, nine) = (try NATSSocket(cluster.nodes[0]), try NATSSocket(cluster.nodes[1]))
            try lone.send("SUB jobs pool 1\r\n")
            try nine.send((1...9).map { "SUB jobs pool \($0)\r\n" }.joined() + "SUB last 10\r\n")
            try eventually("the nine workers are announced") {
                try lone.send("PUB last 0\r\n\r\n")
                return try drain(nine) > 0
            }
            try lone.send(String(repeating: "PUB jobs 0\r\n\r\n", count: 2_000))
            let share = try drain(lone)
            #expect((100...300).contains(share))
        }

        @Test func `messages for a frozen node are dropped, counted and logged`() throws {
            let cluster = try Cluster.started(nodes: 2)
            let (node, frozen) = (cluster.nodes[0], cluster.nodes[1])
            let (publisher, subscriber) = (try NATSSocket(node), try NATSSocket(frozen))
            try subscriber.send("SUB load 1\r\n")
            try wait(forSubscriptions: 1, at: node)
            try frozen.freeze()
            let message = "PUB load 1000000\r\n\(String(repeating: "x", count: 1_000_000))\r\n"
            for _ in 0..<40 { try publisher.send(message) }
            _ = try drain(publisher)
            try eventually("the loss is logged") { node.log.contains("dropping core messages") }
            let metrics = try HTTP.get("/metrics", port: node.httpPort).text
            let isCounted = metrics.contains(#/wiber_nats_messages_unrouted_total\S* [1-9]/#)
            #expect(isCounted)
            frozen.process?.signal(SIGCONT)
            try eventually("routing resumes") { node.log.contains("to the node again") }
            withExtendedLifetime(subscriber) {}
        }

        @Test func `a node that restarts without a majority answers 10008`() throws {
            let cluster = try Cluster.started(nodes: 3)
            try #require(try cluster.nodes[0].wiber("pub", "orders", "first").isSuccess)
            for node in cluster.nodes { try node.kill() }
            try cluster.nodes[0].start()
            let connect = "CONNECT {\"headers\":true,\"no_responders\":true}\r\n"
            let client = try obtain("a connection") {
                try NATSSocket(cluster.nodes[0], connect: connect)
            }
            try client.send("SUB inbox 1\r\nPUB orders inbox 1\r\nx\r\n")
            let reply = try obtain("a reply") { () throws -> String? in
                let line = try client.line()
                return line.hasPrefix("{") || line.hasPrefix("NATS/") ? line : nil
            }
            #expect(reply.contains("\"err_code\":10008"))
        }
    }
}
