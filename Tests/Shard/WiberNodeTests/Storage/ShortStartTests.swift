import TestDisk
import Testing
import WiberBase
import WiberLog
import WiberShardContext
import WiberTopic

@testable import WiberNode
@testable import WiberReplica

@Suite("Starts and failovers that do not read a whole topic")
struct ShortStartTests {
    /// The size of the topic that `store` fills, in bytes.
    private static let size = 600_000

    /// One node with a topic of 300 small chunks, of which every tenth is deleted.
    private func store(scrubs: Bool = false) -> NodeHarness {
        var options = NodeHarness.Options()
        options.nodes = 1
        options.topics = [TopicConfiguration(name: "news", replicas: 1)]
        options.topics[0].dedupKey = .none
        options.limits.scrubBytesPerSecond = scrubs ? 1 << 30 : 0
        options.limits.scrubDelay = .seconds(0)
        options.limits.scrubInterval = .seconds(1)
        let harness = NodeHarness(options)
        #expect(harness.run { harness.isSettled("news") })
        let text = String(repeating: "x", count: Self.size / 300)
        for sequence in UInt64(1)...300 {
            #expect(harness.publish(node: 0, "news", text) == sequence)
            if sequence % 10 == 5 { remove(sequence, harness) }
        }
        harness.run(for: .seconds(3))
        return harness
    }

    private func remove(_ sequence: UInt64, _ harness: NodeHarness) {
        #expect(harness.administer(at: 0, .remove(topic: "news", Sequence(sequence))) == .done)
    }

    private func topic(_ harness: NodeHarness, _ node: Int = 0) -> TopicState? {
        harness.machines[node].core?.groups.first { $0.configuration.name == "news" }?.topic
    }

    private func path(_ harness: NodeHarness) -> String? {
        harness.machines[0].disk.paths.first { $0.hasSuffix("/checkpoint") }
    }

    /// Restarts the node, checks its deletions, and returns the bytes that it has read of the topic.
    private func restart(_ harness: NodeHarness, removed: UInt64 = 30) -> Int {
        harness.kill(0)
        let before = harness.machines[0].disk.topicBytesRead
        harness.start(0)
        #expect(harness.run { harness.isSettled("news") })
        #expect(topic(harness)?.removedCount == removed)
        return harness.machines[0].disk.topicBytesRead - before
    }

    @Test func `a start replays the removals only if the checkpoint is damaged`() throws {
        let harness = store()
        let usual = restart(harness)
        remove(2, harness)
        harness.flip(try #require(path(harness)), bit: 1_000, on: 0)
        #expect(restart(harness, removed: 31) > usual + Self.size / 2)
        #expect(harness.counter("removal_checkpoints_damaged", 0) == 1)
        harness.run(for: .seconds(3))
        remove(3, harness)
        #expect(restart(harness, removed: 32) < usual + Self.size / 4)
    }

    @Test func `a damaged checkpoint is found offline, and a missing one is written`() throws {
        let harness = store()
        harness.kill(0)
        let damaged = try #require(path(harness))
        harness.flip(damaged, bit: 1_000, on: 0)
        let report = try LogCheck.run(harness.machines[0].disk)
        #expect(report.damages.map(\.path) == [damaged])
        let repair = try LogRepair.run(harness.machines[0].disk)
        #expect(repair.remaining.isEmpty)
        #expect(path(harness) == nil)
        harness.start(0)
        #expect(harness.run { path(harness) != nil })
    }

    @Test func `the scrubber has a damaged checkpoint replaced`() throws {
        let harness = store(scrubs: true)
        harness.flip(try #require(path(harness)), bit: 1_000, on: 0)
        let isFound = harness.run(within: .seconds(90)) {
            harness.counter("removal_checkpoints_damaged", 0) == 1
        }
        #expect(isFound)
        harness.run(for: .seconds(3))
        _ = restart(harness)
        #expect(harness.counter("removal_checkpoints_damaged", 0) == 0)
    }

    @Test func `a replay reads no bodies for expired IDs, and the last ID stays known`() {
        var options = NodeHarness.Options()
        options.nodes = 1
        options.log.segmentSize = 256 << 10
        options.log.walFileSize = 128 << 10
        options.limits.scrubBytesPerSecond = 0
        options.topics = [TopicConfiguration(name: "news", replicas: 1)]
        options.topics[0].dedupKey = .id
        options.topics[0].dedupWindow = 100_000_000
        let harness = NodeHarness(options)
        #expect(harness.run { harness.isSettled("news") })
        let text = String(repeating: "x", count: 40_000)
        for sequence in UInt64(1)...90 {
            _ = harness.ask(node: 0, "PUBID news id-\(sequence) \(text)")
            if sequence % 6 == 2 { remove(sequence, harness) }
            harness.run(for: .milliseconds(100))
        }
        harness.run(for: .seconds(3))
        if let file = path(harness) { harness.flip(file, bit: 0, on: 0) }
        #expect(restart(harness, removed: 15) < 3_000_000)
        #expect(topic(harness)?.lastID == "id-90")
    }

    @Test func `the checkpoint shrinks when its topic is emptied`() {
        let harness = NodeHarness.single { $0.cleanup.reclaimBytesMin = 4 << 10 }
        func fill() { for _ in 0..<5 { harness.store(subjects: (0..<1_000).map { _ in "s.a" }) } }
        func size() -> Int { path(harness).map { harness.machines[0].disk.bytes($0).count } ?? 0 }
        // Each block of 4,096 sequences with a deletion takes a bitmap of 512 bytes.
        for _ in 0..<3 { fill() }
        for sequence: UInt64 in [2, 5_000, 10_000, 14_000] {
            #expect(harness.administer(at: 0, .remove(topic: "S", Sequence(sequence))) == .done)
        }
        fill()
        #expect(harness.eventually { size() > 1_500 })
        #expect(harness.streams("PURGE.S").contains("success"))
        #expect(harness.eventually { size() < 600 })
    }

    @Test func `a topic without removals has no checkpoint`() {
        let harness = NodeHarness.news()
        harness.fill("news")
        harness.run(for: .seconds(3))
        #expect(path(harness) == nil)
    }

    @Test func `a request on the leader makes all replicas keep the index`() throws {
        let harness = NodeHarness.news()
        #expect(harness.publish(node: 0, "news.a", "x") == 1)
        #expect(topic(harness)?.wantsIndex == false)
        let leader = try #require(harness.leader("news"))
        let groups = try #require(harness.machines[leader].core?.groups)
        groups.askForIndex(try #require(groups.slotOfName[TopicName(qualified: "news")]))
        func areIndexed() -> Bool {
            harness.isSettled("news")
                && (0..<3).allSatisfy { topic(harness, $0)?.isIndexComplete == true }
        }
        #expect(harness.run { areIndexed() })
        for node in 0..<3 { harness.cutPower(node) }
        for node in 0..<3 { harness.start(node) }
        #expect(harness.run { areIndexed() })
    }
}
