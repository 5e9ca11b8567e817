import Foundation
import Glibc
import Testing

extension EndToEnd {
    @Suite("Health probes")
    struct HealthTests {
        @Test func `without a majority a node is live but not ready`() throws {
            let cluster = try Cluster(nodes: 3)
            let node = cluster.nodes[0]
            try node.start()
            try eventually("an answer") { try HTTP.get("/healthz", port: node.httpPort).status > 0 }
            let expected = [
                "/livez": 200, "/healthz?js-enabled-only=true": 200,
                "/healthz?js-server-only=1": 200, "/healthz?js-server-only=false": 503,
                "/healthz": 503, "/readyz": 503, "/healthz?js-enabled-only=maybe": 400,
            ]
            for (path, status) in expected {
                let headers = ["Host: wiber-0.example"]
                let response = try HTTP.send("GET \(path)", headers: headers, port: node.httpPort)
                #expect(response.status == status, "\(path): \(response.text)")
            }
        }

        @Test func `a topic without a majority makes a node unhealthy, but leaves it ready`() throws
        {
            let cluster = try Cluster.started(nodes: 3)
            try #require(try cluster.nodes[0].run("topic add pair --replicas 2").isSuccess)
            let leader = try cluster.leader(of: "pair")
            try leader.kill()
            let survivor = try obtain("the node with the other replica") {
                try cluster.others(than: leader).first {
                    try HTTP.get("/healthz", port: $0.httpPort).text.contains("pair has no leader")
                }
            }
            #expect(try HTTP.get("/readyz", port: survivor.httpPort).status == 200)
        }

        @Test(arguments: [
            "", "GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n", "GET /healthz HT",
            "POST /api/topics HTTP/1.1\r\nContent-Type: application/json\r\n"
                + "Content-Length: 9\r\n\r\n",
        ])
        func `idle and slow connections do not starve probes`(sent: String) throws {
            let cluster = try Cluster(nodes: 1)
            let node = cluster.nodes[0]
            node.launcher = ["/usr/bin/prlimit", "--nofile=1024"]
            try node.startAndWait()
            let idle = try (0..<300).map { _ in try Socket(port: node.httpPort) }
            // The node may already have closed the connection.
            for socket in idle { try? socket.send(Array(sent.utf8)) }
            for path in ["/healthz", "/livez", "/readyz"] {
                #expect(try HTTP.get(path, port: node.httpPort).status == 200)
            }
            withExtendedLifetime(idle) {}
        }

        @Test(arguments: ["", "wal", "hard", "topics"])
        func `a node stops when its data is moved away`(part: String) throws {
            let cluster = try Cluster.started(nodes: 1)
            let node = cluster.nodes[0]
            try node.client().store("notes", "before")
            let source = part.isEmpty ? node.data : node.data.appending(path: part)
            try FileManager.default.moveItem(at: source, to: cluster.folder.appending(path: "away"))
            #expect(try node.process?.wait(within: .seconds(15)) == .code(1))
            #expect(node.log.contains("deleted, renamed, replaced or unmounted"), "\(node.logTail)")
        }
    }
}
