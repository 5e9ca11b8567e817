import Foundation
import Testing

extension EndToEnd {
    /// Measures the figures in docs/benchmarks.md.
    ///
    /// `./dev check --all` makes a short run, which shows that the measurement works and that every
    /// message is acknowledged. `./dev bench all` makes the full run.
    @Suite("Benchmarks")
    struct Benchmarks {
        @Test func `the publish rate through the leader and through a follower`() throws {
            let cluster = try Cluster.started(nodes: 3)
            let setUp = try cluster.nodes[0].client()
            for (name, limit) in [("leader", 50_000.0), ("follower", 35_000.0)] {
                let topic = "rate-\(name)"
                _ = try setUp.publish(topic, "first")
                let leader = try cluster.leader(of: topic)
                let node = name == "leader" ? leader : cluster.others(than: leader)[0]
                var rates: [Double] = []
                for _ in 0..<(Settings.isBench ? 5 : 1) {
                    let count = Settings.isBench ? 500_000 : 20_000
                    let flushesBefore = try flushes(leader)
                    let run = try LoadGenerator.run(node, topic: topic, messages: count)
                    let perSecond = (try flushes(leader) - flushesBefore) / run.seconds
                    print(
                        """
                        \(count) messages of 128 bytes to the \(name), window 5,000: \
                        \(Int(run.perSecond))/s, \(Int(perSecond)) flushes/s on the leader
                        """
                    )
                    rates.append(run.perSecond)
                }
                if Settings.isBench { #expect(median(rates) >= limit, "to the \(name)") }
            }
        }

        @Test func `an idle cluster costs next to nothing`() throws {
            let cluster = try Cluster.started(nodes: 3)
            try cluster.nodes[0].client().store("notes", "hello")
            let seconds = Settings.isBench ? 30.0 : 3.0
            let before = try cluster.nodes.map(processorSeconds)
            let start = ContinuousClock.now
            try eventually("\(seconds) idle seconds", within: .seconds(seconds + 5)) {
                (ContinuousClock.now - start).seconds >= seconds
            }
            for (index, node) in cluster.nodes.enumerated() {
                let share = (try processorSeconds(node) - before[index]) / seconds * 100
                let megabytes = try node.megabytes()
                let percent = (share * 100).rounded() / 100
                print("Idle \(node.id): \(percent) % of a core, \(Int(megabytes)) MB resident")
                #expect(share < (Settings.isBench ? 1 : 10))
                #expect(try node.megabytes(isPrivate: true) < 25)
                if Settings.isBench { #expect(megabytes < 40) }
            }
        }

        /// The number of WAL batches that a node has written.
        ///
        /// Each takes one `fdatasync`.
        private func flushes(_ node: Node) throws -> Double {
            let text = try HTTP.get("/metrics", port: node.httpPort).text
            let line = text.split(separator: "\n").first {
                !$0.hasPrefix("#")
                    && ($0.contains("wiber_log_flushes_total"))
            }
            return try #require(line?.split(separator: " ").last.flatMap { Double($0) })
        }

        private func processorSeconds(_ node: Node) throws -> Double {
            let pid = try #require(node.process?.pid)
            let text = try String(contentsOfFile: "/proc/\(pid)/stat", encoding: .utf8)
            let fields = text.split(separator: ")").last?.split(separator: " ") ?? []
            try #require(fields.count > 13)
            return ((Double(fields[11]) ?? 0) + (Double(fields[12]) ?? 0)) / 100
        }
    }
}

/// Runs `wiber bench lines`, by default with 128-byte messages and up to 5,000 in flight.
struct LoadGenerator {
    struct Run: Decodable {
        let messages: Int
        let seconds: Double
        let perSecond: Double
    }

    /// Publishes to one node, and fails unless every message is acknowledged.
    @discardableResult
    static func run(
        _ node: Node,
        topic: String,
        messages: Int,
        size: Int = 128,
        window: Int = 5_000
    ) throws -> Run {
        let command = try Command.wiber(
            [
                "bench", "lines", topic, "--messages", "\(messages)", "--size", "\(size)",
                "--window",
                "\(window)", "--server", "nats://127.0.0.1:\(node.port)", "--output", "json",
            ],
            within: .seconds(300)
        )
        guard command.isSuccess else {
            throw UnexpectedReply(request: "bench lines", reply: command.output + command.errors)
        }
        let run = try JSON.decode(Run.self, from: Data(command.output.utf8))
        #expect(run.messages == messages)
        return run
    }
}
