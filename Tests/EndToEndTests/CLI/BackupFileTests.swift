import Foundation
import Testing

extension EndToEnd {
    @Suite("Backups in a single file")
    struct BackupFileTests {
        @Test func `a single file is verified and restored, unless it is incomplete`() throws {
            let cluster = try Cluster.started(nodes: 1)
            let node = cluster.nodes[0]
            for topic in ["orders", "orders", "returns"] { try node.client().store(topic, "text") }
            let folder = cluster.folder.appending(path: "saved").path
            let stream = cluster.folder.appending(path: "all.wbk")
            let topicFile = folder + "/topic-orders.wbk"
            #expect(try node.run("backup --all --to \(folder)").isSuccess)
            let backup =
                [try Settings.binary(), "backup", "--all", "--to", "-"] + node.serverOption
            let script = backup.joined(separator: " ") + " > \(stream.path)"
            #expect(try Command.run(["/bin/sh", "-c", script]).isSuccess)

            for (index, (path, contents)) in [
                (stream.path, "2 topics (3 messages"), (topicFile, "1 topic (2 messages"),
                (folder + "/contents.wbk", "2 topics (3 messages"),
            ].enumerated() {
                let verified = try node.run("backup --verify \(path)")
                #expect(verified.output.contains("intact. Verified \(contents)"), "\(verified)")
                let restored = try node.run(
                    "restore \(path) --topic orders --as copy\(index) --no-subjects"
                )
                #expect(restored.isSuccess, "\(restored)")
                #expect(try node.topic("copy\(index)").messages == 2)
            }

            let whole = try Data(contentsOf: stream)
            let firstTopic = try Data(contentsOf: URL(filePath: topicFile))
            var damaged = whole
            damaged[whole.count - 1] ^= 1
            for (bytes, reason) in [
                (whole.prefix(firstTopic.count), "may have been interrupted"),
                (whole.dropLast(), "incomplete"), (damaged, "damaged"),
            ] {
                try bytes.write(to: stream)
                let restore = "restore \(stream.path) --topic orders --as bad --no-subjects"
                for words in ["backup --verify \(stream.path)", restore] {
                    let refused = try node.run(words)
                    #expect(!refused.isSuccess && refused.errors.contains(reason), "\(refused)")
                }
            }
            #expect(try HTTP.get("/api/topics/bad", port: node.httpPort).status == 404)
            let missing = try node.run("restore \(stream.path)x")
            #expect(missing.errors.contains("all.wbkx: No such file"), "\(missing)")
        }
    }
}
