import TestDisk
import Testing
import WiberBase
import WiberLog
import WiberReplica
import WiberShardContext

@Suite("Message IDs beyond the memory budget")
struct OlderIDTests {
    /// Three nodes that keep `count` IDs in memory, with the topics `news` and `other`.
    private func harness(
        inMemory count: Int = 64,
        _ change: (inout TopicConfiguration) -> Void = { _ in }
    ) -> NodeHarness {
        var options = NodeHarness.Options()
        options.memory.ids = count * 256
        options.topics = ["news", "other"].map { TopicConfiguration(name: $0, replicas: 3) }
        for index in 0..<2 { options.topics[index].dedupKey = .id }
        change(&options.topics[0])
        let harness = NodeHarness(options)
        #expect(harness.run { harness.isSettled("news") && harness.isSettled("other") })
        return harness
    }

    private func publish(
        _ ids: ClosedRange<UInt64>,
        _ harness: NodeHarness,
        on node: Int,
        to topic: String = "news"
    ) -> [Reply] {
        let client = harness.connect(to: node)
        defer { harness.disconnect(client) }
        return stride(from: ids.lowerBound, through: ids.upperBound, by: 100).flatMap { start in
            let batch = start...min(start + 99, ids.upperBound)
            harness.ask(client, batch.map { "PUBID \(topic) id-\($0) x" })
            return harness.answers(client).suffix(batch.count).map { Reply($0) }
        }
    }

    private func expectDuplicates(_ ids: ClosedRange<UInt64>, _ harness: NodeHarness, on node: Int)
    {
        #expect(publish(ids, harness, on: node) == ids.map { .duplicate($0) })
    }

    private func files(_ harness: NodeHarness, _ node: Int) -> [String] {
        ((try? harness.machines[node].disk.list("ids")) ?? []).sorted().map { "ids/" + $0 }
    }

    /// With 4 IDs in memory, the filters are so small that nearly every ID is a false match.
    @Test(arguments: [4, 64])
    func `every ID is stored once, across a failover and a power cut`(inMemory: Int) throws {
        let harness = harness(inMemory: inMemory)
        #expect(publish(1...1_500, harness, on: 0) == (1...1_500).map { .stored($0) })
        #expect(publish(1...1, harness, on: 0, to: "other") == [.stored(1)])
        harness.run(for: .seconds(2))
        let leader = try #require(harness.leader("news"))
        #expect(harness.counter("dedup_false_matches", leader) >= (inMemory == 4 ? 500 : 0))
        for node in 0..<3 { #expect((1...20).contains(files(harness, node).count)) }
        expectDuplicates(1...1_500, harness, on: leader)
        harness.kill(leader)
        #expect(harness.run { harness.leader("news") != nil })
        expectDuplicates(1...1_500, harness, on: (leader + 1) % 3)
        for node in 0..<3 { harness.cutPower(node) }
        for node in 0..<3 { harness.start(node) }
        #expect(harness.run { harness.isSettled("news") })
        expectDuplicates(1...1_500, harness, on: 1)
        #expect(publish(1_501...1_600, harness, on: 2) == (1_501...1_600).map { .stored($0) })
    }

    @Test func `a replica that starts from a snapshot knows the IDs of deleted messages`() throws {
        let harness = harness { $0.retention.maxMessages = 5 }
        let leader = try #require(harness.leader("news"))
        let (absent, third) = ((leader + 1) % 3, (leader + 2) % 3)
        harness.kill(absent)
        #expect(publish(1...2_000, harness, on: leader).last == .stored(2_000))
        harness.run(for: .seconds(15))
        harness.start(absent)
        #expect(harness.run { harness.isSettled("news") })
        // Only the replica that was absent has the last message, so it must win the election.
        harness.kill(third)
        #expect(publish(2_001...2_001, harness, on: leader) == [.stored(2_001)])
        harness.kill(leader)
        harness.start(third)
        #expect(harness.run { harness.leader("news") == absent })
        expectDuplicates(1...2_001, harness, on: absent)
    }

    @Test(arguments: [false, true])
    func `lost or damaged files are rebuilt from the log`(isRestarted: Bool) throws {
        let harness = harness()
        #expect(publish(1...1_000, harness, on: 0).last == .stored(1_000))
        harness.run(for: .seconds(2))
        for node in 0..<3 {
            if isRestarted { harness.kill(node) }
            for (number, path) in files(harness, node).enumerated() where node > 0 || number != 1 {
                if number % 2 == 1 || node == 2 {
                    try harness.machines[node].disk.remove(path)
                } else {
                    harness.flip(path, bit: 8 * 4_200, on: node)
                }
            }
            harness.start(node)
        }
        #expect(harness.run { harness.isSettled("news") })
        for _ in 0..<3 {
            let leader = try #require(harness.leader("news"))
            expectDuplicates(1...1_000, harness, on: leader)
            harness.kill(leader)
            #expect(harness.run { harness.leader("news") != nil })
            harness.start(leader)
            #expect(harness.run { harness.isSettled("news") })
        }
    }

    @Test func `files are deleted after the window, and their IDs are accepted again`() {
        let harness = harness { $0.dedupWindow = 10_000_000_000 }
        #expect(publish(1...500, harness, on: 0).last == .stored(500))
        #expect(!files(harness, 0).isEmpty)
        harness.run(for: .seconds(14))
        for node in 0..<3 { #expect(files(harness, node).isEmpty) }
        #expect(publish(1...500, harness, on: 1) == (501...1_000).map { .stored($0) })
    }

    @Test func `files are deleted with their topic`() {
        let harness = harness()
        #expect(publish(1...500, harness, on: 0).last == .stored(500))
        harness.kill(2)
        #expect(harness.run { harness.machines.contains { $0.core?.groups.meta.isLeader == true } })
        #expect(harness.administer(at: 0, .deleteTopic(name: "news")) == .done)
        harness.start(2)
        #expect(harness.run { (0..<3).allSatisfy { files(harness, $0).isEmpty } })
    }
}
