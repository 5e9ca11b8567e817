import Foundation
import Testing

extension EndToEnd {
    @Suite("Failure: key-value histories under kills and partitions")
    struct KeyValuePartitionTests {
        @Test func `concurrent gets, puts and updates are linearizable`() throws {
            let network = try Network(nodes: 3)
            let cluster = try Cluster.started(nodes: 3, network: network)
            let clients = try #require(network.sites[0].clients)
            let script = try PythonScript(
                "wibertests.jetstream.key_value_history",
                on: cluster,
                launcher: ["/usr/bin/nsenter", "--net=\(clients)", "--"]
            )
            func waitForWrites() throws {
                let count = try KeyValueHistory(script.output).count(of: .write) + 60
                try eventually("\(count) writes", within: .seconds(40)) {
                    try KeyValueHistory(script.output).count(of: .write) >= count
                }
            }
            func leader() throws -> Node { try cluster.leader(of: "KV_B") }
            for _ in 0..<max(1, Settings.kills / 3) {
                try waitForWrites()
                let killed = try leader()
                try killed.kill()
                try waitForWrites()
                try killed.startAndWait()
                try waitForWrites()
                let current = try leader()
                let isolated = try #require(cluster.nodes.firstIndex { $0 === current })
                let links = cluster.nodes.indices.flatMap {
                    [Network.Link(from: $0, to: isolated), Network.Link(from: isolated, to: $0)]
                }
                try network.cut(Set(links))
                try waitForWrites()
                try network.heal()
            }
            try waitForWrites()
            try #require(script.process.isRunning, "\(script.errors)")
            try script.process.end(SIGKILL)
            let history = try KeyValueHistory(script.output)
            #expect(history.violations.prefix(3) == [])
            #expect(history.count(of: .read) > history.count(of: .write))
        }

        @Test(arguments: [
            "read 0 1 0 50 60 1", "read 0 0 0 50 60 0", "read 0 9 0 50 60 3", "read 0 2 0 21 22 2",
            "write 0 3 1 35 60 3", "write 0 3 0 1 5 3", "refused 0 3 2 50 60 2",
            "refused 0 3 1 50 60 2\nread 0 3 0 70 80 3",
        ])
        func `the checker finds an impossible operation`(lines: String) throws {
            let valid = "write 0 1 0 10 20 1\nwrite 0 2 1 30 40 2\nread 0 1 0 35 45 1\n"
            #expect(try KeyValueHistory(valid).violations == [])
            #expect(try KeyValueHistory(valid + lines + "\n").violations != [])
        }
    }
}
