import Foundation
import Testing

extension EndToEnd {
    /// Measures the speed of a catch-up and its effect on publishers, for docs/benchmarks.md.
    ///
    /// The follower is 160 MB behind in `./dev check --all`. In `./dev bench all` it is 10 GB behind, which
    /// needs 30 GB of disk space.
    @Suite("Catch-up benchmarks")
    struct CatchUpBenchmarks {
        private static let size = 8_192
        private static let messages = Settings.isBench ? 1_221_000 : 20_000
        /// Each publisher's window of messages in flight, and a count that takes it a few seconds.
        private static let publishers: [(window: Int, messages: Int)] = [
            (1, 5_000), (20, 100_000), (5_000, 1_200_000),
        ]

        @Test func `a lagging node catches up with little effect on publishers`() throws {
            let cluster = try Cluster.started(
                nodes: 3,
                topics: "  - { name: big }\n  - { name: live }\n"
            )
            let leader = try cluster.leader(of: "live")
            let away = cluster.others(than: leader)[0]
            let before = try rates(leader)
            try away.terminate()
            try leader.client().store("big", "first")
            try LoadGenerator.run(
                leader,
                topic: "big",
                messages: Self.messages,
                size: Self.size,
                window: 1_000
            )
            try away.startAndWait(within: .seconds(60))
            var meanwhile: [Double] = []
            let beside = try fetched(by: away) { meanwhile = try rates(leader) }
            let wasBehind = try away.topic("big").lastSequence < Self.messages
            let alone = try fetched(by: away) {
                try eventually("\(away.id) has all", within: .seconds(600)) {
                    try away.topic("big").lastSequence > Self.messages
                }
            }
            print("Fetched beside publishers: \(beside); then alone: \(alone)")
            let usual = zip(before, try rates(leader)).map { ($0 + $1) / 2 }
            for (index, publisher) in Self.publishers.enumerated() {
                print(
                    """
                    With \(publisher.window) under way: \(Int(meanwhile[index])) publishes a second \
                    meanwhile, \(Int(usual[index])) before and after
                    """
                )
                if Settings.isBench { #expect(wasBehind && meanwhile[index] >= 0.8 * usual[index]) }
            }
            let own = try away.client().history("big", from: Self.messages / 2, limit: 10)
            let theirs = try leader.client().history("big", from: Self.messages / 2, limit: 10)
            #expect(own.count == 10 && own.messages == theirs.messages)
        }

        /// Acknowledged messages per second for each publisher in turn, as the median of three
        /// rounds.
        private func rates(_ node: Node) throws -> [Double] {
            let rounds = try (0..<3).map { _ in
                try Self.publishers.map { window, messages in
                    let count = Settings.isBench ? messages : messages / 100
                    return try LoadGenerator.run(
                        node,
                        topic: "live",
                        messages: count,
                        window: window
                    ).perSecond
                }
            }
            return Self.publishers.indices.map { index in median(rounds.map { $0[index] }) }
        }

        /// Describes how many megabytes a node fetches while `work` runs, and at what rate.
        private func fetched(by node: Node, during work: () throws -> Void) throws -> String {
            let first = try obtain("the topic") { try node.topic("big").lastSequence }
            let seconds = try ContinuousClock().measure(work).seconds
            let megabytes = (try node.topic("big").lastSequence - first) * Self.size / 1_000_000
            return "\(megabytes) MB at \(Int(Double(megabytes) / seconds)) MB/s"
        }
    }
}
