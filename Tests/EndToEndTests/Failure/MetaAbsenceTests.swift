import Foundation
import Testing

extension EndToEnd {
    @Suite("Failure: a node is down while the meta log is shortened")
    struct MetaAbsenceTests {
        private func startsAtFirstEntry(_ node: Node) throws -> Bool {
            let path = node.data.appending(path: "meta").path()
            let names = try FileManager.default.contentsOfDirectory(atPath: path)
            return names.isEmpty || names.contains { $0.hasPrefix("00000000000000000001-") }
        }

        private func succeed(_ command: Command) throws {
            try #require(command.isSuccess, "\(command.errors)")
        }

        @Test func `a node returns to the topics that exist, with their messages`() throws {
            let cluster = try Cluster.started(nodes: 3, topics: "  - name: kept\n  - name: gone\n")
            let (node, away) = (cluster.nodes[0], cluster.nodes[2])
            try succeed(node.run("pub kept old"))
            try away.kill()
            try eventually("the deletion is accepted") {
                try node.run("topic rm gone --force").isSuccess
            }
            try succeed(node.run("topic add new"))
            try succeed(node.run("pub new young"))
            // Large entries make a checkpoint due, which is synced once a WAL file is reused.
            let padding = String(repeating: "x", count: 60_000)
            for _ in 0..<8 {
                try JetStreamClient(node).createStream(#""metadata":{"padding":"\#(padding)"}"#)
                try succeed(node.run("topic rm S --force"))
            }
            try succeed(node.run("topic add filler"))
            try eventually("the meta log is shortened", within: .seconds(120)) {
                try succeed(node.run("bench topic filler --messages 32 --size 500000 --window 4"))
                return try !cluster.others(than: away).contains(where: startsAtFirstEntry)
            }

            for _ in 0..<2 {  // The second start replays the installed checkpoint.
                try away.startAndWait(within: .seconds(60))
                for (topic, text) in [("kept", "old"), ("new", "young")] {
                    #expect(
                        try away.client().history(topic, from: 1).messages.map(\.data) == [text]
                    )
                }
                #expect(try !away.run("topic info gone").isSuccess)
                try away.kill()
            }
            #expect(away.log.contains("metadata loaded from checkpoint"), "\(away.logTail)")
        }
    }
}
