import Foundation
import Testing

extension EndToEnd {
    @Suite("Shares of the management port")
    struct PortShareTests {
        private func head(_ request: String, as user: String, length: Int = 0) -> String {
            "\(request) HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer \(user)\r\n"
                + "Content-Type: application/json\r\nContent-Length: \(length)\r\n\r\n"
        }

        @discardableResult
        private func ask(_ text: String, on socket: Socket, through end: String) throws -> String {
            try socket.send(Array(text.utf8))
            var bytes: [UInt8] = []
            while bytes.firstRange(of: Array(end.utf8)) == nil {
                try socket.receive(into: &bytes, within: .seconds(30))
            }
            return String(decoding: bytes, as: UTF8.self)
        }

        @Test func `an account's connections displace only each other`() throws {
            let cluster = try Cluster(nodes: 1, more: TenantCluster.settings)
            // This limit leaves 21 HTTP connections.
            cluster.nodes[0].launcher = ["/usr/bin/prlimit", "--nofile=256"]
            try cluster.startAll()
            let sockets = try (["other"] + Array(repeating: "blue", count: 40)).map { user in
                let socket = try Socket(port: cluster.nodes[0].httpPort)
                try ask(head("GET /livez", as: user), on: socket, through: "}")
                return socket
            }
            let reply = try ask(head("GET /livez", as: "other"), on: sockets[0], through: "}")
            #expect(reply.contains("200 OK"))
            withExtendedLifetime((cluster, sockets)) {}
        }

        @Test func `an account's many users leave streams to the others`() throws {
            let users = (0..<8).map {
                "    - { user: u\($0), token: u\($0), role: reader, account: blue }\n"
            }
            let tenants = try TenantCluster(settings: TenantCluster.settings + users.joined())
            let request = "GET /api/subscribe?subject=a"
            let sockets = try (0..<32).map { number in
                let socket = try Socket(port: tenants.node.httpPort)
                try ask(head(request, as: "u\(number % 8)"), on: socket, through: "\r\n")
                return socket
            }
            #expect(try tenants.send(request + "&seconds=0", as: "blue").status == 429)
            #expect(try tenants.send(request + "&seconds=0", as: "other").status == 200)
            withExtendedLifetime(sockets) {}
        }

        @Test func `an account's unfinished body leaves memory to the others`() throws {
            let tenants = try TenantCluster(
                settings: TenantCluster.settings + "client_memory: 32MiB\n"
            )
            for user in ["blue", "other"] { try tenants.addOrders("a", as: user) }
            let request = "POST /api/topics/orders/messages"
            let socket = try Socket(port: tenants.node.httpPort)
            try socket.send(Array((head(request, as: "blue", length: 8_380_000) + "{").utf8))
            try eventually("the body counts") {
                try tenants.send("GET /metrics", as: "root").text
                    .contains(/budget_used\{budget="client_memory"\} [89]\d{6}/)
            }
            let body = #"{"data":"\#(String(repeating: "x", count: 70_000))"}"#
            #expect(try tenants.send(request, body, as: "other").status == 200)
            withExtendedLifetime(socket) {}
        }

        @Test func `the audit log omits single jobs, and no flood hides a refusal`() throws {
            let users = ["blue", "CLOAKED"].map {
                "    - { user: r\($0), token: r\($0), role: reader, account: \($0) }\n"
            }
            let tenants = try TenantCluster(settings: TenantCluster.settings + users.joined())
            try tenants.send("POST /api/queues/mail/jobs/1/cancel", "{}", as: "blue")
            for (user, subject, count) in [
                ("blue", "$JS.API.JOB.CANCEL.mail", 1), ("blue", "$JS.API.JOB.RETRY.mail", 1),
                ("rblue", "a", 30), ("rCLOAKED", "$JS.API.STREAM.DELETE.a", 1),
            ] {
                let lines =
                    "CONNECT {\"auth_token\":\"\(user)\"}\r\n"
                    + String(repeating: "PUB \(subject) 0\r\n\r\n", count: count) + "PING\r\n"
                try ask(lines, on: Socket(port: tenants.node.port), through: "PONG")
            }
            try tenants.send("DELETE /api/topics/a", as: "root")
            try eventually("the last record") {
                try tenants.audit().contains { $0.hasPrefix("root|") }
            }
            let records = try tenants.audit()
            #expect(records.contains { $0.hasPrefix("rCLOAKED|") && $0.hasSuffix("|forbidden") })
            #expect(!records.contains { $0.hasPrefix("blue|") })
        }
    }
}
