import Foundation
import Testing

extension EndToEnd {
    @Suite("Failure: a node is down while retention trims a topic")
    struct AbsenceTests {
        private func publish(_ messages: Int, at node: Node) throws {
            _ = try Command.wiber(
                ["bench", "lines", "moving", "--messages", "\(messages)", "--size", "1000"]
                    + ["--server", "nats://127.0.0.1:\(node.port)"],
                within: .seconds(120)
            )
        }

        private func segments(_ node: Node) -> [String] {
            let topics = node.data.appending(path: "topics")
            let files = FileManager.default.enumerator(atPath: topics.path())
            return (files?.allObjects as? [String] ?? []).filter { $0.hasSuffix(".seg") }.sorted()
        }

        @Test func `a down node does not delay retention, and gets a snapshot when it returns`()
            throws
        {
            let topics = "  - { name: moving, retention: { max_bytes: 1MiB } }\n"
            let cluster = try Cluster.started(nodes: 3, topics: topics)
            let leader = try cluster.leader(of: "moving")
            try publish(2_000, at: leader)
            let others = cluster.others(than: leader)
            let away = others[0]
            try away.kill()
            // This fills two segments and part of a third.
            try publish(150_000, at: leader)
            try eventually("the first segment is deleted", within: .seconds(60)) {
                try publish(10, at: leader)
                return segments(leader).allSatisfy { !$0.hasSuffix("-00000000000000000001.seg") }
            }
            try away.startAndWait(within: .seconds(60))
            // Until then, the node relays reads, and only seems to have the messages.
            try eventually("the snapshot is installed", within: .seconds(60)) {
                let metrics = try HTTP.get("/metrics", port: away.httpPort, at: away.site).text
                return (1...9).contains { metrics.contains("snapshots_installed_total \($0)") }
            }
            let expected = try leader.topic("moving")
            try eventually("\(away.id) has what the others have", within: .seconds(60)) {
                let own = try away.topic("moving")
                return own.lastSequence == expected.lastSequence
                    && own.firstSequence == expected.firstSequence
            }
            let last = expected.lastSequence
            let own = try away.client().history("moving", from: last - 50)
            let theirs = try leader.client().history("moving", from: last - 50)
            #expect(own.messages.map(\.data) == theirs.messages.map(\.data))
            #expect(own.messages.last?.sequence == last)
            try eventually("the snapshot is logged") {
                away.log.contains("replacing log with snapshot")
            }
            // The installed snapshot survives a crash.
            try away.kill()
            try away.startAndWait()
            try eventually("\(away.id) has the same again") {
                try away.topic("moving").firstSequence == expected.firstSequence
            }
            // Each snapshot gets a subdirectory. Retention may have made a second one necessary.
            #expect(segments(away).allSatisfy { $0.contains("/1/") || $0.contains("/2/") })
            try eventually("only one snapshot is left") {
                let files = segments(away)
                return ["/1/", "/2/"].contains { name in files.allSatisfy { $0.contains(name) } }
            }
        }
    }
}
