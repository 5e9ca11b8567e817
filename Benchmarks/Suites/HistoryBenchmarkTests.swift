import Foundation
import Testing

extension EndToEnd {
    /// Measures what a long history of updates costs, for docs/benchmarks.md
    /// (docs/design/segments.md#relocating-old-messages).
    ///
    /// `./dev check --all` uses a small fraction of the load of `./dev bench all`.
    @Suite("History benchmarks")
    struct HistoryBenchmarks {
        private static let rounds = 10

        /// With a window of 1, each update is a chunk and a sync of its own.
        ///
        /// Ten million of those take hours on a slow disk, so the default is a tenth of that.
        @Test(arguments: [20_000, 1])
        func `a bucket with cold keys stays small, and reopens quickly`(window: Int) throws {
            let topic =
                "  - { name: kv, subjects: [\"kv.>\"], retention: { max_per_subject: 1 } }\n"
            let cluster = try Cluster.started(nodes: 1, topics: topic)
            let node = cluster.nodes[0]
            let full = Settings.updates ?? (window == 1 ? 1_000_000 : 10_000_000)
            let updates = Settings.isBench ? full : full / 1_000
            var most = 0
            for round in 0..<Self.rounds {
                try node.client().store("kv.cold-\(round)", "kept")
                try update(node, count: updates / Self.rounds, window: window)
                most = max(most, diskBytes(node))
            }
            let resident = try node.megabytes()
            try node.kill()
            let start = ContinuousClock.now
            try node.start()
            try eventually("a key is read through the subject index", within: .seconds(60)) {
                try HTTP.get("/api/topics/kv/messages?last=kv.cold-0", port: node.httpPort).text
                    .contains("kept")
            }
            let seconds = (ContinuousClock.now - start).seconds
            print(
                """
                \(updates) updates of 1,000 keys with a window of \(window): at most \
                \(most / 1_000_000) MB on disk in \(Self.rounds) samples, \(Int(resident)) MB \
                resident, first key read \(Int(seconds * 1_000)) ms after a restart
                """
            )
            let kept = try node.client().history("kv", from: 1, limit: Self.rounds).messages
            #expect(kept.first?.sequence == 1)
            #expect(try node.topic("kv").messages <= 1_000 + Self.rounds)
            #expect(most < 400_000_000)
            #expect(seconds < (Settings.isBench ? 2 : 20))
        }

        private func update(_ node: Node, count: Int, window: Int) throws {
            let command = try Command.wiber(
                [
                    "bench", "topic", "kv", "--messages", "\(count)", "--subjects", "1000",
                    "--size", "100", "--window", "\(window)", "--no-progress",
                    "--server", "nats://127.0.0.1:\(node.port)",
                ],
                within: .seconds(3_600)
            )
            #expect(command.isSuccess, "\(command.errors)")
        }

        /// The size of the data directory, without the files that vanish while it is measured.
        private func diskBytes(_ node: Node) -> Int {
            let paths = FileManager.default.enumerator(atPath: node.data.path)?.allObjects ?? []
            return paths.reduce(0) { total, path in
                let file = node.data.appending(path: "\(path)").path
                let facts = try? FileManager.default.attributesOfItem(atPath: file)
                return total + (facts?[.size] as? Int ?? 0)
            }
        }
    }
}
