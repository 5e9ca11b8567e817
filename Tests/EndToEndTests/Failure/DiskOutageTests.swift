import Foundation
import Testing

extension EndToEnd {
    @Suite("Failure: a disk that is full, hung or gone")
    struct DiskOutageTests {
        @Test func `a node restarts on a completely full disk, and a purge recovers it`() throws {
            let cluster = try Cluster.started(nodes: 1, volumeSize: 200)
            let node = cluster.nodes[0]
            let client = try node.client()
            let payload = String(repeating: "x", count: 500_000)
            for _ in 0..<200 { try client.store("notes", payload) }
            for round in 1...3 {
                try node.kill()
                try node.volume?.fill("ballast")
                try node.start()
                try eventually("start \(round) serves reads", within: .seconds(60)) {
                    try !node.isRunning
                        || node.client().history("notes", from: 200).messages.count == 1
                }
                try #require(node.isRunning, "\(node.logTail)")
            }
            try eventually("the node is live") {
                try HTTP.get("/livez", port: node.httpPort).status == 200
            }
            let purge = try node.wiber("topic", "purge", "notes", "--yes")
            #expect(purge.isSuccess, "\(purge.errors)")
            try eventually("a publish is stored again", within: .seconds(60)) {
                try node.client().request("PUB notes again") == "OK 201"
            }
        }

        @Test func `a purge frees a disk that another program filled, without a restart`() throws {
            let cluster = try Cluster.started(nodes: 1, volumeSize: 200)
            let node = cluster.nodes[0]
            let client = try node.client()
            let payload = String(repeating: "x", count: 500_000)
            for _ in 0..<100 { try client.store("notes", payload) }
            try node.volume?.fill("ballast")
            try eventually("publishes are refused") {
                try client.request("PUB notes \(payload)").hasPrefix("ERR DISK_FULL")
            }
            // The topic has one segment, so the purge needs space before it can free any.
            let purge = try node.wiber("topic", "purge", "notes", "--keep", "1", "--yes")
            #expect(purge.isSuccess, "\(purge.errors)")
            try eventually("a publish is stored again", within: .seconds(30)) {
                try client.request("PUB notes again").hasPrefix("OK ")
            }
        }

        @Test func `an idle node reports a hung disk, and recovers with it`() throws {
            let cluster = try Cluster.started(nodes: 1, volumeSize: 64)
            let node = cluster.nodes[0]
            let client = try node.client()
            try client.store("notes", "before")
            try node.volume?.frozen {
                try eventually("the hung disk is logged", within: .seconds(40)) {
                    node.log.contains("budget=disk_response")
                }
                for path in ["/healthz", "/livez", "/readyz", "/healthz?js-server-only=true"] {
                    let response = try HTTP.get(path, port: node.httpPort)
                    #expect(response.status == 503 && response.text.contains("not responding"))
                }
                #expect(try client.request("PUB notes during").hasPrefix("ERR DISK_FULL"))
            }
            try node.waitUntilReady()
            #expect(try client.request("PUB notes after") == "OK 2")
        }

        @Test(arguments: [false, true])
        func `a node stops when its file system is detached or read-only`(isReadOnly: Bool) throws {
            let cluster = try Cluster.started(nodes: 1, volumeSize: 64)
            let node = cluster.nodes[0]
            let path = node.data.path
            if isReadOnly {
                try Tool.run(["mount", "--bind", "-o", "ro", path, path])
            } else {
                node.volume?.close()
            }
            #expect(try node.process?.wait(within: .seconds(15)) == .code(1))
            #expect(node.log.contains(isReadOnly ? "Read-only file system" : "unmounted"))
        }
    }
}
