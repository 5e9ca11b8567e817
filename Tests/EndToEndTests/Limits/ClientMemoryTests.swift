import Foundation
import Testing

extension EndToEnd {
    @Suite("Clients share one memory budget")
    struct ClientMemoryTests {
        private static let budget = "client_memory: 32MiB\n"
        private static let used = #"wiber_budget_used{budget="client_memory"}"#

        private func metric(_ name: String, _ node: Node) throws -> Double {
            let lines = try HTTP.get("/metrics", port: node.httpPort).text.split(separator: "\n")
            let line = lines.first { $0.hasPrefix(name + " ") }
            return try #require(line.flatMap { Double($0.dropFirst(name.count + 1)) })
        }

        private func flush(_ client: NATSSocket) throws {
            try client.send("PING\r\n")
            while try client.line(within: .seconds(60)) != "PONG" {}
        }

        @Test func `stuck subscribers stay within the budget, and the memory is returned`() throws {
            let cluster = try Cluster.started(nodes: 1, more: Self.budget)
            let node = cluster.nodes[0]
            let base = try node.megabytes()
            let stuck = try (0..<16).map { _ in try NATSSocket(node) }
            for client in stuck {
                try client.send("SUB feed 1\r\n")
                try flush(client)
            }
            let publisher = try NATSSocket(node)
            let message = "PUB feed 8000\r\n" + String(repeating: "x", count: 8_000) + "\r\n"
            var peak = base
            for _ in 0..<24 {
                try publisher.send(String(repeating: message, count: 100))
                try flush(publisher)
                peak = max(peak, try node.megabytes())
            }
            #expect(peak < base + 90)
            #expect(try metric("wiber_clients_shed_total", node) >= 8)
            try eventually("the disconnects are logged") {
                node.log.contains("client disconnected: client_memory is full")
            }
            for client in stuck { _ = try? client.send("NONSENSE\r\n") }
            try eventually("the memory is returned", within: .seconds(40)) {
                try node.megabytes() < base + 20
            }
        }

        @Test(arguments: ["CONNECT {\"verbose\":false}\r\nPUB a 1000000\r\n", "PUB a "])
        func `half-sent messages stay within the budget`(start: String) throws {
            let cluster = try Cluster.started(nodes: 1, more: Self.budget)
            let node = cluster.nodes[0]
            let base = try node.megabytes()
            let healthy = try NATSSocket(node)
            let bytes = Array(start.utf8) + [UInt8](repeating: 120, count: 700_000)
            var sockets: [Socket] = []
            for _ in 0..<200 {
                sockets.append(try Socket(port: node.port))
                try sockets.last?.send(bytes, within: .seconds(60))
            }
            try eventually("most are disconnected", within: .seconds(60)) {
                try metric("wiber_clients_shed_total", node) >= 150
            }
            #expect(try node.megabytes() < base + 90)
            try flush(healthy)
            var said: [UInt8] = []
            try eventually("the first client is told why") {
                try sockets[0].receive(into: &said, within: .seconds(1))
                return String(decoding: said, as: UTF8.self).contains("incomplete input")
            }
        }

        @Test func `idle connections do not keep the buffers of an earlier burst`() throws {
            let cluster = try Cluster.started(nodes: 1)
            let node = cluster.nodes[0]
            let base = try node.megabytes()
            let message = "PUB a 800000\r\n" + String(repeating: "x", count: 800_000) + "\r\n"
            let clients = try (0..<200).map { _ in try NATSSocket(node) }
            for client in clients {
                try client.send(message)
                try flush(client)
            }
            #expect(try node.megabytes() < base + 30)
            withExtendedLifetime(clients) {}
        }

        @Test func `a peer that announces a large first frame is dropped`() throws {
            let cluster = try Cluster.started(nodes: 1)
            let node = cluster.nodes[0]
            // The header of a 4 MiB HELLO: length, kind, version, link, sequence and body checksum.
            var header: [UInt8] = [0, 0, 0x40, 0, 1, 5] + [UInt8](repeating: 0, count: 10)
            var sum = UInt32.max
            for byte in header {
                sum ^= UInt32(byte)
                for _ in 0..<8 {
                    let polynomial: UInt32 = sum.isMultiple(of: 2) ? 0 : 0x82F6_3B78
                    sum = (sum >> 1) ^ polynomial
                }
            }
            let checksum = ~sum
            header += withUnsafeBytes(of: checksum.littleEndian) { Array($0) }
            let socket = try Socket(port: node.rpcPort)
            try socket.send(header)
            try eventually("the connection is dropped") { node.log.contains("connection dropped") }
            #expect(node.log.contains("length"), "\(node.logTail)")
            withExtendedLifetime(socket) {}
        }

        @Test func `half-sent HTTP bodies are limited, and small requests still work`() throws {
            let cluster = try Cluster.started(
                nodes: 1,
                topics: "  - { name: a }\n",
                more: Self.budget
            )
            let node = cluster.nodes[0]
            let path = "/api/topics/a/messages"
            let head =
                "POST \(path) HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: application/json\r\n"
                + "Content-Length: 7000000\r\n\r\n{"
            var first: Socket? = try Socket(port: node.httpPort)
            try first?.send(Array(head.utf8))
            try eventually("the body counts") {
                try metric(Self.used, node) >= 7_000_000
            }
            let second = try Socket(port: node.httpPort)
            try second.send(Array(head.utf8))
            var reply: [UInt8] = []
            try second.receive(into: &reply, within: .seconds(10))
            #expect(reply.starts(with: "HTTP/1.1 429".utf8))
            try eventually("a small publish is stored") {
                try HTTP.post(#"{"data":"x"}"#, to: path, port: node.httpPort).status == 200
            }
            first = nil
            try eventually("the memory is free") {
                try metric(Self.used, node) < 1_000_000
            }
        }

        @Test func `unread HTTP responses count, and a body of many values is not decoded`() throws
        {
            let cluster = try Cluster.started(
                nodes: 1,
                topics: "  - { name: a }\n",
                more: Self.budget
            )
            let node = cluster.nodes[0]
            let path = "/api/topics/a/messages"
            // JSON needs six bytes for each of these, which is more than a socket takes.
            let data = String(repeating: #"\u0001"#, count: 1_000_000)
            try eventually("a large message is stored") {
                try HTTP.post(#"{"data":"\#(data)"}"#, to: path, port: node.httpPort).status == 200
            }
            var reader: Socket? = try Socket(port: node.httpPort)
            try reader?.send(Array("GET \(path)/1 HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n".utf8))
            try eventually("the response counts") {
                try metric(Self.used, node) >= 6_000_000
            }
            #expect(try HTTP.get(path + "/1", port: node.httpPort).status == 429)
            reader = nil
            try eventually("the memory is free") {
                try HTTP.get(path + "/1", port: node.httpPort).status == 200
            }
            let values = Array(repeating: "\"\"", count: 100_000).joined(separator: ",")
            let body = #"{"data":"x","headers":{"A":[\#(values)]}}"#
            try eventually("the body is refused") {
                try HTTP.post(body, to: path, port: node.httpPort).text.contains("too many values")
            }
        }
    }
}
