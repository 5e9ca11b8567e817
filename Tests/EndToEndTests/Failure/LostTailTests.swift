import Foundation
import Testing

extension EndToEnd {
    @Suite("Failure: a disk loses the end of the write-ahead log")
    struct LostTailTests {
        private static let topics = "  - name: orders\n"

        /// Zeroes a stopped node's WAL, from the batch that contains `text` to the end of the file.
        private func zeroLog(of node: Node, from text: String) throws {
            let directory = node.data.appending(path: "wal")
            var count = 0
            for name in try FileManager.default.contentsOfDirectory(atPath: directory.path) {
                var bytes = try Data(contentsOf: directory.appending(path: name))
                guard let found = bytes.range(of: Data(text.utf8)) else { continue }
                bytes.resetBytes(in: found.lowerBound / 4_096 * 4_096..<bytes.count)
                try bytes.write(to: directory.appending(path: name))
                count += 1
            }
            try #require(count == 1)
        }

        @Test func `the follower waits for the leader, and no message is lost`() throws {
            let cluster = try Cluster.started(nodes: 3, topics: Self.topics)
            let leader = try cluster.leader(of: "orders")
            let others = cluster.others(than: leader)
            try others[1].kill()
            let client = try leader.client()
            let texts = (0..<20).map { "precious-\($0)" }
            for text in texts { try client.store("orders", text) }
            try leader.kill()
            try others[0].kill()
            try zeroLog(of: others[0], from: texts[0])
            for node in others { try node.start() }
            try #require(try others[1].client().request("PUB orders new").hasPrefix("ERR"))
            try leader.start()
            for node in cluster.nodes {
                try node.waitUntilReady()
                let history = try obtain("the history") {
                    try node.client().history("orders", from: 1)
                }
                #expect(history.messages.map(\.data) == texts)
            }
        }

        @Test func `a single node refuses to start until it is recovered`() throws {
            let cluster = try Cluster.started(nodes: 1, topics: Self.topics)
            let node = cluster.nodes[0]
            for text in ["first", "precious"] { try node.client().store("orders", text) }
            try node.kill()
            try zeroLog(of: node, from: "precious")
            #expect(throws: NodeEnded.self) { try node.startAndWait() }
            #expect(node.log.contains("the disk has lost synced writes"))
            let recovery = try Command.wiber(["data", "recover", node.data.path, "--yes"])
            #expect(recovery.output.contains("Gap in orders"), "\(recovery)")
            try node.startAndWait()
            #expect(try node.client().history("orders", from: 1).messages.map(\.data) == ["first"])
        }
    }
}
