import TestDisk
import Testing
import WiberBase
import WiberTopic

@testable import WiberLog
@testable import WiberNode
@testable import WiberShardContext

@Suite("Segment compaction")
struct CompactionTests {
    /// A topic in which the messages of a few subjects were replaced many times.
    private func harness(seed: UInt64 = 1, rounds: Int = 90) -> NodeHarness {
        var topic = TopicConfiguration(name: "news", replicas: 3)
        topic.retention.maxPerSubject = 1
        var options = NodeHarness.Options()
        options.seed = seed
        options.topics = [topic]
        options.limits.scrubDelay = .seconds(1)
        options.limits.scrubInterval = .seconds(2)
        let harness = NodeHarness(options)
        #expect(harness.run { harness.isSettled("news") })
        fill(harness, rounds: rounds)
        return harness
    }

    private func fill(_ harness: NodeHarness, rounds: Int, isKept: Bool = true) {
        let client = harness.connect(
            to: harness.machines.indices.first { harness.machines[$0].core != nil } ?? 0
        )
        let text = String(repeating: "x", count: 80)
        for round in 0..<rounds {
            // A few old messages survive, at the head and in the middle.
            let kept =
                isKept && round % 30 == 0 ? "PUB news.kept-\(round) \(text)" : "PUB news.0 \(text)"
            harness.ask(client, [kept] + (0..<9).map { "PUB news.\($0) \(round)-\(text)" })
            _ = harness.answers(client)
        }
        harness.disconnect(client)
        _ = harness.run { harness.isSettled("news") }
    }

    private func size(_ harness: NodeHarness, _ nodeIndex: Int) -> Int {
        harness.segments("news", nodeIndex).reduce(0) {
            $0 + harness.machines[nodeIndex].disk.bytes($1).count
        }
    }

    private func compacted(_ harness: NodeHarness, _ nodeIndex: Int) -> [String] {
        harness.segments("news", nodeIndex).filter { GroupLogs.isCompacted($0) }
    }

    private func awaitCompactions(_ harness: NodeHarness, _ nodeIndices: [Int] = [0, 1, 2]) {
        #expect(
            harness.run(within: .seconds(120)) {
                nodeIndices.allSatisfy { nodeIndex in
                    let files = harness.segments("news", nodeIndex)
                    // The newest segment is open, and the ones just before it are not durable yet.
                    return files.count > 3 && files.prefix(2).allSatisfy(GroupLogs.isCompacted)
                }
            }
        )
    }

    private func isSame<Value: Equatable>(_ one: Value, _ other: Value) -> Bool { one == other }

    @Test func `the log tracks its file size during and after compaction`() {
        let harness = harness()
        awaitCompactions(harness)
        for _ in 0..<20 {
            harness.run(for: .milliseconds(700))
            for nodeIndex in 0..<3 {
                let disk = harness.machines[nodeIndex].disk
                let paths = disk.paths.filter { $0.hasPrefix("wal/") || $0.contains(".seg") }
                let actual = paths.reduce(0) { $0 + disk.bytes($1).count }
                let reported = harness.machines[nodeIndex].core?.store.statistics.fileBytes ?? 0
                #expect(reported >= actual, "n\(nodeIndex + 1)")
            }
        }
        harness.run(for: .seconds(30))
        for nodeIndex in 0..<3 {
            let disk = harness.machines[nodeIndex].disk
            let paths = disk.paths.filter { $0.hasPrefix("wal/") || $0.contains(".seg") }
            let actual = paths.reduce(0) { $0 + disk.bytes($1).count }
            let reported = harness.machines[nodeIndex].core?.store.statistics.fileBytes ?? 0
            // A checkpoint counts with an upper bound on its size.
            let checkpoint = disk.paths.first { $0.hasSuffix("/checkpoint") }.map(disk.bytes) ?? []
            #expect((0..<512).contains(reported - actual - checkpoint.count))
        }
    }

    @Test(arguments: 1...3 as ClosedRange<UInt64>)
    func `mostly deleted segments are compacted, and no message changes`(
        seed: UInt64
    ) throws {
        let harness = harness(seed: seed, rounds: 90)
        let history = harness.history("news", 0)
        awaitCompactions(harness)
        for nodeIndex in 0..<3 {
            #expect(isSame(harness.history("news", nodeIndex), history))
            #expect(isSame(harness.digests("news", nodeIndex), harness.digests("news", 0)))
            let statistics = try #require(harness.machines[nodeIndex].core?.store.statistics)
            #expect(statistics.compactions > 0 && statistics.freedBytes > 20_000)
            #expect(size(harness, nodeIndex) < 110_000)
            #expect(!harness.machines[nodeIndex].disk.paths.contains { $0.hasSuffix(".new") })
        }
        for nodeIndex in 0..<3 { harness.cutPower(nodeIndex) }
        for nodeIndex in 0..<3 { harness.start(nodeIndex) }
        #expect(harness.run { harness.isSettled("news") })
        for nodeIndex in 0..<3 { #expect(isSame(harness.history("news", nodeIndex), history)) }
        #expect(harness.publish(node: 1, "news", "more") != nil)
    }

    @Test func `a returning node catches up from a compacted log`()
        throws
    {
        let harness = NodeHarness.news { $0.retention.maxPerSubject = 1 }
        let leader = try #require(harness.leader("news"))
        let away = (leader + 1) % 3
        fill(harness, rounds: 1)
        harness.kill(away)
        fill(harness, rounds: 90)
        awaitCompactions(harness, (0..<3).filter { $0 != away })
        harness.start(away)
        #expect(harness.run(within: .seconds(60)) { harness.isSettled("news") })
        #expect(isSame(harness.history("news", away), harness.history("news", leader)))
        #expect(isSame(harness.digests("news", away), harness.digests("news", leader)))
        fill(harness, rounds: 20, isKept: false)
        let names = { (nodeIndex: Int) in
            harness.segments("news", nodeIndex).compactMap { SegmentName(path: $0)?.baseIndex }
                .prefix(
                    4
                )
        }
        #expect(names(away).count == 4)
        #expect(names(away) == names(leader), "the segment boundaries match")
        let history = harness.history("news", leader)
        harness.kill(leader)
        harness.start(leader)
        harness.cutPower(away)
        harness.start(away)
        #expect(harness.run { harness.isSettled("news") })
        #expect(isSame(harness.history("news", away), history))
        awaitCompactions(harness)
    }

    @Test(arguments: [65, 90, 150, 400, 3_000, 8_000], [1, 4])
    func `damage in a compacted segment is repaired`(byte: Int, flips: Int) throws {
        let harness = harness()
        awaitCompactions(harness)
        let history = harness.history("news", 0)
        let path = compacted(harness, 1)[0]
        for flip in 0..<flips { harness.flip(path, bit: (byte + flip * 700) * 8, on: 1) }
        let reader = harness.connect(to: 1)
        harness.ask(reader, "SUB news 1")
        #expect(isSame(harness.history("news", 1), history))
        #expect(
            harness.counter("repairs", 1)
                + (harness.machines[1].core?.store.logs.counters.compactions ?? 0) > 0
        )
        #expect(harness.counter("repairs_failed", 1) == 0)
        #expect(harness.run { reader.messages.count >= 12 })
        let passes = harness.counter("scrub_passes", 1)
        #expect(
            harness.run(within: .seconds(60)) { harness.counter("scrub_passes", 1) > passes + 1 }
        )
        for nodeIndex in 0..<3 {
            #expect(isSame(harness.digests("news", nodeIndex), harness.digests("news", 0)))
        }
    }

    @Test(arguments: DamagedStartTests.Damage.allCases, [0, 1])
    func `a node starts despite any damage to a compacted segment`(
        damage: DamagedStartTests.Damage,
        file: Int
    ) throws {
        let harness = harness()
        awaitCompactions(harness)
        let history = harness.history("news", 0)
        harness.kill(2)
        try damage.apply(harness, compacted(harness, 2)[file], 2)
        harness.start(2)
        #expect(harness.machines[2].failure == nil)
        #expect(harness.run(within: .seconds(60)) { harness.isSettled("news") })
        #expect(isSame(harness.history("news", 2), history))
        #expect(isSame(harness.digests("news", 2), harness.digests("news", 0)))
        harness.cutPower(2)
        harness.start(2)
        #expect(harness.run(within: .seconds(60)) { harness.isSettled("news") })
        #expect(isSame(harness.history("news", 2), history))
    }
}
