import Foundation
import Testing

extension EndToEnd {
    @Suite("Commands for tiered topics")
    struct TieredTopicCommandTests {
        @Test func `a topic is tiered, inspected, and restored without an archive`() throws {
            let cluster = try Cluster(nodes: 1)
            let (node, archive) = (cluster.nodes[0], cluster.folder.appending(path: "archive"))
            try FileManager.default.createDirectory(at: archive, withIntermediateDirectories: true)
            try cluster.configure("archive: { directory: \(archive.path) }\n")
            try node.startAndWait()
            try node.client().store("events", "first")
            try #require(node.run("topic edit events --local-max-bytes 1GiB").isSuccess)
            try eventually("the message is restorable") {
                try node.run("topic info events").output.contains(/Restorable up to +sequence 1\n/)
            }
            #expect(try node.run("topic edit events --rollup").errors.contains("cannot be tiered"))
            let backup = cluster.folder.appending(path: "backup").path
            try #require(node.run("backup events --to \(backup)").isSuccess)

            try FileManager.default.moveItem(at: archive, to: archive.appendingPathExtension("old"))
            try #require(node.run("topic add late --local-max-age 1h").isSuccess)
            try eventually("the status shows the failure") {
                let status = try node.run("cluster status").output
                return status.contains("ARCHIVE FAILING") && status.contains("Degraded")
            }
            try #require(node.run("topic edit late --local-max-age none").isSuccess)
            #expect(try !node.run("topic info late").output.contains("Local maximum age"))

            let other = try Cluster.started(nodes: 1)
            let refused = try other.nodes[0].run("restore \(backup)")
            #expect(!refused.isSuccess && refused.errors.contains("--no-tiering"))
            try #require(other.nodes[0].run("restore \(backup) --no-tiering").isSuccess)
            #expect(try other.nodes[0].run("topic get events 1").output.contains("first"))
        }
    }
}
