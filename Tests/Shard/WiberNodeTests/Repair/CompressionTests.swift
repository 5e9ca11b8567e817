import TestDisk
import Testing
import WiberBase
import WiberSettings
import WiberTopic

@testable import WiberLog
@testable import WiberNode
@testable import WiberShardContext

@Suite("Segment compression")
struct CompressionTests {
    private func harness(
        seed: UInt64 = 1,
        compression: TopicConfiguration.Compression = .zstd,
        rounds: Int = 120
    ) -> NodeHarness {
        var topic = TopicConfiguration(name: "news", replicas: 3)
        topic.compression = compression
        var options = NodeHarness.Options()
        options.seed = seed
        options.topics = [topic]
        options.limits.scrubDelay = .seconds(1)
        options.limits.scrubInterval = .seconds(2)
        let harness = NodeHarness(options)
        #expect(harness.run { harness.isSettled("news") })
        harness.fill("news", rounds: rounds)
        return harness
    }

    private func compressed(_ harness: NodeHarness, _ nodeIndex: Int) -> [String] {
        harness.segments("news", nodeIndex).filter { $0.hasSuffix("z.seg") }
    }

    private func size(_ harness: NodeHarness, _ nodeIndex: Int) -> Int {
        harness.segments("news", nodeIndex).reduce(0) {
            $0 + harness.machines[nodeIndex].disk.bytes($1).count
        }
    }

    private func awaitCompression(_ harness: NodeHarness, count: Int = 2) {
        let isDone = harness.run(within: .seconds(120)) {
            (0..<3).allSatisfy { compressed(harness, $0).count >= count }
        }
        #expect(isDone, "\((0..<3).map { harness.segments("news", $0) })")
    }

    private func isSame<Value: Equatable>(_ one: Value, _ other: Value) -> Bool { one == other }

    private func expectIntact(
        _ harness: NodeHarness,
        _ log: [NodeHarness.Stored],
        _ context: String = ""
    ) {
        #expect(harness.machines.compactMap(\.failure) == [], "\(context)")
        #expect(harness.run(within: .seconds(60)) { harness.isSettled("news") }, "\(context)")
        for nodeIndex in 0..<3 {
            #expect(
                isSame(Array(harness.messages("news", nodeIndex).prefix(log.count)), log),
                "\(context)"
            )
            #expect(
                isSame(harness.digests("news", nodeIndex), harness.digests("news", 0)),
                "\(context)"
            )
        }
        #expect(harness.publish(node: 1, "news", "more") != nil, "\(context)")
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func `closed segments shrink and stay readable after a power cut`(seed: UInt64) throws {
        let harness = harness(seed: seed)
        let log = harness.messages("news", 0)
        awaitCompression(harness)
        expectIntact(harness, log)
        for nodeIndex in 0..<3 {
            let statistics = try #require(harness.machines[nodeIndex].core?.store.statistics)
            #expect(statistics.compressedSegments >= 2)
            #expect(statistics.compressedBytes < statistics.expandedBytes / 2)
            let actual = compressed(harness, nodeIndex).map {
                harness.machines[nodeIndex].disk.bytes($0).count
            }
            #expect(statistics.compressedBytes == actual.reduce(0, +))
        }
        for nodeIndex in 0..<3 { harness.cutPower(nodeIndex) }
        for nodeIndex in 0..<3 { harness.start(nodeIndex) }
        expectIntact(harness, log)
        for nodeIndex in 0..<3 { harness.kill(nodeIndex) }
        for nodeIndex in 0..<3 { harness.start(nodeIndex) }
        expectIntact(harness, log)
    }

    @Test func `the setting can change, and compressed segments stay readable`()
        throws
    {
        let harness = harness(compression: .none)
        let log = harness.messages("news", 0)
        harness.run(for: .seconds(5))
        #expect(compressed(harness, 0).isEmpty)
        let before = size(harness, 0)
        var changes = TopicChanges()
        changes["compression"] = .text("zstd")
        let on = harness.administer(at: 0, .updateTopic(name: "news", changes))
        #expect(on == .done)
        awaitCompression(harness)
        // The old files are deleted once the log no longer needs them.
        #expect(harness.run { size(harness, 0) < before * 2 / 3 })
        changes["compression"] = .text("none")
        #expect(harness.administer(at: 0, .updateTopic(name: "news", changes)) == .done)
        expectIntact(harness, log)
        let count = compressed(harness, 0).count
        harness.fill("news", rounds: 60)
        harness.run(for: .seconds(5))
        #expect(compressed(harness, 0).count <= count)
        expectIntact(harness, log)
    }

    @Test func `a returning node catches up from a compressed log`() throws {
        let harness = harness(rounds: 1)
        let leader = try #require(harness.leader("news"))
        let away = (leader + 1) % 3
        harness.kill(away)
        harness.fill("news", rounds: 120)
        let others = (0..<3).filter { $0 != away }
        #expect(
            harness.run(within: .seconds(120)) {
                others.allSatisfy { compressed(harness, $0).count >= 2 }
            }
        )
        harness.start(away)
        #expect(harness.run(within: .seconds(60)) { harness.isSettled("news") })
        expectIntact(harness, harness.messages("news", leader))
        awaitCompression(harness)
    }

    @Test(arguments: [5, 40, 90, 200, 500, 900, 1_500], [1, 3])
    func `damage in a compressed segment is repaired`(byte: Int, flips: Int) throws {
        let harness = harness()
        awaitCompression(harness)
        let log = harness.messages("news", 0)
        let path = compressed(harness, 1)[0]
        for flip in 0..<flips { harness.flip(path, bit: (byte + flip * 300) * 8, on: 1) }
        let reader = harness.connect(to: 1)
        harness.ask(reader, "SUB news 1")
        let passes = harness.counter("scrub_passes", 1)
        #expect(
            harness.run(within: .seconds(90)) { harness.counter("scrub_passes", 1) > passes + 1 }
        )
        #expect(harness.counter("repairs_failed", 1) == 0)
        expectIntact(harness, log, "\(byte) \(flips)")
        #expect(harness.run { reader.messages.count >= log.count })
    }

    @Test(arguments: DamagedStartTests.Damage.allCases, [0, 1])
    func `a node starts despite any damage to a compressed segment`(
        damage: DamagedStartTests.Damage,
        file: Int
    ) throws {
        let harness = harness()
        awaitCompression(harness)
        let log = harness.messages("news", 0)
        harness.kill(2)
        try damage.apply(harness, compressed(harness, 2)[file], 2)
        harness.start(2)
        #expect(harness.machines[2].failure == nil)
        expectIntact(harness, log, "\(damage)")
        harness.cutPower(2)
        harness.start(2)
        expectIntact(harness, log, "\(damage)")
    }
}
