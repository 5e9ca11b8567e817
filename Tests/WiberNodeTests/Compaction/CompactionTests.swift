import TestDisk
import Testing
import WiberBase
import WiberTopic

@testable import WiberLog
@testable import WiberNode
@testable import WiberShard

@Suite("The room of what is gone comes back")
struct CompactionTests {
    /// A topic in which a few subjects were replaced over and over.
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
            // One old message stays in front, and some between.
            let kept =
                isKept && round % 30 == 0 ? "PUB news.kept-\(round) \(text)" : "PUB news.0 \(text)"
            harness.ask(client, [kept] + (0..<9).map { "PUB news.\($0) \(round)-\(text)" })
            _ = harness.answers(client)
        }
        harness.disconnect(client)
        _ = harness.run { harness.isSettled("news") }
    }

    private func size(_ harness: NodeHarness, _ place: Int) -> Int {
        harness.segments("news", place).reduce(0) {
            $0 + harness.machines[place].disk.bytes($1).count
        }
    }

    private func compacted(_ harness: NodeHarness, _ place: Int) -> [String] {
        harness.segments("news", place).filter { LogStore.isCompacted($0) }
    }

    private func awaitCompactions(_ harness: NodeHarness, _ places: [Int] = [0, 1, 2]) {
        #expect(
            harness.run(within: .seconds(120)) {
                places.allSatisfy { place in
                    let files = harness.segments("news", place)
                    // The newest is open, and the ones before it are not durable yet.
                    return files.count > 3 && files.prefix(2).allSatisfy(LogStore.isCompacted)
                }
            }
        )
    }

    private func isSame<Value: Equatable>(_ one: Value, _ other: Value) -> Bool { one == other }

    @Test func `the log knows how much its files hold, while they are written anew and after`() {
        let harness = harness()
        awaitCompactions(harness)
        for _ in 0..<20 {
            harness.run(for: .milliseconds(700))
            for place in 0..<3 {
                let disk = harness.machines[place].disk
                let paths = disk.paths.filter { $0.hasPrefix("wal/") || $0.contains(".seg") }
                let held = paths.reduce(0) { $0 + disk.bytes($1).count }
                let said = harness.machines[place].core?.store.statistics.fileBytes ?? 0
                #expect(said >= held, "n\(place + 1)")
            }
        }
        harness.run(for: .seconds(30))
        for place in 0..<3 {
            let disk = harness.machines[place].disk
            let paths = disk.paths.filter { $0.hasPrefix("wal/") || $0.contains(".seg") }
            let held = paths.reduce(0) { $0 + disk.bytes($1).count }
            #expect(harness.machines[place].core?.store.statistics.fileBytes == held)
        }
    }

    @Test(arguments: 1...3 as ClosedRange<UInt64>)
    func `segments of which little is left are written anew, and nothing else changes`(
        seed: UInt64
    ) throws {
        let harness = harness(seed: seed, rounds: 90)
        let history = harness.history("news", 0)
        awaitCompactions(harness)
        for place in 0..<3 {
            #expect(isSame(harness.history("news", place), history))
            #expect(isSame(harness.digests("news", place), harness.digests("news", 0)))
            let statistics = try #require(harness.machines[place].core?.store.statistics)
            #expect(statistics.compactions > 0 && statistics.freedBytes > 20_000)
            #expect(size(harness, place) < 110_000)
            #expect(!harness.machines[place].disk.paths.contains { $0.hasSuffix(".new") })
        }
        for place in 0..<3 { harness.cutPower(place) }
        for place in 0..<3 { harness.start(place) }
        #expect(harness.run { harness.isSettled("news") })
        for place in 0..<3 { #expect(isSame(harness.history("news", place), history)) }
        #expect(harness.publish(node: 1, "news", "more") != nil)
    }

    @Test func `a node that was away gets the log without what is gone, and goes on with it`()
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
        let names = { (place: Int) in
            harness.segments("news", place).compactMap { SegmentName(path: $0)?.baseIndex }.prefix(
                4
            )
        }
        #expect(names(away).count == 4)
        #expect(names(away) == names(leader), "it cuts its files where the others do")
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
    func `damage in a file that was written anew is put right`(byte: Int, flips: Int) throws {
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
                + (harness.machines[1].core?.store.counters.compactions ?? 0) > 0
        )
        #expect(harness.counter("repairs_failed", 1) == 0)
        #expect(harness.run { reader.messages.count >= 12 })
        let passes = harness.counter("scrub_passes", 1)
        #expect(
            harness.run(within: .seconds(60)) { harness.counter("scrub_passes", 1) > passes + 1 }
        )
        for place in 0..<3 {
            #expect(isSame(harness.digests("news", place), harness.digests("news", 0)))
        }
    }

    @Test(arguments: DamagedStartTests.Harm.allCases, [0, 1])
    func `a node starts with any harm to a file that was written anew`(
        harm: DamagedStartTests.Harm,
        file: Int
    ) throws {
        let harness = harness()
        awaitCompactions(harness)
        let history = harness.history("news", 0)
        harness.kill(2)
        try harm.apply(harness, compacted(harness, 2)[file], 2)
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
