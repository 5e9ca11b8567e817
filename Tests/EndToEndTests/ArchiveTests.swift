import Foundation
import Testing

extension EndToEnd {
    @Suite("Tiered storage on S3")
    struct ArchiveTests {
        /// Ten times the local limit, in messages of 32 KiB.
        private static let count = 10_240
        private static let topic = """
              - name: events
                retention: { local_max_bytes: 32MiB }
                dedup: { window: 1s }

            """

        /// A bucket, and a key with which the nodes encrypt their objects.
        private final class Archive {
            let folder = Leftovers.newFolder()
            let server: S3Server
            let url: String
            let keyFile: String

            init() throws {
                try FileManager.default.createDirectory(
                    at: folder,
                    withIntermediateDirectories: true
                )
                server = try S3Server(in: folder)
                url = "s3://\(server.bucket)/history"
                keyFile = folder.appending(path: "archive.keys").path
                let key = Data((0..<32).map { _ in UInt8.random(in: 0...255) }).base64EncodedData()
                try #require(
                    FileManager.default.createFile(
                        atPath: keyFile,
                        contents: key,
                        attributes: [.posixPermissions: 0o600]
                    )
                )
            }

            deinit { try? FileManager.default.removeItem(at: folder) }

            var setting: String {
                """
                archive:
                  url: \(url)
                  endpoint: \(server.endpoint)
                  region: us-east-1
                  credentials_file: \(server.credentialsFile)
                  key_file: \(keyFile)
                  interval: 1s

                """
            }

            func restore(into node: Node) throws -> Command {
                try Command.run(
                    [try Settings.binary(), "restore", url, "--key-file", keyFile] + [
                        "--server", "127.0.0.1:\(node.port)",
                    ],
                    environment: server.environment,
                    within: .seconds(400)
                )
            }
        }

        private func client(_ node: Node, _ action: String, _ numbers: Int...) throws {
            let command = try Command.run(
                Python.script("wibertests.archive.tiering")
                    + ["\(node.port)", action] + numbers.map { "\($0)" },
                within: .seconds(400)
            )
            try #require(command.isSuccess, "\(command.errors)\n\(node.logTail)")
        }

        private func wiber(_ node: Node, _ words: [String]) throws -> Command {
            try Command.wiber(
                words + ["--server", "127.0.0.1:\(node.port)"],
                within: .seconds(200)
            )
        }

        /// The sum of a metric over the running nodes.
        private func metric(_ name: String, _ cluster: Cluster) throws -> Int {
            try cluster.nodes.reduce(0) { sum, node in
                let lines = try HTTP.get("/metrics", port: node.httpPort).text.split(
                    separator: "\n"
                )
                let line = lines.first { $0.hasPrefix(name + " ") }
                return sum + (try #require(line.flatMap { Int($0.dropFirst(name.count + 1)) }))
            }
        }

        /// Waits until each node has at most the open segment and the one that a consumer keeps.
        private func awaitFreeDisks(_ cluster: Cluster) throws {
            for node in cluster.nodes {
                try eventually("\(node.id) frees its disk", within: .seconds(200)) {
                    let usage = try Command.run(["/usr/bin/du", "-sm", node.data.path + "/topics"])
                    return Int(usage.output.prefix { $0.isNumber }).map { $0 <= 130 } ?? false
                }
            }
        }

        private func replace(_ old: Node, in cluster: Cluster, _ archive: Archive) throws -> Node {
            let new = try cluster.add("n4")
            let file = cluster.folder.appending(path: "cluster-n4.yaml")
            try (Data(contentsOf: file) + Data(archive.setting.utf8)).write(to: file)
            try cluster.forget(old)
            try new.start()
            let replaced = try wiber(
                cluster.nodes[0],
                ["cluster", "replace-node", old.id, "--by", new.id, "--yes", "--host", "127.0.0.1"]
                    + ["--port", "\(new.port)", "--rpc-port", "\(new.rpcPort)"]
                    + ["--http-port", "\(new.httpPort)"]
            )
            try #require(replaced.isSuccess, "\(replaced.errors)")
            try new.waitUntilReady(within: .seconds(100))
            return new
        }

        private func fillAndDestroyCluster(_ archive: Archive) throws {
            let cluster = try Cluster.started(nodes: 3, topics: Self.topic, more: archive.setting)
            defer { cluster.keepEvidence() }
            let leader = try cluster.leader(of: "events")
            let follower = cluster.others(than: leader)[0]
            try client(follower, "publish", 1, Self.count / 2)
            try client(follower, "work", 1, 100)
            // Publishing continues while the store hangs.
            archive.server.pause()
            try client(follower, "publish", Self.count / 2 + 1, Self.count)
            #expect(try metric("wiber_archive_backlog_bytes", cluster) > 100 << 20)
            archive.server.resume()
            try awaitFreeDisks(cluster)

            let new = try replace(leader, in: cluster, archive)
            try awaitFreeDisks(cluster)
            let got = try wiber(new, ["topic", "get", "events", "17", "--json"])
            #expect(got.isSuccess && got.output.contains("events.3"), "\(got.errors)")
            for order in [[], ["--newest-first"]] {
                let words = ["topic", "search", "events", "Msg-Id: 17", "--to", "100", "--json"]
                let found = try wiber(new, words + order)
                #expect(found.output.contains(#""sequence":17,"#), "\(found.errors)")
            }
            try client(new, "replay", Self.count)
            try eventually("the manifest has all messages", within: .seconds(200)) {
                try HTTP.get("/api/topics/events", port: new.httpPort).text.contains(
                    "\"restorable_sequence\":\(Self.count),"
                )
            }
        }

        @Test func `a topic of ten times its local limit survives a node, and then its cluster`()
            throws
        {
            let archive = try Archive()
            try fillAndDestroyCluster(archive)

            let cluster = try Cluster.started(nodes: 3, more: archive.setting)
            defer { cluster.keepEvidence() }
            let restored = try archive.restore(into: cluster.nodes[0])
            try #require(restored.isSuccess, "\(restored.output)\(restored.errors)")
            try awaitFreeDisks(cluster)
            try client(cluster.nodes[1], "replay", Self.count)
            try client(cluster.nodes[2], "work", 101, 200)
            try client(cluster.nodes[2], "publish", Self.count + 1, Self.count + 10)
        }
    }
}
