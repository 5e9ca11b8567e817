import Foundation
import Testing

extension EndToEnd {
    @Suite("Forming a cluster")
    struct FormationTests {
        @Test func `two of three nodes form a cluster only with --force-bootstrap`() throws {
            let cluster = try Cluster(nodes: 3)
            let (first, second) = (cluster.nodes[0], cluster.nodes[1])
            for node in [first, second] { try node.start() }
            try eventually("n1 waits for n3 alone") {
                let text = try HTTP.get("/healthz", port: first.httpPort).text
                return text.contains("waiting for n3.") && text.contains("--force-bootstrap")
            }
            let status = try first.run("cluster status").output
            #expect(status.contains("not formed yet") && !status.contains("lost"), "\(status)")
            #expect(try first.client().request("PUB orders x").contains("waiting for n3"))
            try second.kill()
            second.forcesBootstrap = true
            try second.startAndWait()
            try first.waitUntilReady()
            try cluster.nodes[2].startAndWait()
        }

        @Test func `a node that listens on loopback names that as the cause`() throws {
            let scratch = try Cluster(nodes: 1)
            let node = scratch.nodes[0]
            // The second address is reserved for documentation, so no node answers there.
            let yaml = """
                insecure_peers: true
                nodes:
                  - { id: n1, host: localhost, port: \(node.port), rpc_port: \(node.rpcPort), \
                http_port: \(node.httpPort), listen: 127.0.0.1 }
                  - { id: n2, host: 192.0.2.1, port: 4222 }

                """
            try Data(yaml.utf8).write(to: scratch.configuration)
            try node.start()
            let cause = "listens on the loopback address 127.0.0.1"
            try eventually("the health reason names the cause") {
                try HTTP.get("/healthz", port: node.httpPort).text.contains(cause)
            }
            try eventually("the log names the bound address and the cause") {
                node.log.contains("peer connections on 127.0.0.1:\(node.rpcPort)")
                    && node.log.contains(cause)
            }
        }
    }
}
