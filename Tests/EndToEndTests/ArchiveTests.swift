import Foundation
import Testing

extension EndToEnd {
    @Suite("Archiving expired messages to a shared directory")
    struct ArchiveTests {
        private func wiber(_ words: [String], at node: Node) throws -> Command {
            let server = ["--server", "nats://127.0.0.1:\(node.port)"]
            return try Command.wiber(words + server, within: .seconds(60))
        }

        private func publish(_ numbers: Range<Int>, at node: Node) throws {
            let client = try node.client()
            for start in stride(from: numbers.lowerBound, to: numbers.upperBound, by: 500) {
                let lines = (start..<min(numbers.upperBound, start + 500)).map {
                    "PUB events message \($0)"
                }
                try client.send(lines.joined(separator: "\r\n"))
                for _ in lines {
                    let reply = try client.readLine(within: .seconds(30))
                    #expect(reply.hasPrefix("OK "), "\(reply)")
                }
            }
        }

        private func cluster(_ archive: URL) throws -> Cluster {
            let topics = """
                  - name: events
                    archive: true
                    retention: { max_messages: 1000 }

                """
            return try Cluster.started(
                nodes: 3,
                topics: topics,
                more: "archive: { directory: \(archive.path) }\n"
            )
        }

        private func newArchive() throws -> URL {
            let folder = FileManager.default.temporaryDirectory
                .appending(path: "wiber-archive-\(UInt64.random(in: 0 ... .max))")
            try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
            return folder
        }

        private func isTrimmed(_ cluster: Cluster, to first: Int) -> Bool {
            cluster.nodes.allSatisfy { node in
                let text = try? HTTP.get("/api/topics/events", port: node.httpPort).text
                guard let part = text?.split(separator: "\"first_sequence\":", maxSplits: 1).last,
                    let number = Int(part.prefix { $0.isNumber })
                else { return false }
                return number > first
            }
        }

        private func checkAll(_ count: Int, at node: Node) throws {
            let client = try node.client()
            var next = 1
            while next <= count {
                let found = try client.history("events", from: next, limit: 1_000).messages
                try #require(!found.isEmpty, "nothing from \(next) on")
                for message in found {
                    #expect(message.sequence == next)
                    #expect(message.data == "message \(next)")
                    next = Int(message.sequence) + 1
                }
            }
        }

        /// Runs `wiber archive` on an intact archive, and again after corrupting every object.
        private func checkCommand(_ archive: URL) throws {
            let intact = try Command.wiber(["archive", archive.path])
            #expect(intact.isSuccess && intact.output.contains("1 topic: no damage"))
            #expect(
                intact.output.hasPrefix("events: ") && intact.output.contains(", sequences 1 to ")
            )
            let names = try FileManager.default.subpathsOfDirectory(atPath: archive.path)
            for object in names where object.hasSuffix(".wba") {
                let url = archive.appending(path: object)
                var bytes = try Data(contentsOf: url)
                bytes[bytes.count / 2] ^= 1
                try bytes.write(to: url)
            }
            let damaged = try Command.wiber(["archive", archive.path, "--output", "json"])
            #expect(
                !damaged.isSuccess && damaged.output.contains("is damaged"),
                "\(damaged.output)"
            )
            let missing = try Command.wiber(["archive", archive.path + "-x"])
            #expect(!missing.isSuccess && missing.errors.contains("-x"))
        }

        @Test func `old messages are read from every node, also after the leader was killed`()
            throws
        {
            let archive = try newArchive()
            defer { try? FileManager.default.removeItem(at: archive) }
            let cluster = try cluster(archive)
            defer { cluster.keepEvidence() }
            try publish(1..<20_001, at: cluster.nodes[0])
            let leader = try cluster.leader(of: "events")
            try leader.kill()
            try leader.start()
            try leader.waitUntilReady()
            try publish(20_001..<40_001, at: cluster.nodes[1])
            try eventually("the first sequence advances", within: .seconds(60)) {
                isTrimmed(cluster, to: 30_000)
            }
            for node in cluster.nodes { try checkAll(40_000, at: node) }
            let got = try wiber(["topic", "get", "events", "17"], at: cluster.nodes[2])
            #expect(
                got.isSuccess && got.output.contains("message 17"),
                "\(got.output)\(got.errors)"
            )
            let removed = try wiber(
                ["topic", "remove", "events", "17", "--yes"],
                at: cluster.nodes[2]
            )
            #expect(!removed.isSuccess && removed.errors.contains("archive"), "\(removed.errors)")
            try checkCommand(archive)
        }

        @Test func `retention waits while the archive is unavailable, and publishing continues`()
            throws
        {
            let archive = try newArchive()
            let away = archive.deletingLastPathComponent()
                .appending(path: archive.lastPathComponent + "-away")
            defer {
                try? FileManager.default.removeItem(at: archive)
                try? FileManager.default.removeItem(at: away)
            }
            let cluster = try cluster(archive)
            try FileManager.default.moveItem(at: archive, to: away)
            try publish(1..<15_001, at: cluster.nodes[0])
            try eventually("a failure is counted", within: .seconds(20)) {
                try cluster.nodes.contains { node in
                    try HTTP.get("/metrics", port: node.httpPort).text
                        .split(separator: "\n").contains {
                            $0.hasPrefix("wiber_archive_failures_total ") && !$0.hasSuffix(" 0")
                        }
                }
            }
            #expect(!isTrimmed(cluster, to: 1))
            try publish(15_001..<20_001, at: cluster.nodes[1])
            try FileManager.default.moveItem(at: away, to: archive)
            try eventually("the first sequence advances", within: .seconds(60)) {
                isTrimmed(cluster, to: 15_000)
            }
            for node in cluster.nodes { try checkAll(20_000, at: node) }
        }
    }
}
